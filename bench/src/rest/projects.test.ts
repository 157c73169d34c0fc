import { once } from 'node:events'
import { connect } from 'node:net'
import { present } from '@hopbine/common/base/assert.ts'
import { type AuditRecord, auditHash, auditHead, recordAudit } from '@hopbine/common/protocol/audit.ts'
import { PAGE_ITEMS_MAX } from '@hopbine/common/protocol/projects.ts'
import t from 'tap'
import { bootPlatform } from '../cluster/platform.ts'

const platform = await bootPlatform({ datanodes: 0, platform: { limits: { streamsPerAccount: 2 } } })
t.teardown(() => platform.stop())
// No kept connections, which the restart below would break.
const apiOf = async (name: string, isAdmin = false) =>
  (await platform.addUser(name, { isAdmin })).api.with({ connection: 'close' })
const [admin, ada, bob] = [await apiOf('root', true), await apiOf('ada'), await apiOf('bob')]
const LAB = '/projects/lab'
const GENOMES = `${LAB}/datasets/genomes`
await ada.ok('POST', '/projects', { name: 'lab' })
await bob.ok('POST', '/projects', { name: 'shop' })

t.test('a dataset is found by its tag, asked for, shared and taken back', async t => {
  await ada.ok('POST', `${LAB}/datasets`, { name: 'genomes', isSearchable: true })
  await admin.ok('POST', '/tag-schemas', { name: 'species', schema: { enum: ['zebrafish', 'mouse'] } })
  t.match(
    (await ada.send('PUT', `${GENOMES}/tags/species`, { value: 'cat' })).body.message,
    'one of zebrafish, mouse',
  )
  await ada.ok('PUT', `${GENOMES}/tags/species`, { value: 'zebrafish' })
  t.has(await bob.ok('GET', '/search?q=zebra'), { items: [{ dataset: 'genomes', hasAccess: false }] })
  const { id } = await bob.ok('POST', '/requests', {
    project: 'lab',
    share: { dataset: 'genomes', forProject: 'shop' },
  })
  t.has(await ada.ok('GET', `${LAB}/requests`), { items: [{ id, user: 'bob', state: 'open' }] })
  await ada.ok('POST', `${LAB}/requests/${id}/answer`, { isGranted: true, answer: 'gladly' })
  t.has(await bob.ok('GET', '/requests'), { items: [{ state: 'granted', answer: 'gladly' }] })
  t.has(await ada.ok('GET', `${GENOMES}/shares`), { items: [{ project: 'shop', isAccepted: true }] })
  const shared = '/projects/shop/datasets/lab::genomes'
  t.same(await bob.ok('GET', `${shared}/tags`), { items: [{ name: 'species', value: 'zebrafish' }] })
  await ada.ok('DELETE', `${GENOMES}/shares/shop`)
  t.equal(await bob.status('GET', shared), 404)
})

t.test('pages follow one another without a gap', async t => {
  const page = (query: string) =>
    ada.ok<{ items: unknown[]; next?: number }>('GET', `${LAB}/datasets?${query}`)
  const first = await page('limit=4')
  const second = await page(`limit=4&after=${first.next}`)
  t.same([first.items.length, second.next], [4, undefined])
  t.same([...first.items, ...second.items], (await page('')).items)
})

t.test('only an administrator sets a quota, and it holds', async t => {
  t.equal(await bob.status('PATCH', '/projects/shop/quota', { gpus: 8 }), 403)
  await admin.ok('PATCH', '/projects/shop/quota', { names: 1, gpus: 2 })
  t.has(await bob.ok('GET', '/projects/shop/quota'), { limits: { names: 1, gpus: 2, executions: -1 } })
  t.equal(
    (await bob.send('POST', '/projects/shop/datasets', { name: 'more' })).body.code,
    'NAME_QUOTA_EXCEEDED',
  )
})

t.test('of changes that have seen the same ETag, one wins', async t => {
  for (const path of [LAB, GENOMES]) {
    const seen = ada.with({ 'if-match': (await ada.send('GET', path)).headers.get('etag') ?? '' })
    const statuses = await Promise.all(
      ['a', 'b', 'c'].map(description => seen.status('PATCH', path, { description })),
    )
    t.same(statuses.sort(), [200, 412, 412])
    t.equal(await seen.status('DELETE', path), 412)
  }
})

