/** A fetched store is put in place whatever moment the process ends at, and the vote stays. */
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { makeLogger } from '@hopbine/common/base/log.ts'
import t, { type Test } from 'tap'
import { realLogDisk } from '../log/log-disk.ts'
import { SegmentedLog } from '../log/segmented-log.ts'
import { makeConfiguration } from '../raft/configuration.ts'
import { decodeConfiguration, frameOf } from '../replica/stored-entries.ts'
import { openDatabase } from '../store/database.ts'
import { FIRST_STATE } from '../testing/test-replica.ts'
import { incomingPaths, installFetched } from './snapshot-install.ts'

const logger = makeLogger('test', 'silent')
const SEGMENT_BYTES = 64 * 1024
const VOTE = { term: 7, vote: 2 }
const SNAPSHOT = { index: 90, term: 6, configuration: makeConfiguration([1, 2, 4], [5]) }

function makeStore(path: string, index: number, term: number): void {
  const db = openDatabase(path, { cacheKiB: 64 }, FIRST_STATE)
  db.prepare('UPDATE meta SET applied_index = ?, applied_term = ?').run(index, term)
  db.close()
}

/** A member that stands at entry 3 and voted in term 7, and the whole state as of entry 90. */
async function behindMember(t: Test, lastIndex = 3): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), 'hopbine-install-'))
  t.teardown(() => rmSync(folder, { recursive: true, force: true }))
  makeStore(join(folder, 'store.db'), 3, 1)
  const log = new SegmentedLog(realLogDisk(join(folder, 'log')), SEGMENT_BYTES)
  await log.open(3, 1)
  log.appendVote(VOTE)
  for (let index = 4; index <= lastIndex; index++) {
    const entry = { index, term: 6, kind: 'noop', data: Buffer.alloc(0), configuration: undefined } as const
    log.append(frameOf([entry]).bytes, 1, 6)
  }
  await new Promise<void>(resolve => log.sync(() => resolve()))
  await log.close()
  const incoming = incomingPaths(folder)
  mkdirSync(incoming.folder)
  makeStore(incoming.store, 90, 6)
  writeFileSync(incoming.offer, JSON.stringify({ snapshot: SNAPSHOT }))
  return folder
}

async function check(t: Test, folder: string): Promise<void> {
  t.notOk(existsSync(incomingPaths(folder).folder))
  const log = new SegmentedLog(realLogDisk(join(folder, 'log')), SEGMENT_BYTES)
  await log.open(90, 6)
  t.match(log.vote, VOTE, 'the vote is the one that was given')
  t.equal(log.lastIndex, 90)
  t.equal(log.lastTerm, 6)
  t.same(
    log.configurations.map(({ bytes }) => decodeConfiguration(bytes)),
    [SNAPSHOT.configuration],
  )
  await log.close()
}

t.test('what is not whole stays, to be resumed', async t => {
  const folder = await behindMember(t)
  await installFetched(folder, logger, SEGMENT_BYTES)
  t.ok(existsSync(incomingPaths(folder).store))
  const log = new SegmentedLog(realLogDisk(join(folder, 'log')), SEGMENT_BYTES)
  await log.open(3, 1)
  t.match(log.vote, VOTE)
  t.equal(log.lastIndex, 3)
  await log.close()
})

t.test('what is whole takes the place of store and log', async t => {
  const folder = await behindMember(t)
  writeFileSync(incomingPaths(folder).complete, '')
  await installFetched(folder, logger, SEGMENT_BYTES)
  await check(t, folder)
  await installFetched(folder, logger, SEGMENT_BYTES)
  await check(t, folder)
})

t.test('a crash between two steps leaves what the next start goes on from', async t => {
  const folder = await behindMember(t)
  const incoming = incomingPaths(folder)
  renameSync(incoming.store, join(folder, 'store.db'))
  for (const step of ['the store is new', 'the log is new', 'the offer is gone']) {
    t.comment(step)
    mkdirSync(incoming.folder, { recursive: true })
    writeFileSync(incoming.complete, '')
    if (step !== 'the offer is gone') writeFileSync(incoming.offer, JSON.stringify({ snapshot: SNAPSHOT }))
    await installFetched(folder, logger, SEGMENT_BYTES)
    await check(t, folder)
  }
})

t.test('entries behind the snapshot stay, since they may have been acknowledged', async t => {
  const folder = await behindMember(t, 95)
  writeFileSync(incomingPaths(folder).complete, '')
  await installFetched(folder, logger, SEGMENT_BYTES)
  const log = new SegmentedLog(realLogDisk(join(folder, 'log')), SEGMENT_BYTES)
  await log.open(90, 6)
  t.equal(log.lastIndex, 95)
  await log.close()
})

t.test('a log that is damaged or gone keeps its store, so that it is mended or refused as ever', async t => {
  for (const harm of [(path: string) => writeFileSync(path, readFileSync(path).fill(7, 0, 8)), rmSync]) {
    const folder = await behindMember(t)
    const store = readFileSync(join(folder, 'store.db'))
    harm(join(folder, 'log', readdirSync(join(folder, 'log')).find(name => name.endsWith('.log')) as string))
    writeFileSync(incomingPaths(folder).complete, '')
    await installFetched(folder, logger, SEGMENT_BYTES)
    t.ok(readFileSync(join(folder, 'store.db')).equals(store))
    t.notOk(existsSync(incomingPaths(folder).folder))
  }
})
