/** Who may manage what. An operator counts as an administrator; neither is a member of anything. */
import { FsError } from '@hopbine/common/base/errors.ts'
import { ROLES, type Role } from '@hopbine/common/protocol/projects.ts'
import type { Principal } from '@hopbine/common/rpc/principal.ts'
import { Refusal } from '../namespace/refusal.ts'
import type { AccountRow } from '../store/tenancy/account-table.ts'
import type { ProjectRow } from '../store/tenancy/project-tables.ts'
import type { Tx } from '../store/tx.ts'

const NEEDS: Readonly<Record<Role, string>> = {
  owner: 'this needs a Data Owner of the project',
  scientist: 'this needs a Data Owner or Data Scientist of the project',
  observer: 'this needs a member of the project',
}

/** The caller's account. UNAUTHENTICATED unless it is an active one. */
export function requireAccount(tx: Tx, { person }: Principal): AccountRow {
  const account = person === undefined ? undefined : tx.tenancy.accounts.byId.get(person.userId)
  if (account?.state === 'active') return account
  throw new FsError('UNAUTHENTICATED', 'this needs an active account: sign in, or ask an administrator')
}

export function isAdmin(tx: Tx, who: Principal): boolean {
  return who.person === undefined ? who.superuser : requireAccount(tx, who).isAdmin === 1
}

export function requireAdmin(tx: Tx, who: Principal, object: string, projectId = 0): void {
  if (!isAdmin(tx, who)) throw new Refusal({ projectId, object, reason: 'this needs an administrator' })
}

export function requireOperator(who: Principal, object: string, projectId = 0): void {
  if (!who.superuser)
    throw new Refusal({ projectId, object, reason: 'this needs an operator of the cluster' })
}

/** With one project in use, a person is nothing in any other. */
export function roleIn(tx: Tx, { person }: Principal, projectId: number): Role | undefined {
  if (person === undefined || (person.projectId !== 0 && person.projectId !== projectId)) return undefined
  return tx.tenancy.members.activeRole.get(projectId, person.userId)
}

/** The project, for a member with at least this role, and for those that `also` names. */
export function requireRole(
  tx: Tx,
  who: Principal,
  projectId: number,
  least: Role,
  also?: 'admin' | 'operator',
): ProjectRow {
  const admin = isAdmin(tx, who)
  const project = tx.tenancy.projects.byId.get(projectId)
  if (project === undefined) throw noProject()
  const role = roleIn(tx, who, projectId)
  if (role !== undefined && ROLES.indexOf(role) <= ROLES.indexOf(least)) return project
  if ((also === 'admin' && admin) || (also === 'operator' && who.superuser)) return project
  const denial = { projectId, object: project.name, reason: NEEDS[least] }
  throw new Refusal(denial, role === undefined && !admin ? noProject() : undefined)
}

export function noProject(): FsError {
  return missing('project', 'there is no such project, or you are no member of it')
}

/** `details.missing` tells a door which kind of thing was not found. */
export function missing(kind: string, message: string): FsError {
  return new FsError('NOT_FOUND', message, { missing: kind })
}

/** By name or address. */
export function findAccount(tx: Tx, user: string): AccountRow {
  const account = tx.tenancy.accounts.byNameOrEmail.get({ user })
  if (account === undefined) throw missing('user', `there is no account ${user}`)
  return account
}
