/** copy_file_range and strided reads on real mounts: what arrives, and who moved it. */
import { randomBytes } from 'node:crypto'
import * as fs from 'node:fs/promises'
import { fsck } from '@hopbine/common/protocol/cluster.ts'
import t from 'tap'
import { bootInProcess } from '../cluster/in-process.ts'
import { requireMounting } from '../testing/require-mounting.ts'
import { Mounted } from './mounted.ts'

requireMounting(t, 'NO COPY THROUGH A MOUNT WAS TESTED')

t.setTimeout(300_000)
const MIB = 1024 * 1024
const cluster = await bootInProcess({ datanodes: 2, logLevel: 'error' })
const client = await cluster.connect()
const large = randomBytes(12 * MIB)
await client.mkdir('/top')
await client.writeFile('/top/large', large, { replication: 2 })
const mount = await Mounted.start(cluster.home, '--subdir', '/top')
t.teardown(async () => {
  await mount.remove()
  await cluster.stop()
})

/** Runs lines of Python in the mount; answers the bytes that datanodes copied meanwhile. */
async function python(...lines: string[]): Promise<number> {
  const before = (await mount.figures()).serverCopiedBytes
  const head = [
    'import os',
    'M = 1 << 20',
    'large = os.open("large", os.O_RDONLY)',
    'def rw(name, flags=0): return os.open(name, os.O_RDWR | os.O_CREAT | flags)',
    'def copy(a, b, n, i=0, o=0): assert os.copy_file_range(a, b, n, i, o) == n',
  ]
  await mount.run('python3', '-c', [...head, ...lines].join('\n'))
  return (await mount.figures()).serverCopiedBytes - before
}

async function holds(name: string, ...parts: Buffer[]): Promise<boolean> {
  const seen = [await fs.readFile(mount.path(name)), await client.readFile(`/top/${name}`)]
  return seen.every(bytes => Buffer.concat(parts).equals(bytes))
}

/** Bytes that the daemon has read from the kernel and from sockets. */
async function bytesTakenIn(): Promise<number> {
  return Number(/rchar: (\d+)/.exec(await fs.readFile(`/proc/${mount.pid}/io`, 'utf8'))?.[1])
}

t.test('a small file is copied by one request, without reads and writes', async t => {
  await fs.mkdir(mount.path('small'))
  await fs.writeFile(mount.path('small/a'), 'some bytes')
  const before = (await mount.figures()).operations
  await python('copy(os.open("small/a", os.O_RDONLY), rw("small/b"), 10)')
  const after = (await mount.figures()).operations
  const counts = ['copyFileRange', 'read', 'write'].map(
    name => (after[name]?.count ?? 0) - (before[name]?.count ?? 0),
  )
  t.same(counts, [1, 0, 0])
  t.ok(await holds('small/b', Buffer.from('some bytes')))
})

t.test('a large file does not pass through the daemon, and its copy outlives it', async t => {
  const before = await bytesTakenIn()
  const lines = ['os.mkdir("d"); a = rw("d/a")', 'copy(large, a, 12 * M); copy(a, rw("d/b"), 12 * M)']
  t.equal(await python(...lines, 'os.pwrite(a, b"x", 0); os.unlink("d/a")'), 24 * MIB)
  t.ok((await bytesTakenIn()) - before < MIB)
  await mount.crash()
  await mount.mount()
  t.ok(await holds('d/b', large))
})

t.test('a copy keeps its place among unsaved writes, cached pages and inline content', async t => {
  const copied = await python(
    'os.mkdir("e"); a = rw("e/a"); os.write(a, b"head-old"); os.pread(a, 8, 0)',
    'copy(large, a, 6 * M, 3, 5)',
    'assert os.fstat(a).st_size == 6 * M + 5',
    'assert os.pread(a, 7 * M, 0) == b"head-" + os.pread(large, 6 * M, 3)',
    'os.pwrite(a, b"lost", M); copy(large, a, 6 * M, 7, 5)',
    'assert os.pread(a, 7 * M, 5) == os.pread(large, 6 * M, 7)',
    'os.pwrite(a, b"tail", 6 * M + 5); copy(a, a, 6 * M + 4, 5, 6 * M + 9)',
  )
  t.equal(copied, 17 * MIB)
  const half = [large.subarray(7, 6 * MIB + 7), Buffer.from('tail')]
  t.ok(await holds('e/a', Buffer.from('head-'), ...half, ...half))
})

