/** Checkpoints of a real database file, on a clock that the test moves. */
import fs, { copyFileSync, readlinkSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { makeLogger } from '@hopbine/common/base/log.ts'
import { mkdir } from '@hopbine/common/protocol/metadata.ts'
import Database from 'better-sqlite3'
import t, { type Test } from 'tap'
import { SegmentedLog } from '../log/segmented-log.ts'
import type { WriteOperation } from '../operations/operation.ts'
import { WRITE_OPERATIONS } from '../operations/registry.ts'
import { openDatabase } from '../store/database.ts'
import { Tx } from '../store/tx.ts'
import { MemoryLogDisk } from '../testing/memory-log-disk.ts'
import { TestClock } from '../testing/test-clock.ts'
import { FIRST_STATE } from '../testing/test-replica.ts'
import { until } from '../testing/until.ts'
import { Checkpointer } from './checkpointer.ts'
import { Replica } from './replica.ts'

async function openShard(t: Test, onFatal = (error: Error): unknown => t.error(error)) {
  const path = join(t.testdir(), 'store.db')
  const time = new TestClock()
  const db = openDatabase(path, { cacheKiB: 1024 }, FIRST_STATE)
  const log = new SegmentedLog(new MemoryLogDisk(), 512 * 1024)
  await log.open(0, 0)
  const shared = {
    host: time.host,
    logger: makeLogger('test', 'silent'),
    onFatal,
  }
  const state = new Tx(db, { seconds: 10, bytes: 10_000 })
  const replica = new Replica({ ...shared, state, log, onApplied: () => undefined })
  await replica.beginTerm()
  const checkpointer = new Checkpointer({ ...shared, replica, path })
  return { path, time, db, replica, checkpointer }
}

t.test('a busy shard writes over its WAL, an idle one gives the space back', async t => {
  const { path, time, db, replica, checkpointer } = await openShard(t)
  const sizes = new Set<number>()
  for (let id = 2000; id < 2003; id++) {
    time.advance(30_000)
    const body = { request: { path: `/${id}`, mode: 0o755 }, id }
    await replica.proposeOwn(WRITE_OPERATIONS.get(mkdir.id) as WriteOperation, body)
    time.advance(500)
    await until('the checkpoint is done', () => !checkpointer.isRunning)
    t.equal(checkpointer.durableIndex, replica.machine.appliedIndex)
    sizes.add(checkpointer.walBytes)
  }
  t.equal(sizes.size, 1, 'the file does not grow')
  t.notOk(sizes.has(0))

  copyFileSync(path, `${path}.alone`)
  const alone = new Database(`${path}.alone`)
  t.equal(alone.prepare('SELECT applied_index FROM meta').pluck().get(), checkpointer.durableIndex)
  alone.close()

  time.advance(30_500)
  await until('the WAL is empty', () => checkpointer.walBytes === 0)
  t.ok(await checkpointer.stop())
  db.close()
})

for (const file of ['store.db', 'store.db-wal']) {
  t.test(`a failed fsync of ${file} is fatal, and no log is given up for it`, async t => {
    const fatal = Promise.withResolvers<Error>()
    const { time, db, checkpointer } = await openShard(t, fatal.resolve)
    const failure = Object.assign(new Error('EIO'), { code: 'EIO', syscall: 'fdatasync' })
    const calls = t.capture(fs, 'fdatasync', (fd: number, done: (error: Error | null) => void) =>
      done(readlinkSync(`/proc/self/fd/${fd}`).endsWith(file) ? failure : null),
    )
    syncBuiltinESMExports()
    time.advance(500)
    await setImmediate()
    time.advance(30_000)
    t.equal(await fatal.promise, failure)
    calls.restore()
    syncBuiltinESMExports()
    t.notOk(await checkpointer.stop(), 'a later fsync that succeeds proves nothing')
    t.equal(checkpointer.durableIndex, 0)
    db.close()
  })
}
