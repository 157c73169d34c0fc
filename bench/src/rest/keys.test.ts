import { setTimeout as sleep } from 'node:timers/promises'
import { readAudit } from '@hopbine/common/protocol/audit.ts'
import type { Credential } from '@hopbine/common/protocol/credentials.ts'
import t from 'tap'
import { bootPlatform } from '../cluster/platform.ts'

type Key = Credential & { token: string }

const platform = await bootPlatform({ datanodes: 0 })
t.teardown(() => platform.stop())
const { api, operator } = platform
const ada = await platform.addUser('ada')

t.test('a key is shown once, notes its use, and ends at once when revoked', async t => {
  const made = await ada.api.send<Key>('POST', '/keys', { name: 'ci', scopes: ['PROJECT'] })
  t.has(made, { status: 201, body: { usedSeconds: 0, expiresSeconds: 0 } })
  const ci = api.with({ authorization: `ApiKey ${made.body.token}` })
  t.has(await ci.ok('GET', '/auth/session'), { account: { name: 'ada' }, credential: { name: 'ci' } })
  const { items } = await ada.api.ok<{ items: Credential[] }>('GET', '/keys')
  t.ok(items.find(({ name }) => name === 'ci')?.usedSeconds)
  t.notMatch(JSON.stringify(items), /[0-9a-f]{64}/, 'neither secret nor digest')
  t.equal(await api.bearing(`${made.body.prefix}.${'0'.repeat(64)}`).status('GET', '/auth/session'), 401)
  t.equal(await ada.api.status('DELETE', '/keys/ci'), 204)
  t.equal(await ci.status('GET', '/auth/session'), 401)
})

t.test('a key is narrowed and never widened, not even by making another', async t => {
  const key = await ada.api.ok<Key>('POST', '/keys', {
    name: 'two',
    scopes: ['USER', 'PROJECT'],
    lifeSeconds: 3600,
  })
  const two = api.bearing(key.token)
  t.equal(await ada.api.status('PATCH', '/keys/two', { scopes: ['USER', 'DATASET_VIEW'] }), 403)
  t.equal(await two.status('POST', '/keys', { name: 'wider', scopes: ['DATASET_VIEW'] }), 403)
  t.has(await two.ok('POST', '/keys', { name: 'child', scopes: ['USER'] }), {
    expiresSeconds: key.expiresSeconds,
  })
  await two.ok('PATCH', '/keys/two', { scopes: ['PROJECT'] })
  t.has(await two.send('GET', '/keys'), { status: 403, body: { details: { scope: 'USER' } } })
  const { items } = await operator.call(readAudit, { projectId: 0, after: 0, max: 1, newestFirst: true })
  t.match(items, [{ principal: 'ada', action: 'listKeys', decision: 'denied', reason: /scope USER/ }])
})

t.test('a key expires', async t => {
  const key = await ada.api.ok<Key>('POST', '/keys', { name: 'brief', scopes: ['USER'], lifeSeconds: 1 })
  while (Date.now() < key.expiresSeconds * 1000) await sleep(50)
  t.match(await api.bearing(key.token).send('GET', '/keys'), { status: 401, body: { message: /expired/ } })
})
