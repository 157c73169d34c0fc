/** Files that stay open on one mount while they are written elsewhere: no program reads old pages. */
import * as fs from 'node:fs'
import * as fsp from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { INTEREST_MS } from '@hopbine/namenode/server/interests.ts'
import t from 'tap'
import { ProcessCluster } from '../cluster/processes.ts'
import { requireMounting } from '../testing/require-mounting.ts'
import { Mounted } from './mounted.ts'

requireMounting(t, 'NO PAGE CACHE WAS TESTED')

const MIB = 1024 * 1024
/** Behind the pages that are read ahead of the beginning, in bytes. */
const FAR = 32 * MIB
/** After so long the namenode has forgotten what it told a mount, and pushes nothing; in milliseconds. */
const FORGOTTEN_MS = 2 * INTEREST_MS + 100

t.setTimeout(300_000)
const cluster = await ProcessCluster.open({ datanodes: 1, mustOwn: true, keep: false, transport: 'unix' })
const [a, b] = await Promise.all([Mounted.start(cluster.home.path), Mounted.start(cluster.home.path)])
t.teardown(async () => {
  await a.remove()
  await b.remove()
  await cluster.close()
})

async function textAt(file: fsp.FileHandle, position: number, length = 16): Promise<string> {
  const { buffer, bytesRead } = await file.read(Buffer.alloc(length), 0, length, position)
  return buffer.toString('latin1', 0, bytesRead)
}

async function untilInFlight(mounted: Mounted, count: number): Promise<void> {
  while ((await mounted.figures()).inFlight < count) await sleep(5)
}

/**
 * A file that is open on b, with a far page cached that has become a hole since. Its first page is locked by
 * a read that waits for the stopped datanode, so whoever drops its pages gets stuck before the far one.
 */
async function stuckFile(name: string, isPushed: boolean) {
  const written = await fsp.open(a.path(name), 'w')
  await written.write('first', 0)
  await written.write('old', FAR)
  await written.close()
  const file = await fsp.open(b.path(name), 'r')
  await textAt(file, FAR)
  process.kill(cluster.pidOf('datanode-1'), 'SIGSTOP')
  const stuck = textAt(file, 0, 5)
  await untilInFlight(b, 1)
  if (!isPushed) await sleep(FORGOTTEN_MS)
  await a.run('fallocate', '--punch-hole', '--offset', String(FAR), '--length', '3', name)
  return { file, stuck, resume: () => process.kill(cluster.pidOf('datanode-1'), 'SIGCONT') }
}

for (const isPushed of [true, false]) {
  t.test(`a second reader does not overtake the drop of old pages, pushed: ${isPushed}`, async t => {
    const { file, stuck, resume } = await stuckFile(`overtaken-${isPushed}`, isPushed)
    const reads = []
    for (let reader = 0; reader < 2; reader++) {
      reads.push(textAt(file, FAR))
      // Time to go wrong.
      await sleep(200)
    }
    resume()
    t.same(await Promise.all([stuck, ...reads]), ['first', '\0\0\0', '\0\0\0'])
    await file.close()
  })
}

t.test('the first read after a long pause sees the new end of a file', async t => {
  const contents = ['longer than it was', 'cut', 'SAME SIZE']
  for (const name of contents) fs.writeFileSync(a.path(name), 'as it was')
  const files = await Promise.all(contents.map(name => fsp.open(b.path(name), 'r')))
  for (const file of files) t.equal(await textAt(file, 0), 'as it was')
  await sleep(FORGOTTEN_MS)
  for (const name of contents) fs.writeFileSync(a.path(name), name)
  for (const round of ['first', 'second']) {
    t.same(await Promise.all(files.map(file => textAt(file, 0, 64))), contents, round)
  }
  for (const file of files) await file.close()
})

t.test('who has synced a small file and keeps it open sees what others write', async t => {
  const file = await fsp.open(b.path('synced'), 'w+')
  await file.write('mine', 0)
  await file.sync()
  t.equal(await textAt(file, 0), 'mine')
  fs.appendFileSync(a.path('synced'), ', yours')
  t.equal((await file.stat()).size, 11)
  t.equal(await textAt(file, 0), 'mine, yours')
  await file.write('M', 0)
  await file.sync()
  t.equal(await textAt(file, 0), 'Mine, yours')
  await file.close()
})

t.test('a daemon that is killed while it drops pages dies, and its readers are told', async t => {
  const { file, stuck, resume } = await stuckFile('killed', true)
  const reads = Promise.allSettled([stuck, textAt(file, FAR)])
  await untilInFlight(b, 2)
  await b.crash()
  resume()
  t.match(await reads, [{ status: 'rejected' }, { status: 'rejected' }])
  await file.close()
  await b.mount()
  t.equal(fs.statSync(b.path('killed')).size, FAR + 3)
})
