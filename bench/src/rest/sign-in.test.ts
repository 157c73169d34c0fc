import type { AuditRecord } from '@hopbine/common/protocol/audit.ts'
import { SIGN_IN_ATTEMPTS_MAX } from '@hopbine/common/protocol/credentials.ts'
import { issueLink } from '@hopbine/platform/accounts/links.ts'
import { takePlace } from '@hopbine/platform/accounts/passwords.ts'
import t from 'tap'
import { bootPlatform } from '../cluster/platform.ts'
import { codeAt } from './one-time-code.ts'

const platform = await bootPlatform({ datanodes: 0, logLevel: 'fatal' })
t.teardown(() => platform.stop())
const { api } = platform
const admin = (await platform.addUser('root', { isAdmin: true })).api
const password = 'correct horse battery'

const attempt = (user: string, more = {}) =>
  api.send<{ token: string; message: string }>('POST', '/auth/login', { user, password, ...more })
const sessionOf = async (user: string) => api.bearing((await attempt(user)).body.token)
const linkFor = async (user: string) =>
  new URL((await issueLink(platform.operator, platform.url, user)).link).hash.slice(1)

t.test('a link sets a password once, ends the keys, and is no credential itself', async t => {
  const ada = await platform.addUser('ada')
  t.equal(await ada.api.status('POST', '/users/root/link'), 403)
  const [older, token] = [await linkFor('ada'), await linkFor('ada')]
  const redeem = (body: object) => api.status('POST', '/auth/redeem', { token, password, ...body })
  t.equal(await api.bearing(token).status('GET', '/auth/session'), 401)
  t.equal(await redeem({ token: older }), 401)
  t.equal(await redeem({ token: ada.key }), 401)
  t.equal(await redeem({ password: 'short' }), 400)
  t.same((await Promise.all([redeem({}), redeem({})])).sort(), [200, 401])
  t.equal(await ada.api.status('GET', '/auth/session'), 401)
  t.has(await attempt('ADA@example.org'), { status: 200, body: { account: { name: 'ada' } } })
  t.equal(await admin.status('POST', '/users/ada/link'), 403, 'no administrator takes over an account in use')
})

t.test('being turned away by a crowd locks nobody out', async t => {
  using crowd = new DisposableStack()
  t.throws(() => Array.from({ length: 1000 }, () => crowd.use(takePlace())), { code: 'BUSY' })
  for (let at = 0; at < SIGN_IN_ATTEMPTS_MAX; at++) t.equal((await attempt('ada')).status, 503)
  t.has(await admin.ok('GET', '/users/ada'), { lockedUntilSeconds: 0 })
})

t.test('brute force: guesses made side by side lock the account, and the answer tells nothing', async t => {
  const guesses = await Promise.all(
    Array.from({ length: SIGN_IN_ATTEMPTS_MAX + 2 }, (_, at) => attempt('ada', { password: `guess ${at}` })),
  )
  const answers = [...guesses, await attempt('ada'), await attempt('nobody')]
  t.equal(new Set(answers.map(({ status, body }) => `${status} ${body.message}`)).size, 1)
  const { items } = await admin.ok<{ items: AuditRecord[] }>('GET', '/audit?action=signIn&decision=denied')
  t.equal(items.filter(({ reason }) => reason === 'wrong password').length, SIGN_IN_ATTEMPTS_MAX)
  await admin.ok('PATCH', '/users/ada', { unlock: true })
  t.equal((await attempt('ada')).status, 200)
})

t.test('CSRF: a cookie changes nothing without the token of its own session', async t => {
  const { headers, body } = await attempt('ada', { cookie: true })
  const [cookie = ''] = headers.getSetCookie()
  t.match(cookie, /HttpOnly; SameSite=Strict/)
  t.equal(body.token, undefined)
  const browser = api.with({ cookie: cookie.replace(/;.*/, '') })
  const withTokenOf = async (client: typeof api) =>
    browser.with({ 'x-csrf-token': String((await client.ok('GET', '/auth/session')).csrfToken) })
  t.equal(await browser.status('POST', '/auth/logout'), 403)
  t.equal(await (await withTokenOf(admin)).status('POST', '/auth/logout'), 403)
  t.equal(await (await withTokenOf(browser)).status('POST', '/auth/logout'), 204)
  t.equal(await browser.status('GET', '/auth/session'), 401)
  t.equal(
    await api.status('POST', '/auth/login', JSON.stringify({ user: 'ada', password })),
    415,
    'no form signs in',
  )
})

t.test('a second factor is asked for, each code counts once, and a link does not remove it', async t => {
  const ada = await sessionOf('ada')
  const { secret, enrolment } = await ada.ok<{ secret: string; enrolment: string }>('POST', '/auth/totp', {
    password,
  })
  const step = Math.floor(Date.now() / 30_000)
  t.equal(await ada.status('POST', '/auth/totp/confirm', { enrolment, code: codeAt(secret, step - 5) }), 400)
  await ada.ok('POST', '/auth/totp/confirm', { enrolment, code: codeAt(secret, step) })
  const code = codeAt(secret, step + 1)
  t.equal((await attempt('ada', { code })).status, 200)
  t.match(await attempt('ada', { code }), { status: 401, body: { message: /has been used/ } })
  t.equal(await ada.status('POST', '/auth/totp/disable', { password }), 401)
  await api.ok('POST', '/auth/redeem', { token: await linkFor('ada'), password })
  t.has(await attempt('ada'), { status: 401, body: { details: { needs: 'code' } } })
})

t.test('a new password needs the old one and a session, and ends the other sessions', async t => {
  const bob = await platform.addUser('bob', { password })
  const [here, there] = [await sessionOf('bob'), await sessionOf('bob')]
  const change = { password, newPassword: 'another long password' }
  t.equal(await bob.api.status('POST', '/auth/password', change), 403)
  t.equal(await here.status('POST', '/auth/password', { ...change, password: 'wrong' }), 401)
  await here.ok('POST', '/auth/password', change)
  t.same([await here.status('GET', '/keys'), await there.status('GET', '/keys')], [200, 401])
  t.equal((await attempt('bob', { password: change.newPassword })).status, 200)
})

t.test('a blocked account gets its keys back, a deactivated one does not', async t => {
  const eve = await platform.addUser('eve')
  const statuses: number[] = []
  for (const state of ['blocked', 'active', 'deactivated', 'active']) {
    await admin.ok('PATCH', '/users/eve', { state })
    statuses.push(await eve.api.status('GET', '/keys'))
  }
  t.same(statuses, [401, 200, 401, 401])
  t.equal(await admin.status('PATCH', '/users/root', { isAdmin: false }), 403, 'the last administrator stays')
})

t.test('only its keeper makes keys for a service account', async t => {
  const kim = await platform.addUser('kim')
  await admin.ok('POST', '/users', { name: 'robot', email: 'robot@example.org', keeper: 'kim' })
  const order = { name: 'nightly', scopes: ['PROJECT'] }
  t.equal(await admin.status('POST', '/keys?user=robot', order), 403)
  t.equal(await admin.status('POST', '/keys?user=kim', order), 403)
  t.equal(await admin.status('POST', '/users/robot/link'), 403)
  const { token } = await kim.api.ok<{ token: string }>('POST', '/keys?user=robot', order)
  t.has(await api.bearing(token).ok('GET', '/auth/session'), { account: { name: 'robot', keeper: 'kim' } })
})
