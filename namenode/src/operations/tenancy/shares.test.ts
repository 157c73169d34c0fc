import {
  acceptShare,
  rejectShare,
  shareDataset,
  unshareDataset,
  updateDataset,
} from '@hopbine/common/protocol/datasets.ts'
import t from 'tap'
import { GENOMES, openProjectShard } from '../../testing/test-projects.ts'

t.test('a share gives nothing until it is accepted, and nothing after it ended', async t => {
  const { ada, bob, genomes, offered, shop, records } = openProjectShard(t)
  t.throws(() => bob.write(acceptShare, offered), { code: 'NOT_FOUND' })
  ada.write(shareDataset, { ...genomes, target: 'shop', permission: 'READ_ONLY' })
  t.throws(() => bob.stat(GENOMES), { code: 'NOT_FOUND' })
  bob.write(acceptShare, offered)
  t.same(bob.names('/Projects', 1), ['lab', 'shop'])
  t.same(bob.names('/Projects/shop/shared-datasets/lab'), ['genomes'])
  t.equal(bob.stat('/Projects/lab').children, 1)
  t.equal(bob.open(`${GENOMES}/a`).status.mode, 0o444, 'mode bits say what may be done')
  t.throws(() => bob.write(shareDataset, { ...offered, target: 'lab', permission: 'EDITABLE' }), {
    code: 'ACCESS_DENIED',
  })
  ada.write(unshareDataset, genomes)
  t.throws(() => bob.stat('/Projects/lab'), { code: 'NOT_FOUND' })
  t.match(records(shop)[0], { action: 'unshareDataset' }, 'both sides have the record')
})

t.test('a file that is open for writing takes nothing more when the right has ended', async t => {
  const { ada, bob, genomes, share } = openProjectShard(t)
  share('EDITABLE')
  const { id } = bob.create(`${GENOMES}/b`)
  ada.write(shareDataset, { ...genomes, target: 'shop', permission: 'READ_ONLY' })
  t.throws(() => bob.completeInline(id, 'late'), { code: 'ACCESS_DENIED' })
  bob.abandon(id)
  t.same(ada.names(GENOMES), ['a'])
})

t.test("a share that becomes writable for the target's programs must be accepted again", async t => {
  const { ada, genomes, share } = openProjectShard(t)
  share('READ_ONLY')
  t.equal(
    ada.write(shareDataset, { ...genomes, target: 'shop', permission: 'EDITABLE_BY_OWNERS' }).isAccepted,
    true,
  )
  t.equal(ada.write(shareDataset, { ...genomes, target: 'shop', permission: 'EDITABLE' }).isAccepted, false)
})

t.test('imports of a public dataset are read-only and end with its publicity', async t => {
  const { ada, bob, genomes, offered } = openProjectShard(t)
  ada.write(updateDataset, { ...genomes, isPublic: true })
  t.equal(bob.write(acceptShare, offered).share?.permission, 'READ_ONLY')
  t.same(bob.names(GENOMES), ['a'])
  ada.write(updateDataset, { ...genomes, isPublic: false })
  t.throws(() => bob.names(GENOMES), { code: 'NOT_FOUND' })
})

t.test('sandboxed and shared exclude one another, in either order', async t => {
  const { ada, bob, genomes, offered, share } = openProjectShard(t)
  share('READ_ONLY')
  t.throws(() => ada.write(updateDataset, { ...genomes, isSandboxed: true }), { code: 'NOT_PERMITTED' })
  bob.write(rejectShare, offered)
  ada.write(updateDataset, { ...genomes, isSandboxed: true })
  t.throws(() => share('READ_ONLY'), { code: 'NOT_PERMITTED' })
  t.throws(() => ada.write(updateDataset, { ...genomes, isPublic: true }), { code: 'NOT_PERMITTED' })
})
