import { randomBytes } from 'node:crypto'
import { renameSync, symlinkSync, writeFileSync } from 'node:fs'
import type { LocatedBlock } from '@hopbine/common/protocol/types.ts'
import t from 'tap'
import { BlockCluster } from './block-cluster.ts'
import { readBlockInto } from './block-reader.ts'
import { BlockWriter } from './block-writer.ts'
import { ShortCircuit } from './short-circuit.ts'

const MIB = 1024 * 1024
const cluster = await BlockCluster.start(t)
const bytes = randomBytes(2 * MIB + 99)
const target = Buffer.alloc(MIB)
const reads = new ShortCircuit(cluster.pool)

async function hold(blockId: number, end: 'seal' | 'close' = 'seal'): Promise<LocatedBlock> {
  const writer = await BlockWriter.open(cluster.pool, cluster.locate(blockId))
  await writer.write(bytes)
  await writer[end]()
  return cluster.locate(blockId)
}

const fileOf = (blockId: number) => cluster.files(blockId).find(path => path.endsWith('.blk')) as string

t.test('only whole chunks of a sealed block are read so, and only with a valid capability', async t => {
  const block = await hold(1)
  t.notOk(await reads.read(block, 1, target), 'inside a chunk')
  t.notOk(await reads.read(block, 2 * MIB, target), 'past the end')
  t.notOk(await reads.read(cluster.locate(1, { expirySeconds: 1 }), 0, target), 'expired')
  t.notOk(await reads.read({ ...cluster.locate(2), blockId: 1 }, 0, target), "another block's")
  t.notOk(await reads.read(await hold(2, 'close'), 0, target), 'open')
  for (const offset of [0, 65_536, MIB]) {
    t.ok((await reads.read(block, offset, target)) && target.equals(bytes.subarray(offset, offset + MIB)))
  }
})

t.test('bad bytes are left to an ordinary read', async t => {
  const block = await hold(3)
  writeFileSync(fileOf(3), 'damaged', { flag: 'r+' })
  t.notOk(await reads.read(block, 0, target))
  await t.rejects(readBlockInto(cluster.pool, block, 0, target), { code: 'CORRUPT' })
})

t.test('no link is followed, and a datanode whose files cannot be opened is left alone', async t => {
  const block = await hold(4)
  const path = fileOf(4)
  renameSync(path, `${path}.moved`)
  symlinkSync(`${path}.moved`, path)
  t.notOk(await reads.read(block, 0, target))
  t.notOk(await reads.read(cluster.locate(1), 0, target))
})
