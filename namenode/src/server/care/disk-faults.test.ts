/** Members whose disks rot, stall and fill, with real files. */

import { execFileSync, spawnSync } from 'node:child_process'
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statfsSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { open } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { backupBegin } from '@hopbine/common/protocol/cluster.ts'
import { mkdir, stat } from '@hopbine/common/protocol/metadata.ts'
import t from 'tap'
import { type LogDisk, type LogFile, realLogDisk } from '../../log/log-disk.ts'
import { until } from '../../testing/until.ts'
import type { NamenodeConfig } from '../namenode.ts'
import {
  makeLeader,
  outcomeOf,
  PATIENT_MS,
  pageOf,
  statusOf,
  untilTroubles,
  WATCHED,
} from '../testing/member-probes.ts'
import { ServedGroup } from '../testing/served-group.ts'
import type { Ending } from '../testing/served-namenode.ts'

const MIB = 1024 * 1024

async function started(t: Ending, config: Partial<NamenodeConfig> = WATCHED) {
  const group = await ServedGroup.start(t, 3, config)
  const client = group.client({ retryMs: PATIENT_MS })
  const make = (path: string) => client.call(mkdir, { path, mode: 0o755 })
  await make('/first')
  await group.untilLevel()
  const find = (path: string) => client.call(stat, { path, followLast: true })
  return {
    group,
    make,
    find,
    inShard: (id: number, name: string) => join(group.dataDir(id), 'shard-0', name),
  }
}

/** Overwrites one byte of the last entry that holds this text. */
async function rot(folder: string, text: string): Promise<void> {
  const path = join(folder, readdirSync(folder).find(name => name.endsWith('.log')) as string)
  await using file = await open(path, 'r+')
  await file.write('?', readFileSync(path).lastIndexOf(text))
}

t.test('a committed entry that rotted is fetched from a peer, and never voted away', async t => {
  const { group, make, find, inShard } = await started(t)
  await group.stopMember(2)
  await group.stopMember(3)
  cpSync(inShard(3, 'store.db'), inShard(3, 'earlier'))
  await group.startMember(3, WATCHED)
  for (const path of ['/before', '/precious', '/after']) await make(path)
  await group.stopMember(1)
  await group.stopMember(3)
  // As after a power cut, the store of member 3 is behind its log. Only member 1 has the entry now.
  renameSync(inShard(3, 'earlier'), inShard(3, 'store.db'))
  await rot(inShard(3, 'log'), '/precious')
  await group.startMember(3, WATCHED)
  await group.stopMember(3)
  // As if it had died between the two renames.
  renameSync(inShard(3, 'log'), inShard(3, 'log.mended'))
  for (const id of [2, 3]) await group.startMember(id, WATCHED)
  await untilTroubles(group, 3, /log was damaged/)
  await t.rejects(
    group.client({ retryMs: 3_000 }).call(mkdir, { path: '/never', mode: 0o755 }),
    'nobody leads',
  )
  t.match(await pageOf(group, 3, '/readyz'), /^503 It knows no leader/)
  t.match(await pageOf(group, 3, '/healthz'), /^200 alive\nIts log was damaged/)
  await group.startMember(1, WATCHED)
  await untilTroubles(group, 3, /^$/)
  await group.stopMember(1)
  await makeLeader(group, 3)
  for (const path of ['/before', '/precious', '/after']) await t.resolves(find(path), path)
  rmSync(inShard(1, 'log'), { recursive: true })
  await t.rejects(group.startMember(1, WATCHED), { message: /vote is lost.*admin cluster replace/ })
})

t.test('a leader that finds rot while it sends its log mends it and goes on', async t => {
  const { group, make, find, inShard } = await started(t)
  await group.stopMember(3)
  for (const path of ['/precious', '/after']) await make(path)
  await group.untilLevel()
  for (const id of [1, 2]) await rot(inShard(id, 'log'), '/precious')
  await group.startMember(3, WATCHED)
  await until('a log is mended', () => [1, 2].some(id => existsSync(inShard(id, 'log.damaged'))))
  await makeLeader(group, 3)
  await t.resolves(find('/precious'))
})

t.test('a leader whose disk stalls steps down and says so', async t => {
  let stall: PromiseWithResolvers<void> | undefined
  const slow = (file: LogFile): LogFile => ({
    ...file,
    sync: done => void Promise.resolve(stall?.promise).then(() => file.sync(done)),
  })
  const logDisk = (folder: string): LogDisk => {
    const disk = realLogDisk(folder)
    return folder.includes('/data-1/')
      ? { ...disk, prepare: (name, bytes) => disk.prepare(name, bytes).then(slow) }
      : disk
  }
  const { group, make } = await started(t, { ...WATCHED, logDisk })
  await makeLeader(group, 1)
  stall = Promise.withResolvers()
  try {
    await make('/during')
    await untilTroubles(group, 1, /does not finish a write/)
    t.not((await statusOf(group, 1)).role, 'leader')
    t.match(await pageOf(group, 1, '/readyz'), /^503 Its disk/)
  } finally {
    stall.resolve()
  }
  await until('it is ready again', async () => (await pageOf(group, 1, '/readyz')) === '200 ready\n')
})

