import { randomBytes } from 'node:crypto'
import { CAPABILITY_MODE } from '@hopbine/common/protocol/capability.ts'
import t from 'tap'
import { BlockCluster } from './block-cluster.ts'
import { copyBlock } from './block-copy.ts'
import { readBlockInto } from './block-reader.ts'
import { BlockWriter } from './block-writer.ts'

t.setTimeout(300_000)
const cluster = await BlockCluster.start(t, 2)
const { pool } = cluster
const bytes = randomBytes(3_000_000)
const writer = await BlockWriter.open(pool, cluster.locate(1, {}, [cluster.member(1)]))
await writer.write(bytes)
await writer.seal()
const range = { block: cluster.locate(1), offset: 77, length: 2_500_001 }

t.test('the member that has the source copies it to every member of the target', async t => {
  await copyBlock(pool, range, cluster.locate(2))
  for (const index of [0, 1]) {
    const copy = Buffer.alloc(range.length)
    await readBlockInto(pool, cluster.locate(2, {}, [cluster.member(index)]), 0, copy)
    t.ok(copy.equals(bytes.subarray(77, 77 + range.length)))
  }
})

t.test('a copy needs both rights, and goes only where the namenode said', async t => {
  const refused = { code: 'BAD_CAPABILITY' }
  const target = cluster.locate(3, {}, [cluster.member(0)])
  await t.rejects(
    copyBlock(pool, { ...range, block: { ...range.block, capability: target.capability } }, target),
    refused,
  )
  await t.rejects(copyBlock(pool, range, cluster.locate(3, { mode: CAPABILITY_MODE.read })), refused)
  await t.rejects(copyBlock(pool, range, { ...target, members: [cluster.member(1)] }), refused)
  t.same([...cluster.files(3, 0), ...cluster.files(3, 1)], [])
})

t.test('what cannot be copied is refused, and the datanodes go on', async t => {
  const invalid = { code: 'INVALID_ARGUMENT' }
  await t.rejects(copyBlock(pool, { ...range, offset: -1 }, cluster.locate(4)), invalid)
  await t.rejects(copyBlock(pool, { ...range, length: 0 }, cluster.locate(4)), invalid)
  await t.rejects(copyBlock(pool, range, { ...cluster.locate(4), members: [] }), invalid)
  await t.rejects(copyBlock(pool, range, cluster.locate(2)), invalid, 'the target is sealed')
  await t.rejects(copyBlock(pool, { ...range, length: 2 ** 50 }, cluster.locate(4)), {
    code: 'BLOCK_NOT_FOUND',
  })
  await t.resolves(copyBlock(pool, range, cluster.locate(5)))
})
