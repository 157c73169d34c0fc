// test-timeout-seconds: 300
/**
 * A file that is replaced by rename all the time, as checkpoints and settings are, is always there to read.
 */

import { randomUUID } from 'node:crypto'
import { mkdir, open, rename, stat, symlink, truncate, writeFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import t from 'tap'
import { ProcessCluster } from '../cluster/processes.ts'
import { requireMounting } from '../testing/require-mounting.ts'
import { Mounted } from './mounted.ts'

requireMounting(t, 'NO FILE WAS REPLACED UNDER A READER')

t.setTimeout(300_000)
const cluster = await ProcessCluster.open({ datanodes: 1, mustOwn: true, keep: false, transport: 'unix' })
const unleased = await Mounted.start(cluster.home.path, '--sync')
const leased = await Mounted.start(cluster.home.path)
t.teardown(async () => {
  await unleased.remove()
  await leased.remove()
  await cluster.close()
})

const READER = `
import collections, os, sys
os.chdir(sys.argv[2])
os.setuid(int(sys.argv[1]))
seen = collections.Counter()
def overwrite():
    with open('f', 'r+') as file: return file.write('other')
reading = lambda name: lambda: len(open(name).read())
looks = lambda: os.stat('f').st_size, reading('f'), reading('link'), overwrite
for round in range(250):
    for number, look in enumerate(looks):
        try: seen[look()] += 1
        except OSError as error: seen[number, error.strerror] += 1
print(dict(seen))
`

async function replace(folder: string, name: string): Promise<void> {
  const draft = join(folder, randomUUID())
  await (name === 'link' ? symlink('f', draft) : writeFile(draft, 'whole'))
  await rename(draft, join(folder, name))
}

process.umask(0)
for (const [where, writing, reading] of [
  ['under a lease', leased, leased],
  ['without leases', unleased, unleased],
  ['on another mount', unleased, leased],
] as const) {
  for (const uid of ['0', '65534']) {
    t.test(`user ${uid} finds one version or another ${where}`, async t => {
      const folder = writing.path(randomUUID())
      await mkdir(folder)
      const names = ['f', 'f', 'link']
      await Promise.all(names.map(name => replace(folder, name)))
      let isOver = false
      const writers = names.map(async name => {
        while (!isOver) await replace(folder, name)
      })
      const seen = await reading.run('python3', '-c', READER, uid, basename(folder)).finally(() => {
        isOver = true
      })
      await Promise.all(writers)
      t.equal(seen.trim(), '{5: 1000}')
    })
  }
}

t.test('truncate(2) beside the last close leaves no write lease behind', async t => {
  const path = unleased.path('cut')
  for (let round = 0; round < 50; round++) {
    const file = await open(path, 'w')
    await file.write('whole')
    await Promise.all([file.close(), truncate(path, 3)])
    t.equal((await stat(leased.path('cut'))).size, 3)
  }
  await t.resolves(writeFile(leased.path('cut'), 'other'))
})
