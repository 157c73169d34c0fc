import { hash } from 'node:crypto'
import { FsError } from '../base/errors.ts'
import { GROUPS_MAX, IDENTITY_BYTES_MAX } from '../base/limits.ts'
import { type Person, ping } from '../protocol/session.ts'

/** Who asks. Made by the server from the connection and from nothing that a client merely states. */
export interface Principal {
  readonly user: string
  /** Primary group first; never empty. */
  readonly groups: readonly string[]
  /** Passes every permission check of files and may administer the cluster. */
  readonly superuser: boolean
  /** Numbers of the methods that it may call; absent: all. Then it speaks for nobody else either. */
  readonly calls?: ReadonlySet<number>
  /** Rights follow from this alone where it is present; user and groups then only serve logs. */
  readonly person?: Person | undefined
}

/** Names are the namenode's to look up, since projects are renamed. */
export function principalOfPerson(person: Person): Principal {
  const user = `account-${person.userId}@${person.projectId}`
  return { user, groups: [user], superuser: false, person }
}

/** The project in use, from the `user` of a person's principal; 0 for anybody else. */
export function projectOfUser(user: string): number {
  return Number(/^account-\d+@(\d+)$/.exec(user)?.[1] ?? 0)
}

/**
 * A person's sessions lie apart from everybody else's: knowing the id of one does not let them take it over.
 */
export function sessionIdOf({ person, user }: Principal, clientId: string): string {
  return person === undefined
    ? clientId
    : hash('sha256', `${user} ${person.managed} ${clientId}`).slice(0, clientId.length)
}

/** Throws NOT_PERMITTED for a method that the principal may not call. */
export function requireCall({ user, calls }: Principal, method: number): void {
  if (calls === undefined || calls.has(method) || method === ping.id) return
  throw new FsError('NOT_PERMITTED', `${user} may not call method ${method}`)
}

/** The principal that `own` may speak for: superusers for anyone, others for nobody but themselves. */
export function actAs(own: Principal, wanted: Pick<Principal, 'user' | 'groups' | 'person'>): Principal {
  for (const name of [wanted.user, ...wanted.groups]) {
    if (name === '' || Buffer.byteLength(name) > IDENTITY_BYTES_MAX) {
      throw new FsError('INVALID_ARGUMENT', `users and groups are names of 1 to ${IDENTITY_BYTES_MAX} bytes`)
    }
  }
  if (wanted.groups.length > GROUPS_MAX) {
    throw new FsError('INVALID_ARGUMENT', `a principal has at most ${GROUPS_MAX} groups`)
  }
  if (!own.superuser && wanted.user !== own.user) {
    throw new FsError('NOT_PERMITTED', `${own.user} may not act as ${wanted.user}`)
  }
  if (!own.superuser) return own
  if (own.calls !== undefined) throw new FsError('NOT_PERMITTED', `${own.user} may act as nobody else`)
  if (wanted.person !== undefined) return principalOfPerson(wanted.person)
  const groups = wanted.groups.length > 0 ? wanted.groups : [wanted.user]
  return { user: wanted.user, groups, superuser: wanted.user === own.user }
}
