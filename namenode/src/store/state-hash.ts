/**
 * Digests of everything that a shard stores, for comparing replicas: equal after the same commands, wherever
 * each replica put the borders of its transactions. Reads every row, so it costs the size of the shard; it
 * sees what is committed or written, not what still gathers in memory.
 */
import { createHash, type Hash } from 'node:crypto'
import { pack, unpack } from 'msgpackr'
import type { Db } from './database.ts'

/** Not the inner tables of a full-text index: their layout follows the borders of transactions. */
const TABLES = `
  SELECT name FROM pragma_table_list WHERE schema = 'main' AND type IN ('table', 'virtual')
    AND name NOT IN ('change', 'sqlite_schema') ORDER BY name`
const KEY_COLUMNS = 'SELECT name FROM pragma_table_info(?) WHERE pk > 0 ORDER BY pk'

/**
 * Sha256 in hexadecimal digits of each table; two replicas that differ do so in the tables named here. Change
 * events count from log index `changesFrom` on, which both must still keep.
 */
export function tableHashes(db: Db, changesFrom: number): Record<string, string> {
  const hashes: Record<string, string> = {}
  for (const table of db.prepare<[], string>(TABLES).pluck().all()) {
    const key = db.prepare<[string], string>(KEY_COLUMNS).pluck().all(table)
    const sql = `SELECT * FROM ${table} ORDER BY ${key.join(', ') || 'rowid'}`
    const hash = createHash('sha256')
    for (const row of db.prepare<[], unknown[]>(sql).raw().iterate()) hash.update(pack(row))
    hashes[table] = hash.digest('hex')
  }
  const change = createHash('sha256')
  addChanges(db, changesFrom, change)
  hashes.change = change.digest('hex')
  return hashes
}

/** Sha256 in hexadecimal digits over every table. */
export function stateHash(db: Db, changesFrom: number): string {
  const hash = createHash('sha256')
  for (const [table, digest] of Object.entries(tableHashes(db, changesFrom))) {
    hash.update(`${table} ${digest}\n`)
  }
  return hash.digest('hex')
}

/** Each replica keeps the events in rows of its own making, and drops whole rows: events count one by one. */
function addChanges(db: Db, from: number, hash: Hash): void {
  const rows = db
    .prepare<[number], Buffer>('SELECT events FROM change WHERE last_index >= ? ORDER BY first_index')
    .pluck()
  for (const blob of rows.iterate(from)) {
    for (const event of unpack(blob) as [number, ...unknown[]][]) {
      if (event[0] >= from) hash.update(pack(event))
    }
  }
}
