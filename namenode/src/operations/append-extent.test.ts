import { appendExtent, reserveFirstBlock } from '@hopbine/common/protocol/directory-leases.ts'
import { append, complete } from '@hopbine/common/protocol/metadata.ts'
import t from 'tap'
import { queued, TestQueue } from '../testing/test-queue.ts'
import { openShard } from '../testing/test-shard.ts'

/** The block is reserved before the namenode has heard of its file. */
function openReserved() {
  const { shard, operator } = openShard()
  shard.addDatanodes('n1')
  const top = operator.mkdir('/top').id
  const queue = new TestQueue(operator, 'a'.repeat(32))
  queue.acquire(top)
  const [file, other] = [queue.create(top, 'f', ''), queue.create(top, 'other', '')]
  const { inodeId } = file
  const { blockId } = operator.write(reserveFirstBlock, {
    queueId: queue.queueId,
    inodeId,
    replication: 1,
  }).block
  queue.apply(file, other)
  const extentAt = (offset: number) => ({ offset, length: 100, blockId, blockOffset: offset })
  const extend = (offset: number, id = inodeId) =>
    queue.send([queued(appendExtent, { inodeId: id, extent: extentAt(offset) })])
  return { shard, operator, queue, inodeId, otherId: other.inodeId, blockId, extentAt, extend }
}

t.test('a file grows into the block that was reserved for it', async t => {
  const { shard, operator, extentAt, extend } = openReserved()
  extend(0)
  extend(100)
  t.same(operator.open('/top/f').extents, [{ ...extentAt(0), length: 200 }])
  t.match(operator.summary('/top'), { bytes: 200 })
  t.equal(shard.state.tombstones.count, 0)
  t.match(extend(100).failed, { message: /do not end at 100/ })
  shard.verify()
})

t.test('no other file gets the block, and nobody once it may have been dropped', async t => {
  const { otherId, extend } = openReserved()
  t.match(extend(0, otherId).failed, { message: /does not belong/ })
  const late = openReserved()
  late.shard.time.advance(31 * 24 * 3600 * 1000)
  t.match(late.extend(0).failed, { message: /does not belong/ })
})

for (const isUsed of [true, false]) {
  t.test(
    `a file that is opened at the namenode ${isUsed ? 'takes its block' : 'gives an unused block up'}`,
    async t => {
      const { shard, operator, queue, inodeId, blockId, extentAt } = openReserved()
      operator.write(append, { path: '/top/f' })
      queue.close()
      operator.write(complete, { inodeId, extents: isUsed ? [extentAt(0)] : [], size: 100 })
      t.equal(
        shard.state.tombstones.get(blockId)?.since,
        isUsed ? undefined : shard.time.host.clock.wall().seconds,
      )
      shard.verify()
    },
  )
}

t.test('only superusers reserve', async t => {
  const { shard, queue, inodeId } = openReserved()
  t.throws(
    () => shard.as('eve').write(reserveFirstBlock, { queueId: queue.queueId, inodeId, replication: 1 }),
    {
      code: 'NOT_PERMITTED',
    },
  )
})

t.test('what a mount wrote and never handed in goes with its queue', async t => {
  const { shard, queue, blockId } = openReserved()
  queue.close()
  t.equal(shard.state.tombstones.get(blockId)?.since, shard.time.host.clock.wall().seconds)
  shard.verify()
})
