/** Who has left a group has no say in it, whatever it still holds. */
import { join } from 'node:path'
import { NodeCredentials } from '@hopbine/common/pki/credentials.ts'
import { backupBegin, registerDatanode } from '@hopbine/common/protocol/cluster.ts'
import {
  addNamenode,
  introduceMember,
  listNamenodes,
  pullSnapshot,
  removeNamenode,
} from '@hopbine/common/protocol/members.ts'
import { stat } from '@hopbine/common/protocol/metadata.ts'
import { tellMember } from '@hopbine/common/protocol/raft.ts'
import { RpcClient } from '@hopbine/common/rpc/client.ts'
import { TestAuthority } from '@hopbine/common/testing/test-authority.ts'
import t from 'tap'
import type { Member } from '../../cluster/members.ts'
import { until, WAIT_MS } from '../../testing/until.ts'
import { readMembership } from '../membership.ts'
import { restoreBackup } from '../restore.ts'
import { outcomeOf, statusOf } from '../testing/member-probes.ts'
import { ServedGroup } from '../testing/served-group.ts'
import { enrol } from './joining.ts'

const SMALL = { logSegmentBytes: 1024 * 1024 }
const HOST = '127.0.0.1'
const OBSERVER = { host: HOST, isObserver: true, replaces: 0 }
const LATE_TERM = 1_000_000

/** Speaks as the leader of a much later term; resolves when that has been read. */
function usurp(client: RpcClient, from: number, to: number): Promise<void> {
  return client.prepareEach(async connection => {
    connection.tell(tellMember, {
      message: { type: 'heartbeat', from, to, term: LATE_TERM, commit: 0, round: 1 },
    })
    await connection.call(listNamenodes, {})
  })
}

t.test("the certificate of a removed member is a datanode's, once no other member has it", async t => {
  const authority = await TestAuthority.make()
  t.teardown(() => authority.remove())
  const group = await ServedGroup.start(t, 1, {
    ...SMALL,
    tls: { folder: authority.folder.path, mode: 'on' },
  })
  const operator = group.client({ retryMs: WAIT_MS })
  const { path: folder } = await authority.node('guest', { role: 'namenode' })
  const tls = (await NodeCredentials.load(folder)).dialer('namenode')
  const guest = new RpcClient({ address: { ...(group.members[0] as Member), tls }, isPinned: true })
  t.teardown(() => guest.close())
  for (const port of [2, 3]) {
    await operator.call(addNamenode, { ...OBSERVER, port })
    await enrol(group.dataDir(port), guest, { host: HOST, port }, 'guest')
  }
  const config = { ...SMALL, tls: { folder, mode: 'on' } } as const
  await operator.call(removeNamenode, { id: 3 })
  await group.untilMembers('1 (2)')
  await t.resolves(group.startMember(2, config), 'the other one still gets its snapshot')
  await group.stopMember(2)
  await operator.call(removeNamenode, { id: 2 })
  await until(
    'its open connection has lost its rights',
    async () => (await outcomeOf(guest.call(stat, { path: '/', followLast: true }))) === 'NOT_PERMITTED',
  )
  const refused = { code: 'NOT_PERMITTED' }
  await t.rejects(guest.call(pullSnapshot, { member: 1, term: 0, number: 0, offset: 0 }), refused)
  await t.rejects(guest.call(backupBegin, {}), refused)
  await t.rejects(enrol(group.dataDir(4), guest, { host: HOST, port: 4 }), refused)
  t.has(await guest.call(introduceMember, { from: { id: 9, host: HOST, port: 9 }, to: 1 }), { version: 0 })
  await usurp(guest, 9, 1)
  t.ok((await statusOf(group, 1)).term < LATE_TERM, 'it is not heard under another number either')
  await t.resolves(guest.call(registerDatanode, { nodeId: 'd1', host: HOST, port: 1, rack: '/r' }))
  await group.startMember(2, config)
  await until('it learns of its removal', () => readMembership(group.dataDir(2))?.isRemoved === true)
})

t.test('a member that joined after a backup is a stranger to the restored group', async t => {
  const group = await ServedGroup.start(t, 1, SMALL)
  await group.client({ retryMs: WAIT_MS }).call(addNamenode, { ...OBSERVER, port: 2 })
  await group.stopMember(1)
  const [survivor, slot] = [3, 9]
  restoreBackup(group.dataDir(slot), join(group.dataDir(1), 'shard-0', 'store.db'))
  await group.startMember(slot, SMALL)
  const client = group.clientOf(slot, WAIT_MS)
  await client.call(addNamenode, { ...OBSERVER, port: 2 })
  const { self } = await statusOf(group, slot)
  t.ok(self > survivor, 'its number is not given out again')
  await usurp(client, survivor, self)
  t.ok((await statusOf(group, slot)).term < LATE_TERM)
  const from = { id: survivor, host: HOST, port: 3 }
  t.has(await client.call(introduceMember, { from, to: 1 }), { isRemoved: true })
})
