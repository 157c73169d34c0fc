/** A cluster with a platform service, all in this process, and people to use it. */
import { randomBytes } from 'node:crypto'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { FileSystem } from '@hopbine/client/index.ts'
import { present } from '@hopbine/common/base/assert.ts'
import type { Logger } from '@hopbine/common/base/log.ts'
import { type Account, createAccount } from '@hopbine/common/protocol/accounts.ts'
import { createKey, SCOPES } from '@hopbine/common/protocol/credentials.ts'
import { issueLink, useLink } from '@hopbine/platform/accounts/links.ts'
import { drawToken } from '@hopbine/platform/accounts/tokens.ts'
import type { PlatformConfig } from '@hopbine/platform/config.ts'
import { type Platform, startPlatform } from '@hopbine/platform/platform.ts'
import { API_PREFIX } from '@hopbine/platform/services.ts'
import { type BootOptions, bootInProcess, type Cluster } from './in-process.ts'
import { RestClient } from './rest-client.ts'

export interface PlatformOptions extends BootOptions {
  /** What the service is to have differently. */
  readonly platform?: Partial<PlatformConfig>
  readonly log?: Logger
}

export interface UserOptions {
  readonly isAdmin?: boolean
  readonly password?: string
}

export interface User extends Account {
  /** An API key with every scope. */
  readonly key: string
  /** The native API with that key. */
  readonly api: RestClient
}

export interface PlatformCluster {
  readonly cluster: Cluster
  readonly operator: FileSystem
  readonly config: PlatformConfig
  readonly service: Platform
  /** Origins of plain HTTP and of HTTPS, and the certificate to trust for that. */
  readonly httpUrl: string
  readonly url: string
  readonly caFile: string
  /** The native API without a credential. */
  readonly api: RestClient
  /** Its address is NAME@example.org. */
  addUser(name: string, options?: UserOptions): Promise<User>
  /** Stops the service and starts another on its ports. */
  restartService(): Promise<void>
  stop(): Promise<void>
}

export async function bootPlatform(options: PlatformOptions = {}): Promise<PlatformCluster> {
  await using parts = new AsyncDisposableStack()
  const cluster = parts.adopt(await bootInProcess({ ...options, authority: true }), booted => booted.stop())
  const config: PlatformConfig = {
    namenode: { home: cluster.home },
    sealingKeyFile: join(cluster.home, 'secrets', 'sealing.key'),
    pkiFolder: join(cluster.home, 'pki'),
    host: '127.0.0.1',
    port: 0,
    httpPort: 0,
    logLevel: options.logLevel ?? 'warn',
    ...options.platform,
    // All people of a test come from one address.
    limits: { attemptsPerMinute: 1_000_000, ...options.platform?.limits },
  }
  await writeFile(config.sealingKeyFile, randomBytes(32).toString('hex'), { mode: 0o600 })
  let service = await startPlatform(config, options.log)
  parts.defer(() => service.stop())
  const operator = await cluster.connect()
  const [url, httpUrl] = [service.url, present(service.httpUrl, 'the plain port')]
  const running = parts.move()
  return {
    cluster,
    operator,
    config,
    get service() {
      return service
    },
    url,
    httpUrl,
    caFile: join(config.pkiFolder, 'ca.pem'),
    api: new RestClient(httpUrl + API_PREFIX),
    addUser: (name, given) => addUser(operator, httpUrl, name, given),
    async restartService() {
      await service.stop()
      const ports = { port: Number(new URL(url).port), httpPort: Number(new URL(httpUrl).port) }
      service = await startPlatform({ ...config, ...ports }, options.log)
    },
    stop: () => running.disposeAsync(),
  }
}

/** Makes an account and a key for it, as an operator can. */
export async function addUser(
  operator: FileSystem,
  origin: string,
  name: string,
  { isAdmin = false, password }: UserOptions = {},
): Promise<User> {
  const account = await operator.call(createAccount, { name, email: `${name}@example.org`, isAdmin })
  if (password !== undefined) {
    const { link } = await issueLink(operator, origin, name)
    await useLink(operator, new URL(link).hash.slice(1), password)
  }
  const { token: key, stored } = drawToken('key', 0)
  await operator.call(createKey, { user: name, name: 'first', scopes: [...SCOPES], token: stored })
  return { ...account, key, api: new RestClient(origin + API_PREFIX).bearing(key) }
}
