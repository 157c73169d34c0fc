/** Members join, leave, move and are upgraded, over real sockets and files, while a client writes. */
import { rmSync } from 'node:fs'
import { fsck } from '@hopbine/common/protocol/cluster.ts'
import {
  addNamenode,
  enrolNamenode,
  listNamenodes,
  removeNamenode,
} from '@hopbine/common/protocol/members.ts'
import { mkdir, summary } from '@hopbine/common/protocol/metadata.ts'
import { transferLeadership } from '@hopbine/common/protocol/raft.ts'
import { PROTOCOL_VERSION } from '@hopbine/common/protocol/version.ts'
import type { RpcClient } from '@hopbine/common/rpc/client.ts'
import t, { type Test } from 'tap'
import type { Member } from '../../cluster/members.ts'
import { until } from '../../testing/until.ts'
import { readMembership } from '../membership.ts'
import { ServedGroup } from '../testing/served-group.ts'

const SMALL = { logSegmentBytes: 1024 * 1024 }
const NEWCOMER = { host: '127.0.0.1', port: 4, isObserver: false, replaces: 0 }

/** Writes until what it returns is called, which then checks that each write happened once. */
function keepWriting(t: Test, client: RpcClient): () => Promise<void> {
  let isOver = false
  let made = 0
  const writing = until('the test is over', async () => {
    await client.call(mkdir, { path: made === 0 ? '/load' : `/load/${made}`, mode: 0o755 })
    made += 1
    return isOver
  })
  return async () => {
    isOver = true
    await writing
    t.equal((await client.call(summary, { path: '/load' })).directories, made)
    t.same((await client.call(fsck, { repair: false })).problems, [])
  }
}

const untilRemoved = (group: ServedGroup, id: number): Promise<void> =>
  until(`member ${id} knows that it was removed`, () => readMembership(group.dataDir(id))?.isRemoved === true)

t.test('every member is replaced, and a client that knew one of the old ones never fails', async t => {
  const group = await ServedGroup.start(t, 3, SMALL)
  const client = group.clientOverTcp()
  const check = keepWriting(t, client)
  for (const [old, members] of [
    [1, '2 3 4'],
    [2, '3 4 5'],
    [3, '4 5 6'],
  ] as const) {
    await client.call(transferLeadership, { to: old })
    const { id } = await client.call(addNamenode, { ...NEWCOMER, port: old + 3, replaces: old })
    await group.enrol(id)
    await group.startMember(id, SMALL)
    await group.untilMembers(members)
    await untilRemoved(group, old)
    await group.stopMember(old)
  }
  await t.rejects(group.startMember(1), { message: /was removed/ })
  // Two come back on other ports at once. They find each other by way of the third, and then do without it.
  await group.untilLevel()
  for (const id of [4, 5]) await group.stopMember(id)
  for (const id of [4, 5]) await group.startMember(id, SMALL)
  await client.call(transferLeadership, { to: 4 })
  await client.call(removeNamenode, { id: 6 })
  await group.untilMembers('4 5')
  await check()
})

t.test('a wiped voter is refused until it is replaced, and then has a new number', async t => {
  const group = await ServedGroup.start(t, 3, SMALL)
  const { port } = group.members[2] as Member
  await group.stopMember(3)
  rmSync(group.dataDir(3), { recursive: true })
  const client = group.clientOverTcp()
  await t.rejects(group.enrol(4, port), { code: 'ALREADY_EXISTS', message: /cluster replace 3/ })
  await client.call(addNamenode, { ...NEWCOMER, port, replaces: 3 })
  await t.rejects(client.call(addNamenode, { ...NEWCOMER, replaces: 3 }), { code: 'ALREADY_EXISTS' })
  await group.enrol(4, port)
  await group.startMember(4, { ...SMALL, port })
  await group.untilMembers('1 2 4')
  await group.stopMember(1)
  await t.resolves(client.call(mkdir, { path: '/with-its-vote', mode: 0o755 }))
})

t.test(
  'a member that was away follows a leader it never heard of, or learns that it was removed',
  async t => {
    const group = await ServedGroup.start(t, 3, SMALL)
    await group.stopMember(3)
    const client = group.clientOverTcp()
    await group.enrol(4)
    await group.startMember(4, SMALL)
    await group.untilMembers('1 2 3 4')
    await client.call(transferLeadership, { to: 4 })
    await group.startMember(3, SMALL)
    await group.untilLevel()
    await group.stopMember(1)
    await client.call(removeNamenode, { id: 1 })
    await group.untilMembers('2 3 4')
    await group.startMember(1, SMALL)
    await t.resolves(untilRemoved(group, 1))
  },
)

t.test('an observer gets everything and has no say; bad requests are refused', async t => {
  const group = await ServedGroup.start(t, 1, SMALL)
  const client = group.clientOverTcp()
  const check = keepWriting(t, client)
  await client.call(addNamenode, { ...NEWCOMER, port: 2, isObserver: true })
  await group.enrol(2)
  await group.startMember(2, SMALL)
  await group.untilLevel()
  await group.untilMembers('1 (2)')
  await t.rejects(client.call(transferLeadership, { to: 2 }), { code: 'INVALID_ARGUMENT' })
  await t.rejects(client.call(removeNamenode, { id: 1 }), { message: /last voter/ })
  await t.rejects(client.call(removeNamenode, { id: 9 }), { code: 'NOT_FOUND' })
  await t.rejects(client.call(addNamenode, { ...NEWCOMER, host: '0.0.0.0' }), { code: 'INVALID_ARGUMENT' })
  await t.rejects(client.as({ user: 'eve', groups: [] }).call(addNamenode, NEWCOMER), {
    code: 'NOT_PERMITTED',
  })
  const request = { ...NEWCOMER, key: 'a'.repeat(32), version: PROTOCOL_VERSION }
  await t.rejects(client.call(enrolNamenode, { ...request, version: 1 }), { code: 'VERSION_MISMATCH' })
  for (const time of ['first', 'again']) t.equal((await client.call(enrolNamenode, request)).id, 3, time)
  await group.stopMember(2)
  await client.call(removeNamenode, { id: 2 })
  await group.untilMembers('1 (3)')
  await check()
})

t.test('new commands wait for the last member to be upgraded, and then there is no way back', async t => {
  const old = { ...SMALL, holdVersion: 1 }
  const group = await ServedGroup.start(t, 3, old)
  const client = group.clientOverTcp()
  const check = keepWriting(t, client)
  for (const id of [1, 2, 3]) {
    await group.untilLevel()
    await group.stopMember(id)
    await t.rejects(client.call(addNamenode, NEWCOMER), { code: 'VERSION_MISMATCH' })
    await group.startMember(id, SMALL)
  }
  await until('the version rose', async () => (await client.call(listNamenodes, {})).clusterVersion > 1)
  t.equal((await client.call(addNamenode, NEWCOMER)).id, 4)
  await check()
  await group.untilLevel()
  await group.stopMember(1)
  await t.rejects(group.startMember(1, old), { code: 'VERSION_MISMATCH' })
})