const disks = [1, 2].map(() => mkdtempSync(join(tmpdir(), 'hopbine-disk-')))
const mounted = disks.filter(
  disk => spawnSync('mount', ['-t', 'tmpfs', '-o', 'size=96m', 'tmpfs', disk]).status === 0,
)
const skip = mounted.length < disks.length && 'NOT TESTED: a disk that fills needs the right to mount'
t.teardown(() => {
  for (const disk of mounted) execFileSync('umount', ['--lazy', disk])
  for (const disk of disks) rmSync(disk, { recursive: true })
})

t.test(
  'one full disk stops nothing; a majority of them refuses writes and keeps reads',
  { skip },
  async t => {
    const config = { ...WATCHED, reserveBytes: 24 * MIB }
    const { group, make, find } = await started(t, config)
    for (const [at, disk] of disks.entries()) {
      await group.stopMember(at + 1)
      moveTo(disk, group.dataDir(at + 1))
      await group.startMember(at + 1, config)
    }
    const fill = (id: number, leftBytes: number): Promise<void> => {
      fillUp(group.dataDir(id), leftBytes)
      return untilTroubles(group, id, /nearly full/)
    }
    let made = 0
    const untilWrites = (outcome: string) =>
      until(`writes end in ${outcome}`, async () => (await outcomeOf(make(`/${made++}`))) === outcome)
    await makeLeader(group, 1)
    await fill(1, 1.5 * MIB)
    await until('another one leads', async () => (await group.leader()) !== 1)
    await untilWrites('done')
    await until('member 1 is behind', async () =>
      (await pageOf(group, 1, '/readyz')).startsWith('503 It is behind'),
    )
    await makeLeader(group, 3)
    await fill(2, 16 * MIB)
    await untilWrites('NO_SPACE')
    await t.resolves(find('/first'))
    for (const disk of disks) rmSync(join(disk, 'filler'))
    await untilWrites('done')
    await t.resolves(group.untilLevel())
  },
)

t.test(
  'a snapshot fills the disk neither of the leader nor of the member that needs it',
  { skip },
  async t => {
    const group = await ServedGroup.start(t, 1, WATCHED)
    await group.enrol(2)
    await group.stopMember(1)
    const folders = disks.map(disk => join(disk, 'snapshots'))
    for (const [at, folder] of folders.entries()) moveTo(folder, group.dataDir(at + 1))
    await group.startMember(1, WATCHED)
    await group.clientOf(1, PATIENT_MS).call(mkdir, { path: '/first', mode: 0o755 })
    for (const [at, folder] of folders.entries()) {
      // The newcomer has enough to start with, and no more.
      fillUp(folder, at === 0 ? 16 * MIB : 32 * MIB + 64 * 1024)
      await t.rejects(group.startMember(2, WATCHED), {
        code: 'NO_SPACE',
        message: new RegExp(`member ${at + 1} has no room`),
      })
      rmSync(join(folder, 'filler'))
    }
    await group.startMember(2, WATCHED)
    await group.untilMembers('1 2')
  },
)

t.test('a backup neither fills the disk nor keeps a namenode from starting', { skip }, async t => {
  const group = await ServedGroup.start(t, 1, WATCHED)
  await group.stopMember(1)
  const folder = join(disks[0] as string, 'backing-up')
  moveTo(folder, group.dataDir(1))
  // As a crash during the copy leaves it.
  const backups = join(folder, 'shard-0', 'backups')
  mkdirSync(backups)
  fillUp(backups, MIB)
  await group.startMember(1, WATCHED)
  const client = group.clientOf(await group.leader(), PATIENT_MS)
  fillUp(folder, 16 * MIB)
  await t.rejects(client.call(backupBegin, {}), { code: 'NO_SPACE', message: /no room for a backup/ })
  rmSync(join(folder, 'filler'))
  await t.resolves(client.call(backupBegin, {}))
})

function moveTo(target: string, folder: string): void {
  cpSync(folder, target, { recursive: true })
  rmSync(folder, { recursive: true })
  symlinkSync(target, folder)
}

function fillUp(folder: string, leftBytes: number): void {
  const { bavail, bsize } = statfsSync(folder)
  writeFileSync(join(folder, 'filler'), Buffer.alloc(bavail * bsize - leftBytes))
}
