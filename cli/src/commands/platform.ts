/** `hopbine platform`: one REST service in the foreground. `hopbine up` starts it like this. */
import { existsSync, readFileSync } from 'node:fs'
import { setFlagsFromString } from 'node:v8'
import type { ConnectOptions } from '@hopbine/client/index.ts'
import { UsageError } from '../exit.ts'
import { type HomeLayout, homeOf, layoutOf } from '../home/layout.ts'
import { ensureToken } from '../home/secrets.ts'
import { parseAddress } from '../options/addresses.ts'
import { defineCommand } from '../options/command.ts'
import { homeOption, logFormatOption, logLevelOption } from '../options/common.ts'
import { platformOptions, platformSettings } from '../options/platform.ts'
import { runRole } from '../up/role.ts'

/**
 * Node reads request bodies into fresh buffers, which V8 collects only once they add up to twice this: by
 * default 64 MB. It is set after the modules are loaded, since a changed flag voids their compile cache.
 */
const EARLY_COLLECTION = '--scavenger-max-new-space-capacity-mb=2'

export const command = defineCommand({
  name: 'platform',
  sentence: 'Starts one REST service in the foreground; Ctrl-C stops it.',
  usage: '',
  words: [0, 0],
  options: [
    homeOption,
    {
      name: 'namenode',
      type: 'text',
      value: 'ADDRESS',
      multiple: true,
      defaultNote: 'those that `up` runs in the home',
      sentence: "Path of the namenode's Unix socket, or HOST:PORT; of a group all, in their order.",
    },
    {
      name: 'host',
      type: 'text',
      value: 'ADDRESS',
      default: '127.0.0.1',
      sentence: 'Address of this machine on which HTTPS listens.',
    },
    { name: 'port', type: 'port', default: 7443, sentence: 'TCP port of HTTPS; 0 takes a free one.' },
    { name: 'http-port', type: 'port', sentence: 'Also serve plain HTTP on this port, on loopback only.' },
    ...platformOptions,
    logLevelOption,
    logFormatOption,
  ],
  notes: [
    'It keeps no state, so several may run. Each needs the issuer in HOME/pki and the same',
    'HOME/secrets/sealing.key, which the first start makes: back it up apart from the metadata.',
  ],
  async run({ values }) {
    const layout = layoutOf(homeOf(values.home))
    const { sealingKeyFile, pkiFolder } = layout
    const settings = { ...platformSettings(values), namenode: namenodeOf(layout, values.namenode) }
    const { host, port, 'http-port': httpPort, 'log-level': logLevel, 'log-format': logFormat } = values
    return runRole({
      role: 'platform',
      dataFolder: layout.secretsFolder,
      facts: [`HTTPS by the authority in ${pkiFolder}`],
      async start() {
        // First: a home that only joined must not be left with a sealing key of its own.
        const { requireSigner } = await import('@hopbine/platform/ca/service-certificate.ts')
        requireSigner(pkiFolder)
        if (!existsSync(sealingKeyFile)) ensureToken(sealingKeyFile)
        const { startPlatform } = await import('@hopbine/platform/platform.ts')
        const platform = await startPlatform({
          ...settings,
          sealingKeyFile,
          pkiFolder,
          host,
          port,
          httpPort,
          logLevel,
          logFormat,
        })
        setFlagsFromString(EARLY_COLLECTION)
        const plain = platform.httpUrl === undefined ? undefined : portOf(platform.httpUrl)
        return {
          host,
          port: portOf(platform.url),
          httpPort: plain,
          metricsPort: undefined,
          stop: platform.stop,
        }
      },
    })
  },
})

function portOf(origin: string): number {
  return Number(origin.split(':').at(-1))
}

function namenodeOf({ home, tokenFile }: HomeLayout, named: readonly string[]): ConnectOptions {
  if (named.length === 0) return { home }
  const addresses = named.map(text => parseAddress('namenode', text))
  const socket = addresses.filter(address => 'path' in address).map(({ path }) => path)
  const servers = addresses.filter(address => 'host' in address)
  if (servers.length === 0) return { home, socket }
  if (socket.length > 0) throw new UsageError('--namenode takes either sockets or HOST:PORT, not both')
  return { home, servers, token: readFileSync(tokenFile, 'utf8').trim() }
}
