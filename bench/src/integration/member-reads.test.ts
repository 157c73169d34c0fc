/** Reads at a member that does not lead. It is an observer here, so no election can make it the leader. */
import { FileSystem } from '@hopbine/client/fs/file-system.ts'
import type { ReadLevel } from '@hopbine/client/fs/options.ts'
import { verifyReplicas } from '@hopbine/client/replicas/verify.ts'
import { type Freshness, readAt } from '@hopbine/common/protocol/member-reads.ts'
import { addNamenode } from '@hopbine/common/protocol/members.ts'
import { mkdir, stat } from '@hopbine/common/protocol/metadata.ts'
import type { RpcCaller } from '@hopbine/common/rpc/client.ts'
import { LeaseHolder } from '@hopbine/namenode/server/testing/lease-holder.ts'
import { outcomeOf, PATIENT_MS, pageOf, WATCHED } from '@hopbine/namenode/server/testing/member-probes.ts'
import { ServedGroup } from '@hopbine/namenode/server/testing/served-group.ts'
import { TOKEN } from '@hopbine/namenode/server/testing/served-namenode.ts'
import { until } from '@hopbine/namenode/testing/until.ts'
import t, { type Test } from 'tap'

const group = await ServedGroup.start(t, 1, WATCHED)
const leader = group.clientOf(1, PATIENT_MS)
await leader.call(addNamenode, { host: '127.0.0.1', port: 2, isObserver: true, replaces: 0 })
await group.enrol(2)
await group.startMember(2, WATCHED)
await group.untilLevel()
const observer = group.clientOf(2, PATIENT_MS)
const once = group.clientOf(2)

const make = (path: string, mode = 0o755) => leader.call(mkdir, { path, mode })
const read = (rpc: RpcCaller, path: string, freshness: Partial<Freshness> = {}) =>
  outcomeOf(rpc.call(readAt(stat, { atLeastIndex: 0, ...freshness }), { path, followLast: true }))
const statsAt = async (id: number) =>
  Number(/operations_total\{method="stat"\} (\d+)/.exec(await pageOf(group, id, '/metrics'))?.[1] ?? 0)

/** It is told of the leader alone. */
async function connect(t: Test, reads: ReadLevel): Promise<FileSystem> {
  const fs = await FileSystem.connect({ servers: group.members, token: TOKEN, reads, retryMs: PATIENT_MS })
  t.teardown(() => fs.close())
  return fs
}

t.test('a read shows the index that it names, and with no staleness every acknowledged write', async t => {
  for (let number = 0; number < 20; number++) {
    await make(`/${number}`)
    t.equal(
      await read(observer, `/${number}`, number % 2 ? { atLeastIndex: leader.index } : { maxStalenessMs: 0 }),
      'done',
    )
  }
  t.equal(await read(once, '/0', { atLeastIndex: leader.index + 1e6 }), 'UNAVAILABLE')
})

t.test('modes hold there; people, leased directories and all other calls are for the leader', async t => {
  await make('/closed', 0o700)
  const { status } = await make('/leased')
  const holder = await LeaseHolder.open(group.clientOf(1, PATIENT_MS))
  t.ok((await holder.acquire(status.id)).granted)
  await group.untilLevel()
  const ann = { user: 'ann', groups: ['ann'] }
  t.equal(await read(once.as(ann), '/closed/x'), 'ACCESS_DENIED')
  t.equal(
    await read(once.as({ ...ann, person: { userId: 1, projectId: 1, managed: false } }), '/'),
    'NOT_LEADER',
  )
  t.equal(await read(once, '/leased/x'), 'NOT_LEADER')
  t.equal(await outcomeOf(once.call(stat, { path: '/', followLast: true })), 'NOT_LEADER')
  t.equal(
    await outcomeOf(leader.call(readAt(mkdir, { atLeastIndex: 0 }), { path: '/x', mode: 0 })),
    'INVALID_ARGUMENT',
  )
  await holder.release(status.id)
})

t.test('sessions spread their reads, see their own writes, and those of a token', async t => {
  const writer = await connect(t, { level: 'bounded-staleness', maxStalenessMs: 3_600_000 })
  const reader = await connect(t, { level: 'at-least-index' })
  const before = await statsAt(2)
  let [made, missed] = [0, 0]
  await until('both members have answered', async () => {
    const path = `/own-${made++}`
    await writer.mkdir(path)
    reader.readAtLeast(writer.index)
    if ((await Promise.all([writer.exists(path), reader.exists(path)])).includes(false)) missed += 1
    return (await statsAt(2)) >= before + 20 && (await statsAt(1)) >= 20
  })
  t.equal(missed, 0)
  await group.stopMember(2)
  for (const path of ['/0', '/1', '/2']) t.ok(await reader.exists(path), 'the leader stands in')
  t.match(await verifyReplicas(leader), { findings: [/Member 2 was not compared/] })
  await group.startMember(2, WATCHED)
  await t.rejects(connect(t, { level: 'bounded-staleness', maxStalenessMs: -1 }), {
    code: 'INVALID_ARGUMENT',
  })
})

t.test('members tell their figures by shard', async t => {
  await until('the observer is ready', async () => (await pageOf(group, 2, '/readyz')) === '200 ready\n')
  t.match(await pageOf(group, 2, '/metrics'), 'hopbine_group_role{shard="0",role="observer"} 1')
  const page = await pageOf(group, 1, '/metrics')
  for (const name of [
    'term',
    'elections_total',
    'fsync_seconds_count',
    'proposal_seconds_count',
    'state_checks_total',
  ]) {
    t.match(page, new RegExp(`^hopbine_group_${name}\\{shard="0"\\} [1-9]`, 'm'), name)
  }
  t.match(page, 'hopbine_group_member_lag_entries{shard="0",member="2"}')
})

t.test('without a leader a member answers until its state is older than the bound', async t => {
  t.equal(await read(observer, '/0', { maxStalenessMs: 0 }), 'done')
  await group.stopMember(1)
  t.equal(await read(once, '/0', { maxStalenessMs: 0 }), 'UNAVAILABLE')
  t.equal(await read(once, '/0', { maxStalenessMs: 100 }), 'UNAVAILABLE', 'the call before waited longer')
  t.equal(await read(once, '/0', { maxStalenessMs: 3_600_000 }), 'done')
})
