/** How the members of a group compare their states and tell how they are. All of it is for superusers. */
import { bytes, flag, int, list, nothing, optional, record, text, u32, type ValueOf } from '../wire/codec.ts'
import { memberRead } from './member-reads.ts'
import { type Method, method } from './method.ts'

/** A place among all rows of a store: in this table, behind this key (msgpack; empty: at its start). */
export const stateCursor = record({ table: text, after: bytes })
export type StateCursor = ValueOf<typeof stateCursor>
export const FIRST_ROW: StateCursor = { table: '', after: Buffer.alloc(0) }

const digest = record({
  /** Of the protocol version and the tables' columns: digests of different formats say nothing. */
  format: u32,
  /** Of the answers to all commands since the check before; absent if the member has started since. */
  answers: optional(u32),
  /** Of the rows in the slice. */
  tables: list(record({ table: text, crc: u32 })),
})
export type StateDigest = ValueOf<typeof digest>

/** What a member found when it applied the check at `index`; waits for that. UNAVAILABLE says why not. */
export const stateDigest = method(351, 'stateDigest', 'session', 2, record({ index: int }), digest)

/** Tells a member that it differed from the majority at the check at `index`. */
export const rebuildState = method(
  352,
  'rebuildState',
  'session',
  2,
  record({ index: int, what: text }),
  nothing,
)

const comparison = record({
  rows: int,
  /** Absent behind the last row. */
  next: optional(stateCursor),
  /** Members whose state is the majority's. */
  equal: list(int),
  /** A sentence for each of the others. */
  findings: list(record({ member: int, sentence: text })),
})
export type Comparison = ValueOf<typeof comparison>

/** Has the leader compare one slice on all members but `without`; those that differ are rebuilt. */
export const compareState = method(
  353,
  'compareState',
  'session',
  2,
  record({ from: stateCursor, without: list(int) }),
  comparison,
)

/** Whether a member's disk has its reserve free. */
export const memberRoom = method(354, 'memberRoom', 'session', 2, nothing, record({ hasRoom: flag }))

/** Election priorities go from 1 to this, which is also the default. */
export const PRIORITY_MAX = 5

/** A member's election priority, and whether it is free of troubles that should keep it from leading. */
export const memberPriority = method(
  355,
  'memberPriority',
  'session',
  3,
  nothing,
  record({ priority: int, isFit: flag }),
)

export const REPLICA_METHODS: readonly Method<unknown, unknown>[] = [
  memberRead,
  stateDigest,
  rebuildState,
  compareState,
  memberRoom,
  memberPriority,
]
