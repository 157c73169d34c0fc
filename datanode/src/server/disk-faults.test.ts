/** Writers and readers of a datanode whose disk is slow or fails at the worst moment. */
import { randomBytes } from 'node:crypto'
import { cpSync, mkdirSync } from 'node:fs'
import { Socket } from 'node:net'
import { extname, join } from 'node:path'
import { BLOCK_FRAME, copyRequest, progress } from '@hopbine/common/protocol/block.ts'
import type { LocatedBlock } from '@hopbine/common/protocol/types.ts'
import t from 'tap'
import { blockFolder, blockPath, GROUPS_FOLDER, groupFolder } from '../store/layout.ts'
import type { BlockPeer } from '../testing/block-peer.ts'
import { diskFailure, interceptDisk } from '../testing/disk-calls.ts'
import { TempDatanode, until } from '../testing/temp-datanode.ts'

const MIB = 1024 * 1024
const bytes = randomBytes(3000)

/** A writer whose `bytes` were acknowledged in three steps, and not synced. */
async function written(node: TempDatanode, block: LocatedBlock): Promise<BlockPeer> {
  const peer = await node.peer()
  await peer.open(block, 0)
  for (let at = 0; at < bytes.length; at += 1000) {
    peer.push(bytes.subarray(at, at + 1000))
    await peer.acknowledged()
  }
  return peer
}

for (const mark of ['sync', 'seal'] as const) {
  t.test(`a block is not cut under its own ${mark} when the chain has failed first`, async t => {
    const head = await TempDatanode.start(t)
    const tail = await TempDatanode.start(t, {}, head.namenode)
    const block = head.namenode.locate(1, [head.member, tail.member])
    const writer = await written(head, block)
    const slowDisk = Promise.withResolvers<void>()
    interceptDisk(t, 'fdatasync', (path, proceed) => {
      if (path === blockPath(tail.dataDir, block, 'open')) return diskFailure('ENOSPC')
      return path === blockPath(head.dataDir, block, 'open') ? slowDisk.promise.then(proceed) : proceed()
    })
    await t.rejects(writer[mark](), { code: 'NO_SPACE' })
    const cut = (await head.peer()).open(head.locate(1), 1000).catch(error => error)
    await head.hold(2, bytes)
    slowDisk.resolve()
    t.match(await cut, { code: 'INVALID_ARGUMENT' })
    await head.restart()
    t.ok(bytes.equals(await (await head.peer()).read(head.locate(1))))
  })
}

t.test('a datanode that dies during a cut keeps the bytes before it', async t => {
  const node = await TempDatanode.start(t)
  const revived = await TempDatanode.start(t)
  await written(node, node.locate(1))
  const restore = interceptDisk(t, 'ftruncate', async (_path, proceed) => {
    restore()
    await proceed()
    cpSync(join(node.dataDir, GROUPS_FOLDER), join(revived.dataDir, GROUPS_FOLDER), { recursive: true })
  })
  await (await node.peer()).open(node.locate(1), 1000)
  t.ok(bytes.subarray(0, 1000).equals(await (await revived.peer()).read(revived.locate(1))))
})

t.test('a read during a cut does not take the block for corrupt', async t => {
  const node = await TempDatanode.start(t)
  const [reader, cutter] = [await node.peer(), await node.peer()]
  await written(node, node.locate(1))
  const read = Promise.withResolvers<Buffer>()
  interceptDisk(t, 'ftruncate', async (_path, proceed) => {
    await proceed()
    read.resolve(reader.read(node.locate(1), 0, 1000))
    // A read that fails waits for this writer to give up.
    await Promise.race([read.promise, until(() => cutter.ended !== undefined)])
  })
  await t.resolves(cutter.open(node.locate(1), 1000))
  t.ok(bytes.subarray(0, 1000).equals(await read.promise))
})

t.test('a cut during a copy does not make the source pass for corrupt', async t => {
  const node = await TempDatanode.start(t)
  const writer = await written(node, node.locate(1))
  writer.push(Buffer.alloc(MIB - bytes.length))
  await writer.finish()
  const length = MIB - 1000
  const restore = interceptDisk(t, 'read', async (_path, proceed) => {
    restore()
    await writer.open(node.locate(1), length)
    return proceed()
  })
  const copier = await node.peer()
  const source = { ...node.locate(1), offset: 0, length }
  copier.say(BLOCK_FRAME.copy, copyRequest, { source, target: node.locate(2) })
  await copier.hear(BLOCK_FRAME.copying, progress)
  await copier.hear(BLOCK_FRAME.sealed, progress)
  t.ok(bytes.equals(await copier.read(node.locate(2), 0, bytes.length)))
})

t.test('bytes whose sync failed are not taken from the page cache when the block is reopened', async t => {
  const node = await TempDatanode.start(t)
  const writer = await written(node, node.locate(1))
  await writer.sync()
  writer.push(bytes)
  await writer.acknowledged()
  const restore = interceptDisk(t, 'fdatasync', () => diskFailure('EIO'))
  await t.rejects(writer.sync(), { code: 'CORRUPT' })
  restore()
  await node.restart()
  const peer = await node.peer()
  t.match(await peer.stat(node.locate(1)), { length: bytes.length, syncedLength: bytes.length })
  t.ok(bytes.equals(await peer.read(node.locate(1))))
})

