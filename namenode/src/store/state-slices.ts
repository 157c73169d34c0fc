/**
 * Checksums of a store, slice by slice: each costs a bounded number of rows however large the store is, and
 * one after the other they cover every row of every table. Tables and keys are those that SQLite names.
 */
import { FsError } from '@hopbine/common/base/errors.ts'
import type { StateCursor, StateDigest } from '@hopbine/common/protocol/replicas.ts'
import { PROTOCOL_VERSION } from '@hopbine/common/protocol/version.ts'
import { crc32c } from '@hopbine/common/wire/crc32c.ts'
import { pack, unpack } from 'msgpackr'
import type { Db } from './database.ts'

/** A slice ends with the row that reaches either bound. Part of the format: all members must agree. */
const SLICE_ROWS = 512
const SLICE_BYTES = 1024 * 1024

export interface Slice {
  readonly tables: StateDigest['tables']
  readonly rows: number
  /** Undefined behind the last row of the last table. */
  readonly next: StateCursor | undefined
}

interface Table {
  readonly name: string
  readonly key: readonly string[]
  /** By name: a store that was migrated has them in another order than a new one. */
  readonly columns: readonly string[]
}

export class StateSlices {
  readonly #db: Db
  readonly #tables: readonly Table[]
  /** Equal for stores whose slices can be compared. */
  readonly format: number

  constructor(db: Db) {
    this.#db = db
    this.#tables = tablesOf(db)
    this.format = crc32c(pack([PROTOCOL_VERSION, SLICE_ROWS, SLICE_BYTES, this.#tables]))
  }

  /** Sees what is written, not what still gathers in memory. Throws INVALID_ARGUMENT for a foreign cursor. */
  read(from: StateCursor): Slice {
    const tables: Slice['tables'] = []
    let [rows, bytes] = [0, 0]
    for (const table of this.#tables.filter(({ name }) => name >= from.table)) {
      const digest = { table: table.name, crc: 0 }
      tables.push(digest)
      for (const row of this.#rowsOf(table, table.name === from.table ? keyOf(table, from.after) : [])) {
        const packed = pack(row)
        digest.crc = crc32c(packed, digest.crc)
        rows += 1
        bytes += packed.length
        if (rows < SLICE_ROWS && bytes < SLICE_BYTES) continue
        return { tables, rows, next: { table: table.name, after: pack(row.slice(0, table.key.length)) } }
      }
    }
    return { tables, rows, next: undefined }
  }

  #rowsOf({ name, key, columns }: Table, after: readonly unknown[]): Iterable<unknown[]> {
    const behind = after.length === 0 ? '' : `WHERE (${key}) > (${key.map(() => '?')})`
    const sql = `SELECT ${key}, ${columns} FROM "${name}" ${behind} ORDER BY ${key}`
    return this.#db
      .prepare<unknown[], unknown[]>(sql)
      .raw()
      .iterate(...after)
  }
}

function keyOf({ name, key }: Table, after: Uint8Array): unknown[] {
  if (after.length === 0) return []
  const isValue = (value: unknown): boolean =>
    value === null || typeof value === 'string' || typeof value === 'number' || Buffer.isBuffer(value)
  let cause: unknown
  try {
    const values: unknown = unpack(Buffer.from(after))
    if (Array.isArray(values) && values.length === key.length && values.every(isValue)) return values
  } catch (error) {
    cause = error
  }
  throw new FsError('INVALID_ARGUMENT', `the cursor holds no key of table ${name}`, {}, { cause })
}

/**
 * Left out is what follows the borders of transactions, which each replica draws for itself: the rows of
 * `change`, and the shadow tables of a full-text index, whose content is read through the index.
 */
function tablesOf(db: Db): Table[] {
  const found = db.prepare<[], { name: string; type: string }>(
    `SELECT name, type FROM pragma_table_list WHERE schema = 'main' AND type IN ('table', 'virtual')
       AND name NOT LIKE 'sqlite%' AND name <> 'change' ORDER BY name`,
  )
  const namesOf = (table: string, rest: string): string[] =>
    db
      .prepare<[string], string>(`SELECT '"' || name || '"' FROM pragma_table_info(?) ${rest}`)
      .pluck()
      .all(table)
  return found.all().map(({ name, type }) => {
    const columns = namesOf(name, 'ORDER BY name')
    const key = type === 'virtual' ? ['rowid'] : namesOf(name, 'WHERE pk > 0 ORDER BY pk')
    // A copy of the store may number the rows of a table without a key anew.
    return { name, columns, key: key.length > 0 ? key : columns }
  })
}
