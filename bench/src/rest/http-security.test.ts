import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { makeLogger } from '@hopbine/common/base/log.ts'
import { SCOPES } from '@hopbine/common/protocol/credentials.ts'
import { getProject } from '@hopbine/common/protocol/projects.ts'
import { oneOf } from '@hopbine/common/wire/codec.ts'
import { buildApp } from '@hopbine/platform/app.ts'
import { LIMITS, type PlatformConfig } from '@hopbine/platform/config.ts'
import { startPlatform } from '@hopbine/platform/platform.ts'
import { policy } from '@hopbine/platform/plugins/policy.ts'
import t, { type Test } from 'tap'
import { bootPlatform } from '../cluster/platform.ts'
import { RestClient } from '../cluster/rest-client.ts'

const platform = await bootPlatform({ datanodes: 0 })
t.teardown(() => platform.stop())
const { declaredRoutes, services } = platform.service.app
const [admin, ada, eve] = [
  await platform.addUser('root', { isAdmin: true }),
  await platform.addUser('ada'),
  await platform.addUser('eve'),
]
const lab = await ada.api.ok<{ id: number }>('POST', '/projects', { name: 'lab' })
const origin = new RestClient(platform.httpUrl)
const asJson = ada.api.with({ 'content-type': 'application/json' })

/** Every route, native or compatible, aimed at ada's project. */
const routes = declaredRoutes.flatMap(({ method, url, config }) => {
  const path = url
    .replace(':projectId', String(lab.id))
    .replace(/:project\b/, 'lab')
    .replace(/:\w+|\*/g, '1')
  return [method].flat().map(method => ({ method, url, path, needs: config?.policy?.needs }))
})

async function anotherService(t: Test, changes: Partial<PlatformConfig>) {
  const service = await startPlatform({ ...platform.config, ...changes })
  t.teardown(() => service.stop())
  return { ...service, api: new RestClient(`${service.httpUrl}/api/v1`) }
}

/** Sends a beginning, then `drip` again and again; answers what was heard when the service has hung up. */
async function untilCutOff(url: string | undefined, beginning: string, drip = ''): Promise<string> {
  const socket = connect(Number(new URL(url ?? '').port), '127.0.0.1')
  let heard = ''
  const hear = (what: unknown) => {
    heard += String(what)
  }
  socket.on('data', hear).on('error', hear).write(beginning)
  using _dripping = setInterval(() => socket.write(drip), 50)
  await new Promise(resolve => socket.once('close', resolve))
  return heard
}

t.test('a route without a policy keeps the service from starting', async t => {
  const app = buildApp(services, makeLogger('platform', 'silent'))
  t.teardown(() => app.close())
  app.get('/forgotten', async () => 'data')
  await t.rejects(async () => app.ready(), /GET \/forgotten declares a policy/)
})

t.test('every route refuses nobody, a key without its scopes, and another tenant', async t => {
  const lacking = new Map<string, RestClient>()
  for (const scope of SCOPES) {
    const order = { name: `no ${scope}`, scopes: SCOPES.filter(other => other !== scope) }
    lacking.set(scope, origin.bearing((await ada.api.ok<{ token: string }>('POST', '/keys', order)).token))
  }
  for (const { method, url, path, needs } of routes.filter(({ needs }) => needs !== 'nothing')) {
    const refused: [RestClient | undefined, number][] = [[origin, 401]]
    if (needs === 'session') refused.push([origin.bearing(ada.key), 403])
    else for (const scope of needs ?? []) refused.push([lacking.get(scope), 403])
    if (/:project(Id)?\b/.test(url)) refused.push([origin.bearing(eve.key), 404])
    const statuses = await Promise.all(refused.map(([client]) => client?.status(method, path)))
    t.same(
      statuses,
      refused.map(([, status]) => status),
      `${method} ${url}`,
    )
  }
})

t.test('the only changes that need no credential are the ways to get one', async t => {
  const open = routes.filter(
    ({ method, needs }) => needs === 'nothing' && !['GET', 'HEAD', 'OPTIONS'].includes(method),
  )
  t.same(
    open.filter(({ url }) => !/\/auth\/(login|redeem)$/.test(url)),
    [],
  )
})

t.test("a foreign project looks like none; an administrator's key needs ADMIN to see it", async t => {
  const asking = eve.api.with({ 'x-request-id': 'the-same-id' })
  t.same((await asking.send('GET', '/projects/lab')).body, (await asking.send('GET', '/projects/none')).body)
  const { token } = await admin.api.ok<{ token: string }>('POST', '/keys', {
    name: 'plain',
    scopes: ['PROJECT', 'DATASET_DELETE'],
  })
  const plain = platform.api.bearing(token)
  t.equal(await plain.status('GET', '/projects?all=true'), 403)
  t.equal(await plain.status('GET', '/projects/lab'), 403)
  await ada.api.ok('POST', '/projects/lab/members', { user: 'root', role: 'observer' })
  t.equal(await plain.status('DELETE', '/projects/lab'), 403)
  for (const path of ['/users', '/users/ada', '/audit', '/audit/export', '/metrics', '/projects?all=true']) {
    t.same([await eve.api.status('GET', path), await admin.api.status('GET', path)], [403, 200], path)
  }
})

t.test('mass assignment: fields that a route does not take are refused by name', async t => {
  t.match(await eve.api.send('PATCH', '/profile', { fullName: 'Eve', isAdmin: true }), {
    status: 400,
    body: { message: 'body has no field isAdmin' },
  })
  t.equal(await eve.api.status('PATCH', '/users/eve', { isAdmin: true }), 403)
  t.equal(await eve.api.status('POST', '/projects', { name: 'gift', owner: 'ada' }), 403)
  t.equal(await ada.api.status('POST', '/projects/lab/datasets', { name: 'leak', holdsCode: true }), 400)
  t.equal(await ada.api.status('GET', '/projects?limit=Infinity'), 400)
})

