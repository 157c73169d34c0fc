import { generateKeyPairSync } from 'node:crypto'
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import Provider from 'oidc-provider'
import t from 'tap'
import { bootPlatform } from '../cluster/platform.ts'

const folder = await mkdtemp(join(tmpdir(), 'hopbine-oidc-'))
const clientSecretFile = join(folder, 'secret')
await writeFile(clientSecretFile, 'between the two\n')
const server = createServer({ keepAliveTimeout: 120_000 }).listen(0, '127.0.0.1')
await once(server, 'listening')
const issuer = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
const platform = await bootPlatform({
  datanodes: 0,
  platform: { oidc: { issuer, clientId: 'hopbine', clientSecretFile } },
})
t.teardown(async () => {
  await platform.stop()
  server.close().closeAllConnections()
  await rm(folder, { recursive: true })
})

const API = `${platform.httpUrl}/api/v1`
const CALLBACK = `${API}/auth/oidc/callback`
/** At the provider, `ada+2` has the address of `ada`, and `ada+unverified` has only typed it in. */
const provider = new Provider(issuer, {
  clients: [{ client_id: 'hopbine', client_secret: 'between the two', redirect_uris: [CALLBACK] }],
  claims: { email: ['email', 'email_verified'] },
  jwks: { keys: [generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey.export({ format: 'jwk' })] },
  pkce: { required: () => true },
  ttl: { Interaction: 600, Session: 600, Grant: 600, AccessToken: 600, IdToken: 600, AuthorizationCode: 600 },
  findAccount: (_context, sub) => ({
    accountId: sub,
    claims: () => ({
      sub,
      email: `${sub.split('+')[0]}@example.org`,
      email_verified: !sub.endsWith('unverified'),
    }),
  }),
})
const serve = provider.callback()
server.on('request', (request, response) => void serve(request, response))

class Browser {
  cookies = new Map<string, string>()

  async open(url: string, form?: Record<string, string>) {
    const headers = { cookie: [...this.cookies.values()].join('; ') }
    const response = await fetch(url, {
      redirect: 'manual',
      headers,
      ...(form && { method: 'POST', body: new URLSearchParams(form) }),
    })
    for (const cookie of response.headers.getSetCookie())
      this.cookies.set(cookie.replace(/=.*/, ''), cookie.replace(/;.*/, ''))
    return {
      status: response.status,
      text: await response.text(),
      next: new URL(response.headers.get('location') ?? '', url).href,
    }
  }

  /** Fills in the provider's forms; answers where it is sent back to. */
  async visitProvider(login: string): Promise<string> {
    let page = await this.open(`${API}/auth/oidc`)
    while (!page.next.startsWith(CALLBACK)) {
      const prompt = /name="prompt" value="(\w+)"/.exec(page.text)?.[1]
      if (prompt === undefined && Math.floor(page.status / 100) !== 3) throw new Error(page.text)
      page = await this.open(page.next, prompt === undefined ? undefined : { prompt, login, password: 'any' })
    }
    return page.next
  }
}

async function signedInAs(login: string): Promise<string | undefined> {
  const browser = new Browser()
  await browser.open(await browser.visitProvider(login))
  return JSON.parse((await browser.open(`${API}/auth/session`)).text).account?.name
}

t.test('a verified address claims the account that waits for it, and no other', async t => {
  const admin = await platform.addUser('root', { isAdmin: true, password: 'correct horse battery' })
  await platform.addUser('ada')
  t.equal(await signedInAs('ada+unverified'), undefined)
  t.equal(await signedInAs('stranger'), undefined)
  t.equal(await signedInAs('root'), undefined, 'it has a password')
  t.equal(await signedInAs('ada'), 'ada')
  t.equal(await signedInAs('ada+2'), undefined, 'the next holder of the address')
  await admin.api.ok('PATCH', '/users/ada', { email: 'lovelace@example.org' })
  t.equal(await signedInAs('ada'), 'ada', 'from then on the subject counts')
  t.equal(await admin.api.status('POST', '/users/ada/link'), 403, 'no password around the provider')
})

t.test('the way back works once, in the browser that set out', async t => {
  const [own, victim] = [new Browser(), new Browser()]
  const back = await own.visitProvider('ada')
  t.equal((await victim.open(back)).status, 401)
  await victim.open(`${API}/auth/oidc`)
  t.equal((await victim.open(back)).status, 401, 'another state')
  victim.cookies = new Map(own.cookies)
  t.equal((await own.open(back)).status, 302)
  t.equal((await victim.open(back)).status, 401, 'replayed')
})
