/** The audit: one chain of records per shard, each written in the transaction of what it tells of. */
import { hash } from 'node:crypto'
import { flag, int, list, nothing, oneOf, optional, record, text, type ValueOf } from '../wire/codec.ts'
import { type Method, method } from './method.ts'
import { paging } from './projects.ts'

export const DECISIONS = ['allowed', 'denied'] as const
const decision = oneOf(DECISIONS)

export const auditRecord = record({
  /** From 1, without gaps. */
  sequence: int,
  seconds: int,
  /** The account; 0 for an operator. */
  userId: int,
  /** `PROJECT__user`, `user` outside projects, or an operator's login. */
  principal: text,
  /** A role in a project, `admin`, `operator`, or empty. */
  role: text,
  /** The project whose audit shows it; 0: none. */
  projectId: int,
  /** Name of the method, or of what a door did. */
  action: text,
  object: text,
  decision,
  /** Why it was denied, or what was set. */
  reason: text,
  /** See `auditHash`. */
  hash: text,
})
export type AuditRecord = ValueOf<typeof auditRecord>

/** SHA-256, in hexadecimal, of a JSON array: the hash of the record before ('' at first), then the fields. */
export function auditHash(previous: string, entry: Omit<AuditRecord, 'hash'>): string {
  const { sequence, seconds, userId, principal, role, projectId, action, object, decision, reason } = entry
  const fields = [sequence, seconds, userId, principal, role, projectId, action, object, decision, reason]
  return hash('sha256', JSON.stringify([previous, ...fields]))
}

/**
 * A page may be short, or empty, and have `more`: go on with `next` as `after`. With `newestFirst` it holds
 * records before `after`, and 0 stands for the end.
 */
const asked = { projectId: int, ...paging, newestFirst: flag }
const page = record({ items: list(auditRecord), more: flag, next: int })

/**
 * A project's records, for its Data Owners and administrators; with `projectId` 0 all, for administrators.
 */
export const readAudit = method(
  460,
  'readAudit',
  'read',
  2,
  record({ ...asked, userId: optional(int), action: optional(text), decision: optional(decision) }),
  page,
)
/**
 * What was done in a project, for all its members: the audit without refusals. Each record is also an event
 * `audit` of the change feed, with the project as `inodeId`.
 */
export const readActivities = method(461, 'readActivities', 'read', 2, record(asked), page)
/** Notes what only a door knows, in the caller's name. Not for connections with a person's certificate. */
export const recordAudit = method(
  462,
  'recordAudit',
  'write',
  2,
  record({ projectId: int, action: text, object: text, decision, reason: text }),
  nothing,
)
/** Where the chain ends, as kept apart from the records. Administrators only. */
export const auditHead = method(463, 'auditHead', 'read', 2, nothing, record({ sequence: int, hash: text }))

export const AUDIT_METHODS: readonly Method<unknown, unknown>[] = [
  readAudit,
  readActivities,
  recordAudit,
  auditHead,
]