t.test('where they could not be dropped, they are written again before they count as synced', async t => {
  const node = await TempDatanode.start(t)
  const writer = await written(node, node.locate(1))
  const restores = (['fdatasync', 'ftruncate'] as const).map(call =>
    interceptDisk(t, call, (path, proceed) => (path.endsWith('.open') ? diskFailure('EIO') : proceed())),
  )
  await t.rejects(writer.sync(), { code: 'CORRUPT' })
  await node.restart()
  for (const restore of restores) restore()
  const calls: string[] = []
  for (const call of ['write', 'fdatasync'] as const) {
    interceptDisk(t, call, (path, proceed) => {
      calls.push(`${call}${extname(path)}`)
      return proceed()
    })
  }
  const peer = await node.peer()
  await peer.open(node.locate(1), bytes.length)
  for (const file of ['.open', '.crc']) {
    t.same(calls.filter(call => call.endsWith(file)).slice(0, 2), [`write${file}`, `fdatasync${file}`])
  }
})

t.test('a sync fails when the writeback beside it hears of an error', async t => {
  const node = await TempDatanode.start(t)
  const writer = await written(node, node.locate(1))
  const synced = Promise.withResolvers<void>()
  let dataSyncs = 0
  interceptDisk(t, 'fdatasync', async path => {
    if (!path.endsWith('.open')) return
    dataSyncs += 1
    if (dataSyncs > 1) return synced.resolve()
    await synced.promise
    return diskFailure('EIO')
  })
  writer.push(Buffer.alloc(64 * MIB))
  await writer.acknowledged()
  t.equal(dataSyncs, 1, 'the writeback has begun')
  await t.rejects(writer.sync(), { code: 'CORRUPT' })
})

t.test('a recovered block is on disk, with its names, before anyone hears of it', async t => {
  const node = await TempDatanode.start(t)
  const { dataDir } = node
  const block = node.locate(1)
  await written(node, block)
  await node.restart()
  const unsynced = new Set([
    blockPath(dataDir, block, 'open'),
    blockPath(dataDir, block, 'crc'),
    blockFolder(dataDir, block),
    groupFolder(dataDir, block.group),
    join(dataDir, GROUPS_FOLDER),
  ])
  interceptDisk(t, 'fdatasync', (path, proceed) => proceed().then(() => unsynced.delete(path)))
  await (await node.peer()).stat(node.locate(1))
  t.same([...unsynced], [])
})

t.test('a sync does not count on a folder whose sync another block has only begun', async t => {
  const node = await TempDatanode.start(t)
  const writers = [await written(node, node.locate(1)), await written(node, node.locate(2))]
  let dataSyncs = 0
  interceptDisk(t, 'fdatasync', async (path, proceed) => {
    if (path.endsWith('.open')) dataSyncs += 1
    if (path !== join(node.dataDir, GROUPS_FOLDER)) return proceed()
    await until(() => dataSyncs === writers.length)
    return diskFailure('ENOSPC')
  })
  await Promise.all(writers.map(writer => t.rejects(writer.sync(), { code: 'NO_SPACE' })))
})

t.test('a block that a full disk refused is missing, not corrupt', async t => {
  const node = await TempDatanode.start(t)
  const peer = await node.peer()
  const restore = interceptDisk(t, 'write', () => diskFailure('ENOSPC'))
  await t.rejects(peer.open(node.locate(1), 0), { code: 'NO_SPACE' })
  restore()
  await t.rejects(peer.stat(node.locate(1)), { code: 'BLOCK_NOT_FOUND' })
})

t.test('a block that cannot be removed does not keep others from going', async t => {
  const node = await TempDatanode.start(t)
  const { namenode } = node
  const blocks = [node.locate(1), await node.hold(2, bytes)]
  mkdirSync(blockPath(node.dataDir, node.locate(1), 'blk'), { recursive: true })
  namenode.isLive = () => false
  for (const block of blocks) namenode.tombstones.set(block.blockId, block)
  await until(() => namenode.asked.length > blocks.length)
  t.same([...namenode.tombstones.keys()], [1])
  await t.rejects((await node.peer()).stat(node.locate(2)), { code: 'BLOCK_NOT_FOUND' })
})

t.test('a member waits longer than the one behind it, which can name who is silent', async t => {
  const head = await TempDatanode.start(t)
  const members = [head.member]
  while (members.length < 3) members.push((await TempDatanode.start(t, {}, head.namenode)).member)
  const writer = await written(head, head.namenode.locate(1, members))
  const calls = t.capture(Socket.prototype, 'setTimeout', Socket.prototype.setTimeout)
  await writer.sync()
  const [headMs, middleMs] = calls().map(({ args }) => Number(args[0]))
  t.ok(headMs && middleMs && headMs >= middleMs + 1000, `${headMs} and ${middleMs} ms`)
})

t.test('a second write on the connection of an open one is refused', async t => {
  const node = await TempDatanode.start(t)
  const writer = await written(node, node.locate(1))
  await t.rejects(writer.open(node.locate(2), 0), { code: 'BAD_FRAME' })
})
