import { once } from 'node:events'
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { get } from 'node:https'
import { join } from 'node:path'
import { RestClient } from '@hopbine/bench/cluster/rest-client.ts'
import { FileSystem } from '@hopbine/client/index.ts'
import { present } from '@hopbine/common/base/assert.ts'
import { firstAccount } from '@hopbine/platform/accounts/first-admin.ts'
import { issueLink, useLink } from '@hopbine/platform/accounts/links.ts'
import t from 'tap'
import { Installation, run, until } from '../testing/installation.ts'

const password = 'correct horse battery'
/** As if the tests' own setting were not there. */
const BY_DEFAULT = { env: { HOPBINE_PLATFORM: '' } }

t.test('up starts the REST service, and its link lets the first administrator in', async t => {
  const installation = new Installation()
  t.teardown(() => installation.remove())
  const { home } = installation
  const first = await installation.up(['--log-level', 'debug'], BY_DEFAULT)
  await first.says('/welcome#')
  const link = new URL(present(/http\S+welcome#\S+/.exec(first.err)?.[0], 'the link'))
  const { url, httpUrl, pid } = present(installation.upFile()?.platform, 'the service')
  t.match(await (await fetch(link)).text(), 'Choose a password')
  // No kept connection, which the kill below would break.
  const api = new RestClient(`${httpUrl}/api/v1`, { connection: 'close' })
  await api.ok('POST', '/auth/redeem', { token: link.hash.slice(1), password })
  const { token } = await api.ok<{ token: string }>('POST', '/auth/login', { user: 'admin', password })
  const admin = api.bearing(token)
  await admin.ok('POST', '/secrets', { name: 'db', value: 'open sesame' })
  const [answer] = await once(
    get(`${url}/api/v1/health`, { ca: readFileSync(join(home, 'pki', 'ca.pem')), agent: false }),
    'response',
  )
  t.equal(answer.resume().statusCode, 204, "HTTPS by the cluster's authority")

  process.kill(pid, 'SIGKILL')
  await until('it is back', () => (installation.upFile()?.platform?.pid ?? pid) !== pid)
  t.has(await admin.ok('GET', '/secrets/db'), { value: 'open sesame' }, 'a killed service has lost nothing')
  t.match((await installation.run('admin', 'link')).out, `${httpUrl}/welcome#hbl_`)
  await installation.down()

  const secrets = [password, 'open sesame', token.slice(-64), link.hash.slice(-64)]
  const files = readdirSync(home, { recursive: true, withFileTypes: true }).filter(entry => entry.isFile())
  const telling = files.filter(({ parentPath, name }) => {
    const content = readFileSync(join(parentPath, name))
    return secrets.some(secret => content.includes(secret))
  })
  t.same(telling, [], 'no secret is in a log or in the metadata')
  t.equal(statSync(join(home, 'secrets', 'sealing.key')).mode & 0o777, 0o600)

  const second = await installation.up([], BY_DEFAULT)
  await second.says('The REST service is at')
  t.notMatch(second.err, 'welcome#', 'no link once there is a password')
})

t.test('a link that is made as soon as up.json is there is not ended by that of up', async t => {
  const installation = new Installation()
  t.teardown(() => installation.remove())
  const up = await installation.up([], BY_DEFAULT)
  using operator = await FileSystem.connect({ home: installation.home })
  const { link } = await issueLink(operator, 'http://here', (await firstAccount(operator)).name)
  await up.says('/welcome#')
  t.has(await useLink(operator, new URL(link).hash.slice(1), password), { name: 'admin', canSignIn: true })
})

t.test('options that make no sense are refused before anything starts', async t => {
  for (const [words, sentence] of [
    [['--public-url', 'https://example.org/below'], /must be like https:\/\/HOST/],
    [['--oidc-issuer', 'https://example.org'], /go together/],
    [['--trusted-proxies', '10.0.0.0/33'], /takes the like of/],
  ] as const) {
    t.match(await run(['platform', '--home', '/nonexistent', ...words]), { code: 2, err: sentence })
  }
})
