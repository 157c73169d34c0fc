/**
 * Runs in a worker thread: the slow disk work on a shard's database, with a connection of its own. It never
 * writes rows.
 */

import { createReadStream, statSync } from 'node:fs'
import { getPriority, setPriority } from 'node:os'
import { crc32c } from '@hopbine/common/wire/crc32c.ts'
import Database from 'better-sqlite3'

/** A tenth of a core where requests want all of it: with less, the WAL would grow for too long. */
const COPY_NICENESS = 10

export type DiskTask =
  /** Copies committed pages from the WAL into the database file without stopping readers or the writer. */
  | { readonly kind: 'checkpoint'; readonly path: string }
  /** Writes a consistent, compact copy of the database. */
  | { readonly kind: 'copy'; readonly path: string; readonly target: string }

export interface StoreCopy {
  /** The last entry that it holds. */
  readonly index: number
  readonly bytes: number
  readonly crc: number
}

export async function runDiskTask(task: DiskTask): Promise<StoreCopy | undefined> {
  const db = new Database(task.path)
  try {
    if (task.kind === 'checkpoint') db.pragma('wal_checkpoint(PASSIVE)')
    else copy(db, task.target)
  } finally {
    db.close()
  }
  return task.kind === 'copy' ? describeCopy(task.target) : undefined
}

/** The caller syncs it as it grows, so little of it may wait in a cache. */
function copy(db: Database.Database, target: string): void {
  // Only Linux gives each thread a niceness of its own.
  if (process.platform === 'linux') setPriority(Math.max(getPriority(), COPY_NICENESS))
  db.pragma('cache_size = -1024')
  db.pragma('synchronous = OFF')
  db.prepare('VACUUM INTO ?').run(target)
  db.pragma('synchronous = NORMAL')
}

/** Only the copy knows its index: the writer went on while the worker was starting. */
async function describeCopy(path: string): Promise<StoreCopy> {
  const db = new Database(path, { readonly: true })
  try {
    const index = db.prepare('SELECT applied_index FROM meta').pluck().get() as number
    return { index, bytes: statSync(path).size, crc: await checksumOf(path) }
  } finally {
    db.close()
  }
}

/** CRC32C of a whole file. */
export async function checksumOf(path: string): Promise<number> {
  let crc = 0
  for await (const piece of createReadStream(path, { highWaterMark: 1024 * 1024 }))
    crc = crc32c(piece as Buffer, crc)
  return crc
}
