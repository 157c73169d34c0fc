/**
 * The tables of the group of namenodes, with their copy in memory: who is meant to
 * belong to the group, and where. Who votes at this moment is Raft's configuration, which the leader steers
 * towards these rows.
 */
import type { Db } from '../database.ts'

export const ROSTER_SCHEMA = `
CREATE TABLE IF NOT EXISTS namenode (
  id       INTEGER PRIMARY KEY, -- never used again: rows of removed members stay
  host     TEXT NOT NULL,       -- where it listens
  port     INTEGER NOT NULL,
  part     TEXT NOT NULL CHECK (part IN ('voter', 'observer', 'leaving', 'removed')),
  replaces INTEGER NOT NULL,    -- the member that leaves when this one has caught up; 0: nobody
  join_key TEXT NOT NULL        -- of the folder that took this number; '': only reserved so far
) STRICT;
CREATE TABLE IF NOT EXISTS namenode_certificate (
  id   INTEGER PRIMARY KEY REFERENCES namenode (id),
  name TEXT NOT NULL            -- in the certificate that it joined with; renewals keep it
) STRICT;
CREATE TABLE IF NOT EXISTS cluster_version (
  id      INTEGER PRIMARY KEY CHECK (id = 1),
  version INTEGER NOT NULL      -- newest protocol version whose commands the log may hold; no row: 1
) STRICT;
CREATE TABLE IF NOT EXISTS configuration (
  id        INTEGER PRIMARY KEY CHECK (id = 1),
  log_index INTEGER NOT NULL,   -- the last configuration entry that was applied; no row: the first voters
  bytes     BLOB NOT NULL       -- as the log holds it
) STRICT;
`

/** The key of members that did not enrol: founders, and those of a restored backup. */
export const FOUNDER_KEY = 'founder'

export interface MemberRow {
  readonly id: number
  readonly host: string
  readonly port: number
  readonly part: 'voter' | 'observer' | 'leaving' | 'removed'
  readonly replaces: number
  readonly key: string
}

export class Roster {
  readonly #select
  readonly #upsert
  readonly #setVersion
  readonly #getConfiguration
  readonly #setConfiguration
  readonly #setCertificate
  readonly #holders
  #rows: readonly MemberRow[]
  #version: number

  constructor(db: Db) {
    this.#select = db.prepare<[], MemberRow>(
      'SELECT id, host, port, part, replaces, join_key AS key FROM namenode ORDER BY id',
    )
    this.#upsert = db.prepare('INSERT OR REPLACE INTO namenode VALUES (?, ?, ?, ?, ?, ?)')
    this.#setVersion = db.prepare('INSERT OR REPLACE INTO cluster_version VALUES (1, ?)')
    this.#getConfiguration = db.prepare<[], { index: number; bytes: Buffer }>(
      'SELECT log_index AS "index", bytes FROM configuration',
    )
    this.#setConfiguration = db.prepare('INSERT OR REPLACE INTO configuration VALUES (1, ?, ?)')
    this.#setCertificate = db.prepare('INSERT OR REPLACE INTO namenode_certificate VALUES (?, ?)')
    this.#holders = db.prepare<[string], Pick<MemberRow, 'part'>>(
      'SELECT part FROM namenode_certificate JOIN namenode USING (id) WHERE name = ?',
    )
    this.#rows = this.#select.all()
    this.#version = db.prepare<[], number>('SELECT version FROM cluster_version').pluck().get() ?? 1
  }

  /** In order of id, removed members included. */
  get all(): readonly MemberRow[] {
    return this.#rows
  }

  get present(): MemberRow[] {
    return this.#rows.filter(({ part }) => part !== 'removed')
  }

  get nextId(): number {
    return (this.#rows.at(-1)?.id ?? 0) + 1
  }

  /** The cluster version. */
  get version(): number {
    return this.#version
  }

  /** For a member that lost its log; undefined while the group has its first voters. */
  get configuration(): { index: number; bytes: Buffer } | undefined {
    return this.#getConfiguration.get()
  }

  noteConfiguration(index: number, bytes: Buffer): void {
    this.#setConfiguration.run(index, bytes)
  }

  put({ id, host, port, part, replaces, key }: MemberRow): void {
    this.#upsert.run(id, host, port, part, replaces, key)
    this.#rows = this.#select.all()
  }

  noteCertificate(id: number, name: string): void {
    this.#setCertificate.run(id, name)
  }

  /** Members joined with certificates of this name, and all of them have been removed. */
  isFormerCertificate(name: string): boolean {
    const holders = this.#holders.all(name)
    return holders.length > 0 && holders.every(({ part }) => part === 'removed')
  }

  /** It never goes back. */
  raiseVersion(version: number): void {
    this.#version = Math.max(this.#version, version)
    this.#setVersion.run(this.#version)
  }
}
