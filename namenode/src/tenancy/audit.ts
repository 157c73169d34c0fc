/** Appends to the audit chain, in the transaction of the command that is being applied. */

import { present } from '@hopbine/common/base/assert.ts'
import { type AuditRecord, auditHash } from '@hopbine/common/protocol/audit.ts'
import type { Person } from '@hopbine/common/protocol/session.ts'
import { Refusal } from '../namespace/refusal.ts'
import type { CommandContext, Tx } from '../store/tx.ts'
import { roleIn } from './authority.ts'

/** Refusals of one account in one project that a minute's audit holds; the last one says that it is. */
export const DENIALS_PER_MINUTE_MAX = 60
/** Longer texts lose their middle: of a path the dataset and the name stay. */
const TEXT_CHARACTERS_MAX = 4096

export type AuditEntry = Pick<AuditRecord, 'action' | 'object'> &
  Partial<Pick<AuditRecord, 'projectId' | 'decision' | 'reason'>>

/** Call it after the last check, and before a change that takes the caller's role away. */
export function audit(tx: Tx, context: CommandContext, entry: AuditEntry): void {
  const { projectId = 0, decision = 'allowed', reason = '' } = entry
  const { index, seconds, nanos, person } = context
  const userId = person?.userId ?? 0
  const room =
    decision === 'denied' ? roomForDenials(tx, userId, projectId, seconds) : Number.POSITIVE_INFINITY
  if (room <= 0) return
  const table = tx.tenancy.audit
  const head = present(table.head.get(), 'the head of the audit')
  const fields = {
    sequence: head.sequence + 1,
    seconds,
    userId,
    ...actorOf(tx, context, projectId),
    projectId,
    action: cut(entry.action),
    object: cut(entry.object),
    decision,
    reason: room === 1 ? `${cut(reason)} (further refusals in this minute are left out)` : cut(reason),
  }
  const record = { ...fields, hash: auditHash(head.hash, fields) }
  table.insert.run(record)
  table.setHead.run(record)
  // Past the watchers: no cache holds anything of it.
  tx.feed.add(index, seconds, nanos, record.principal, {
    what: 'audit',
    inodeId: projectId,
    parentId: 0,
    name: record.action,
    kind: 0,
  })
}

/** Notes the error of a command if it is a refusal of rights. */
export function auditRefusal(tx: Tx, context: CommandContext, action: string, error: unknown): void {
  if (error instanceof Refusal) audit(tx, context, { ...error.denial, action, decision: 'denied' })
}

export function roomForDenials(tx: Tx, userId: number, projectId: number, seconds: number): number {
  const minute = seconds - (seconds % 60)
  return (
    DENIALS_PER_MINUTE_MAX -
    (tx.tenancy.audit.denialsBetween.get(userId, projectId, minute, minute + 59) ?? 0)
  )
}

/** Owner and group of what a person makes: `PROJECT__user` and `PROJECT`; without a project, `user`. */
export function namesOf(
  tx: Tx,
  { userId, projectId }: Omit<Person, 'managed'>,
): { user: string; groups: string[] } {
  const name = tx.tenancy.accounts.byId.get(userId)?.name ?? `account-${userId}`
  const project = tx.tenancy.projects.byId.get(projectId)?.name
  return { user: project === undefined ? name : `${project}__${name}`, groups: [project ?? name] }
}

/** Settings that a request gives, as the reason of its record. */
export function settingsText(settings: object): string {
  const given = Object.entries(settings).filter(([, value]) => value !== undefined)
  return given.map(([name, value]) => `${name}=${JSON.stringify(value)}`).join(' ')
}

function actorOf(tx: Tx, context: CommandContext, auditedIn: number): { principal: string; role: string } {
  const { person, user, superuser } = context
  if (person === undefined) return { principal: user, role: superuser ? 'operator' : '' }
  const { userId } = person
  const projectId = person.projectId || auditedIn
  const role = roleIn(tx, context, projectId)
  if (role !== undefined) return { principal: namesOf(tx, { userId, projectId }).user, role }
  const principal = namesOf(tx, { userId, projectId: 0 }).user
  return { principal, role: tx.tenancy.accounts.byId.get(userId)?.isAdmin ? 'admin' : '' }
}

function cut(text: string): string {
  const half = TEXT_CHARACTERS_MAX / 2
  const kept = text.length > TEXT_CHARACTERS_MAX ? `${text.slice(0, half)}…${text.slice(-half)}` : text
  // Half a surrogate pair would be stored as something else than what was hashed.
  return kept.toWellFormed()
}