t.test("id confusion: another project's request is not found below one's own", async t => {
  await ada.api.ok('PATCH', '/projects/lab', { isSearchable: true })
  await eve.api.ok('POST', '/projects', { name: 'den' })
  const { id } = await eve.api.ok('POST', '/requests', { project: 'lab' })
  t.equal(await eve.api.status('POST', `/projects/den/requests/${id}/answer`, { isGranted: true }), 404)
  t.equal(
    await eve.api.status('PUT', '/projects/den/datasets/lab::Logs/shares/den', { permission: 'EDITABLE' }),
    404,
  )
})

t.test('prototype pollution: such bodies are refused, even where any JSON is allowed', async t => {
  await admin.api.ok('POST', '/tag-schemas', { name: 'any', schema: {} })
  const tag = (value: string) =>
    asJson.status('PUT', '/projects/lab/datasets/Logs/tags/any', `{"value":${value}}`)
  t.equal(await tag('{"isAdmin":true}'), 204)
  t.equal(await tag('{"__proto__":{"isAdmin":true}}'), 400)
  t.equal(await tag('{"constructor":{"prototype":{"isAdmin":true}}}'), 400)
  t.equal(await tag('['.repeat(50_000) + ']'.repeat(50_000)), 400)
})

t.test('SSRF and ReDoS: a schema makes the service neither fetch nor spin', async t => {
  const bait = createServer(() => t.fail('the service has connected')).listen(0, '127.0.0.1')
  t.teardown(() => bait.close())
  await once(bait, 'listening')
  const url = `http://127.0.0.1:${(bait.address() as AddressInfo).port}/schema`
  for (const schema of [{ $ref: url }, { $schema: url }, { $async: true }, { type: 'colour' }]) {
    t.equal(await admin.api.status('POST', '/tag-schemas', { name: 'bad', schema }), 400)
  }
  await admin.api.ok('POST', '/tag-schemas', { name: 'slow', schema: { pattern: '^(a+)+$' } })
  const { body } = await ada.api.send('PUT', '/projects/lab/datasets/Logs/tags/slow', {
    value: `${'a'.repeat(80)}!`,
  })
  t.match(body.message, /cannot be checked/)
})

const LOGIN = 'POST /api/v1/auth/login HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\n'

t.test('header and body limits', async t => {
  const { httpUrl } = await anotherService(t, { limits: { headerBytes: 1024 } })
  t.match(await untilCutOff(httpUrl, `${LOGIN}X: ${'x'.repeat(1024)}`), /^HTTP\/1.1 431/)
  t.match(
    await untilCutOff(platform.httpUrl, `${LOGIN}Content-Length: ${LIMITS.bodyBytes + 1}\r\n\r\n`),
    /^HTTP\/1.1 413/,
  )
  t.has(await ada.api.send('GET', '/projects/%c0%ae'), { status: 400, body: { code: 'INVALID_ARGUMENT' } })
})

t.test('slow clients are cut off, in the handshake, the headers and the body', async t => {
  const { url, httpUrl } = await anotherService(t, { limits: { arrivalMs: 300, idleMs: 3_600_000 } })
  const long = 'Content-Length: 200000\r\n\r\n'
  await t.resolves(untilCutOff(url, ''))
  await t.resolves(untilCutOff(httpUrl, `${LOGIN}X: `, 'x'))
  await t.resolves(untilCutOff(httpUrl, LOGIN + long, ' '))
  await t.resolves(
    untilCutOff(httpUrl, `DELETE /api/v1/keys/a HTTP/1.1\r\nHost: x\r\n${long}`, ' '),
    'behind a refusal',
  )
})

t.test('rate limits hold by account and by address, whatever a client says its address is', async t => {
  const { api } = await anotherService(t, { limits: { requestsPerMinute: 2, attemptsPerMinute: 2 } })
  const thrice = async (client: RestClient) => {
    const sent = [1, 2, 3].map(at =>
      client.with({ 'x-forwarded-for': `10.0.0.${at}` }).status('GET', '/keys'),
    )
    return (await Promise.all(sent)).sort()
  }
  t.same(await thrice(api.bearing('guess')), [401, 401, 429])
  t.ok(Number((await api.send('POST', '/auth/login', {})).headers.get('retry-after')) > 0)
  for (const { key } of [ada, eve]) t.same(await thrice(api.bearing(key)), [200, 200, 429])
  const behindProxy = await anotherService(t, {
    limits: { attemptsPerMinute: 2 },
    trustedProxies: ['127.0.0.1'],
  })
  t.same(await thrice(behindProxy.api), [401, 401, 401])
})

t.test('a call that cannot be encoded or decoded fails alone on the connection that all share', async t => {
  const { operator } = services
  const outcomes = await Promise.allSettled([
    operator.call(getProject, { name: 'x'.repeat(70_000) }),
    operator.call({ ...getProject, response: oneOf(['something else']) }, { name: 'lab' }),
    operator.call(getProject, { name: 'lab' }),
  ])
  t.same(
    outcomes.map(({ status }) => status),
    ['rejected', 'rejected', 'fulfilled'],
  )
})

t.test('a defect tells the client nothing but the id of its request', async t => {
  const app = buildApp(services, makeLogger('platform', 'silent'))
  t.teardown(() => app.close())
  app.get('/defect', { config: policy('defect', 'test', 'nothing') }, () =>
    Promise.reject(new Error('/etc/secret')),
  )
  const answer = await app.inject('/defect')
  t.has(answer.json(), { code: 'INTERNAL', requestId: answer.headers['x-request-id'] })
  t.notMatch(answer.body, 'secret')
})
