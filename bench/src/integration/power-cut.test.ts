/** What a client must have on the datanodes' disks, and when, so that a power cut takes nothing promised. */
import { globSync, statSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import { BlockPool } from '@hopbine/client/blocks/block-pool.ts'
import { AGE_MS_MAX, OpenBlock } from '@hopbine/client/fs/open-block.ts'
import { UnsealedCopies } from '@hopbine/client/fs/unsealed-copies.ts'
import { interceptDisk } from '@hopbine/datanode/testing/disk-calls.ts'
import { TempDatanode, until } from '@hopbine/datanode/testing/temp-datanode.ts'
import t, { type Test } from 'tap'
import { bootInProcess } from '../cluster/in-process.ts'
import { patternAt } from './content.ts'

const MIB = 1024 * 1024
const { signal } = new AbortController()

const cluster = await bootInProcess()
const fs = await cluster.connect()
const pool = new BlockPool()
t.teardown(async () => {
  pool.close()
  await cluster.stop()
})

const syncedBytes = new Map<string, number>()
interceptDisk(t, 'fdatasync', async (path, proceed) => {
  const size = path.endsWith('.open') ? statSync(path).size : 0
  await proceed()
  syncedBytes.set(path, size)
})

/** The datanode comes back with just those bytes of open blocks that it had synced. */
async function cutPower(): Promise<void> {
  await cluster.stopDatanode(0)
  for (const path of globSync(join(cluster.home, '**/*.open'))) truncateSync(path, syncedBytes.get(path) ?? 0)
  await cluster.startDatanode(0)
}

/** Two datanodes and a block whose bytes both have acknowledged and neither has synced. */
async function unsyncedChain(t: Test): Promise<{ head: TempDatanode; tail: TempDatanode; open: OpenBlock }> {
  const head = await TempDatanode.start(t)
  const tail = await TempDatanode.start(t, {}, head.namenode)
  const open = await OpenBlock.open(pool, head.namenode.locate(1, [head.member, tail.member]), signal)
  await open.write({ offset: 0, bytes: patternAt(0, 2000) })
  await open.flush()
  return { head, tail, open }
}

t.test('an overwrite that is committed without a sync leaves the file readable', async t => {
  await fs.writeFile('/overwritten', Buffer.alloc(2 * MIB))
  const file = await fs.openFile('/overwritten', { write: true })
  await file.write(patternAt(0, 2 * MIB), 0)
  await file.truncate(MIB)
  await cutPower()
  await file.abort()
  t.ok(patternAt(0, MIB).equals(await fs.readFile('/overwritten')))
})

t.test('the extents that replace the content of a small file are on disk', async t => {
  const content = patternAt(0, 1000)
  await fs.writeFile('/grown', content)
  // Behind a hole the next bytes are a second extent, which the stream commits without being asked.
  await fs.truncate('/grown', MIB)
  const stream = await fs.append('/grown')
  while ((await fs.getFileStatus('/grown')).size === MIB) {
    await new Promise(resolve => stream.write(content, resolve))
  }
  await cutPower()
  await new Promise(resolve => stream.destroy().once('close', resolve))
  t.ok(content.equals((await fs.readFile('/grown')).subarray(0, content.length)))
})

t.test('every member of a failed block is sealed, also behind one that has synced more', async t => {
  const { head, tail, open } = await unsyncedChain(t)
  await open.close()
  const peer = await head.peer()
  await peer.open(head.locate(1), -1)
  await peer.sync()
  const copies = new UnsealedCopies(pool, signal)
  copies.add(open.block, 1000)
  await copies.sealNext([])
  t.match(await (await tail.peer()).stat(tail.locate(1)), { sealed: true, syncedLength: 1000 })
})

t.test('a block whose chain breaks while its writer rests is sealed before its capability ends', async t => {
  const timers = t.capture(globalThis, 'setTimeout', setTimeout)
  const { head, tail, open } = await unsyncedChain(t)
  const age = timers().find(({ args }) => args[1] === AGE_MS_MAX)?.args[0] as () => void
  await tail.restart()
  age()
  await until(() => !open.isUnsynced)
  t.match(await (await head.peer()).stat(head.locate(1)), { sealed: true, syncedLength: 2000 })
  await open.close()
})