t.test('holes replace what was there and stay holes, also in a file without a name', async t => {
  await python(
    'a = os.open(".", os.O_RDWR | os.O_TMPFILE); copy(large, a, 4 * M, 0, 2 * M); os.ftruncate(a, 9 * M)',
    'b = rw("holes"); os.write(b, b"x" * 7 * M); copy(a, b, 9 * M)',
    'assert (os.lseek(b, 0, os.SEEK_DATA), os.lseek(b, 2 * M, os.SEEK_HOLE)) == (2 * M, 6 * M)',
  )
  t.ok(await holds('holes', Buffer.alloc(2 * MIB), large.subarray(0, 4 * MIB), Buffer.alloc(3 * MIB)))
})

t.test('set-id bits fall off, and O_SYNC is heeded', async t => {
  await python('a = rw("program"); os.fchmod(a, 0o6777); os.setuid(1234); copy(large, a, 100)')
  t.equal((await fs.stat(mount.path('program'))).mode & 0o7777, 0o777)
  const syncs = async (): Promise<number> => (await mount.figures()).operations.fsync?.count ?? 0
  const before = await syncs()
  await python('copy(large, rw("synced", os.O_SYNC), 100)')
  t.equal(await syncs(), before + 1)
  t.ok(await holds('synced', large.subarray(0, 100)))
})

t.test('a copy beyond the quota is refused and leaves the file usable', async t => {
  await client.mkdir('/top/tight')
  await client.setQuota('/top/tight', { bytes: MIB })
  await t.rejects(python('copy(large, rw("tight/a"), 12 * M)'), /quota exceeded/)
  await fs.appendFile(mount.path('tight/a'), 'fits')
  t.ok(await holds('tight/a', Buffer.from('fits')))
})

t.test('a signal ends a copy with the count of what was done', async t => {
  await client.writeFile('/top/signalled', large.subarray(0, MIB), { blockSize: MIB })
  const copied = await python(
    'import signal; a = rw("signalled")',
    'signal.signal(signal.SIGALRM, lambda *_: None); signal.setitimer(signal.ITIMER_REAL, 0.001, 0.001)',
    'n = os.copy_file_range(large, a, 12 * M); signal.setitimer(signal.ITIMER_REAL, 0)',
    'assert n == os.fstat(a).st_size',
  )
  const { size } = await fs.stat(mount.path('signalled'))
  t.ok(copied > 0 && (await holds('signalled', large.subarray(0, size))), `${size} bytes`)
})

t.test('large reads of blocks on this machine pass by the socket', async t => {
  const content = large.subarray(0, 4 * MIB)
  await client.writeFile('/top/near', content)
  const before = (await mount.figures()).shortCircuit.bytes
  t.ok((await fs.readFile(mount.path('near'))).equals(content))
  t.ok((await mount.figures()).shortCircuit.bytes > before)
})

t.test('strided reads are fetched ahead, and never older than a change here or elsewhere', async t => {
  const content = Buffer.from(large.subarray(0, 4 * MIB))
  await client.writeFile('/top/strided', content)
  await using file = await fs.open(mount.path('strided'), fs.constants.O_RDONLY | fs.constants.O_DIRECT)
  const STRIDE = 20_000
  for (let index = 0; index * STRIDE < content.length; index++) {
    const at = index * STRIDE
    if (index === 50 || index === 100) {
      content.write('changed', at)
      if (index === 50) await python(`os.pwrite(rw("strided"), b"changed", ${at})`)
      else {
        const writer = await client.openFile('/top/strided', { write: true })
        await writer.write(Buffer.from('changed'), at)
        await writer.close()
      }
    }
    const { buffer, bytesRead } = await file.read(Buffer.alloc(16_000), 0, 16_000, at)
    if (!buffer.subarray(0, bytesRead).equals(content.subarray(at, at + 16_000))) t.fail(`read ${index}`)
  }
  const { used } = (await mount.figures()).stridedReads
  t.ok(used > 100, `${used} of 210 were fetched ahead`)
})

t.test('the mount copies by itself when the chain of the new block is broken', async t => {
  await client.writeFile('/top/rescued', Buffer.alloc(0), { replication: 2 })
  await cluster.stopDatanode(1)
  await python('copy(large, rw("rescued"), 5 * M)')
  t.ok(await holds('rescued', large.subarray(0, 5 * MIB)))
  t.same((await client.call(fsck, { repair: false })).problems, [])
})