t.test('a POST with an Idempotency-Key is carried out once, whichever service gets the retry', async t => {
  const key = { 'idempotency-key': 'order-17' }
  const order = { name: 'once', scopes: ['USER'] }
  t.equal(
    await ada.with(key).status('POST', '/keys', { ...order, name: 'first' }),
    409,
    'a refusal frees the key',
  )
  const first = await ada.with(key).ok('POST', '/keys', order)
  await platform.restartService()
  const retry = await ada.with(key).send('POST', '/keys', order)
  t.same([retry.status, retry.body, retry.headers.get('idempotent-replayed')], [201, first, 'true'])
  t.equal(await ada.with(key).status('POST', '/keys', { ...order, name: 'twice' }), 400)
  t.equal(
    await ada.with(key).bearing(String(first.token)).status('POST', '/keys', order),
    400,
    'another credential',
  )
  t.not((await bob.with(key).ok('POST', '/keys', order)).token, first.token)
  await Promise.all([1, 2, 3, 4].map(() => admin.with(key).send('POST', '/users/bob/link')))
  t.equal((await admin.ok<{ items: unknown[] }>('GET', '/audit?action=createLink')).items.length, 1)
})

t.test('a secret of a project is read by those who work in it', async t => {
  await ada.ok('POST', '/secrets', { name: 'db', value: 'sésame', project: 'lab' })
  await ada.ok('POST', '/secrets', { name: 'diary', value: 'mine' })
  await ada.ok('POST', `${LAB}/members`, { user: 'bob', role: 'observer' })
  for (const other of [bob, admin]) t.equal(await other.status('GET', '/secrets/db?owner=ada'), 404)
  await ada.ok('PATCH', `${LAB}/members/bob`, { role: 'scientist' })
  t.has(await bob.ok('GET', '/secrets/db?owner=ada'), { value: 'sésame' })
  t.equal(await bob.status('GET', '/secrets/diary?owner=ada'), 404)
})

async function follow(name: string, headers = {}) {
  const user = await platform.addUser(name)
  await ada.ok('POST', `${LAB}/members`, { user: name, role: 'observer' })
  const { body } = await fetch(`${platform.httpUrl}/api/v1${LAB}/activities/stream`, {
    headers: { authorization: `Bearer ${user.key}`, ...headers },
  })
  const reader = present(body ?? undefined, 'a stream')
    .pipeThrough(new TextDecoderStream())
    .getReader()
  let heard = ''
  /** All that has come when it holds the text, or has ended. */
  async function until(text: string): Promise<string> {
    while (!heard.includes(text)) {
      const { done, value } = await reader.read()
      if (done) break
      heard += value
    }
    return heard
  }
  return { api: user.api, until }
}

t.test('activities stream as they happen, until the membership or the key ends', async t => {
  const [olga, otto] = [await follow('olga'), await follow('otto', { 'last-event-id': '0' })]
  await ada.ok('POST', `${LAB}/datasets`, { name: 'news' })
  t.match(await olga.until('news'), /^id: \d+\ndata: .*"createDataset".*news/m)
  t.notMatch(await olga.until('news'), 'createProject')
  t.match(await otto.until('news'), 'createProject')
  await ada.ok('DELETE', `${LAB}/members/olga`)
  await otto.api.ok('DELETE', '/keys/first')
  await ada.ok('POST', `${LAB}/datasets`, { name: 'later' })
  for (const { until } of [olga, otto]) t.match(await until('later'), /event: refused\n.*\n\n$/)
})

t.test('streams are bounded, and those of a client that has left count no more', async t => {
  const { key, api } = await platform.addUser('pia')
  await api.ok('POST', '/projects', { name: 'pond' })
  const path = '/api/v1/projects/pond/activities/stream'
  const asked = `GET ${path} HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer ${key}\r\n\r\n`
  using sockets = new DisposableStack()
  const open = async (times = 1) => {
    const socket = sockets.adopt(connect(Number(new URL(platform.httpUrl).port), '127.0.0.1'), own =>
      own.destroy(),
    )
    socket.write(asked.repeat(times))
    return { socket, status: String(await once(socket, 'data')).split(' ')[1] }
  }
  const pipelined = await open(2)
  pipelined.socket.destroy()
  for (let admitted = 0; admitted < 2; ) if ((await open()).status === '200') admitted += 1
  t.equal((await open()).status, '429')
})

t.test('the export is the whole chain, over more than a page', async t => {
  const entry = { projectId: 0, action: 'test', object: 'a\nb', decision: 'allowed', reason: '' } as const
  await Promise.all(Array.from({ length: PAGE_ITEMS_MAX }, () => platform.operator.call(recordAudit, entry)))
  const lines = (await admin.ok<string>('GET', '/audit/export')).trimEnd().split('\n')
  const last = lines.reduce((previous, line) => auditHash(previous, JSON.parse(line) as AuditRecord), '')
  t.equal(last, (await platform.operator.call(auditHead, {})).hash)
  t.equal(await bob.status('GET', `${LAB}/audit/export`), 403)
})

t.test('the pages and the metrics are served', async t => {
  t.match(await platform.api.ok('GET', '/docs'), '<title>Hopbine API')
  t.match(
    await admin.ok('GET', '/metrics'),
    'hopbine_http_request_seconds_count{action="createDataset",status="201"} 2',
  )
})
