/** `hopbine login`: with a password, a one-time link, or an API key. */
import { readFileSync } from 'node:fs'
import { isFsError } from '@hopbine/common/base/errors.ts'
import type { Account } from '@hopbine/common/protocol/accounts.ts'
import type { Credential } from '@hopbine/common/protocol/credentials.ts'
import { CommandError, EXIT, UsageError } from '../exit.ts'
import { homeOf, layoutOf } from '../home/layout.ts'
import { readUpFile } from '../home/up-file.ts'
import { defineCommand } from '../options/command.ts'
import { homeOption, jsonOption } from '../options/common.ts'
import { Api, localService } from './api.ts'
import { type ServiceAddress, saveLogin } from './logins.ts'
import { Report, timeText } from './report.ts'
import { readSecretInput } from './secret-input.ts'
import { flagOption, textOption } from './verb.ts'

const LOOPBACK_NAMES = ['127.0.0.1', 'localhost', '[::1]']

export const command = defineCommand({
  name: 'login',
  sentence: 'Signs you in for a day; with a one-time link it sets your password first.',
  usage: 'USER | LINK | --api-key',
  words: [0, 1],
  options: [
    { ...textOption('url', 'URL', 'The platform service.'), defaultNote: "the link's, or that of `up`" },
    textOption('ca-file', 'FILE', "The root to trust there: pki/ca.pem of the cluster's home."),
    textOption('code', 'DIGITS', 'From your authenticator app, if you use one.'),
    flagOption('api-key', 'Use an API key, for scripts and for mounts that last longer than a day.'),
    homeOption,
    jsonOption,
  ],
  notes: [
    'The password or key is asked for, or read from standard input.',
    'Several people can be signed in at one home: commands speak for the last one, or for --as USER.',
  ],
  async run({ values, positionals: [word] }) {
    if (values['api-key'] === (word !== undefined))
      throw new UsageError('give one of USER, LINK and --api-key')
    const home = homeOf(values.home)
    const link = word?.includes('://') ? urlOf(word) : undefined
    const service = serviceOf(home, values.url === undefined ? link : urlOf(values.url), values['ca-file'])
    const api = new Api(service ?? localService(home))
    const token =
      word === undefined
        ? (await readSecretInput('API key')).trim()
        : await signIn(api, link ?? word, values.code)
    const { account, credential } = await new Api(api.service, token).call<{
      account: Account
      credential: Credential
    }>('GET', '/auth/session')
    saveLogin(home, { user: account.name, token, isKey: credential.kind === 'key', service })
    const until = credential.expiresSeconds === 0 ? '' : ` until ${timeText(credential.expiresSeconds)}`
    await new Report(values.json).done({ account, credential }, `signed in as ${account.name}${until}`)
    return EXIT.ok
  },
})

/** Answers the token of the session. */
async function signIn(api: Api, who: URL | string, code: string | undefined): Promise<string> {
  const proof =
    who instanceof URL ? await redeem(api, who) : { user: who, password: await readSecretInput('password') }
  const attempt = async (digits: string | undefined) =>
    (await api.call<{ token: string }>('POST', '/auth/login', { ...proof, code: digits })).token
  try {
    return await attempt(code)
  } catch (error) {
    if (!isFsError(error) || error.details.needs !== 'code' || code !== undefined) throw error
    if (!process.stdin.isTTY) throw new CommandError('give the code of your authenticator app with --code')
    return attempt(await readSecretInput('code of your authenticator app'))
  }
}

async function redeem(api: Api, { hash }: URL): Promise<{ user: string; password: string }> {
  if (hash === '') throw new UsageError('a one-time link ends in #TOKEN; to name a service, use --url')
  const password = await readSecretInput('new password')
  if (process.stdin.isTTY && password !== (await readSecretInput('new password again'))) {
    throw new CommandError('the passwords differ; the link is still good')
  }
  const { name } = await api.call<Account>('POST', '/auth/redeem', { token: hash.slice(1), password })
  return { user: name, password }
}

function urlOf(text: string): URL {
  const url = URL.parse(text)
  if (url?.protocol === 'https:' || (url?.protocol === 'http:' && LOOPBACK_NAMES.includes(url.hostname)))
    return url
  throw new UsageError('the address of a service on another machine begins with https://')
}

/** Undefined for the home's own. */
function serviceOf(
  home: string,
  url: URL | undefined,
  caFile: string | undefined,
): ServiceAddress | undefined {
  const own = readUpFile(layoutOf(home))?.platform
  if (url === undefined || [own?.url, own?.httpUrl, own?.publicUrl].includes(url.origin)) return undefined
  return { url: url.origin, root: caFile && readFileSync(caFile, 'utf8') }
}
