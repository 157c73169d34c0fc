/** What the operations on accounts and their credentials have in common. */
import { present } from '@hopbine/common/base/assert.ts'
import { FsError } from '@hopbine/common/base/errors.ts'
import type { Account } from '@hopbine/common/protocol/accounts.ts'
import {
  CREDENTIALS_MAX,
  type CredentialKind,
  SEALED_CHARACTERS_MAX,
  type StoredToken,
} from '@hopbine/common/protocol/credentials.ts'
import type { Principal } from '@hopbine/common/rpc/principal.ts'
import { Refusal } from '../namespace/refusal.ts'
import type { AccountRow, LoginRow } from '../store/tenancy/account-table.ts'
import type { CredentialRow } from '../store/tenancy/credential-tables.ts'
import type { CommandContext, Tx } from '../store/tx.ts'
import { findAccount, requireAccount } from './authority.ts'

export const UNLOCKED = { attempts: 0, lockedUntilSeconds: 0 } as const

export function accountView(row: AccountRow): Account {
  return { ...row, isAdmin: row.isAdmin === 1, canSignIn: row.canSignIn === 1, hasTotp: row.hasTotp === 1 }
}

export function accountById(tx: Tx, userId: number): Account {
  return accountView(present(tx.tenancy.accounts.byId.get(userId), 'the account'))
}

/**
 * The caller's account or a service account that they keep; any for an operator. Not for administrators: a
 * key to somebody's account would be a key to their data.
 */
export function requireHolder(tx: Tx, who: Principal, user: string | undefined): AccountRow {
  if (user === undefined) return requireAccount(tx, who)
  if (who.superuser) return findAccount(tx, user)
  const own = requireAccount(tx, who)
  const named = tx.tenancy.accounts.byNameOrEmail.get({ user })
  if (named !== undefined && (named.id === own.id || named.keeper === own.name)) return named
  throw new Refusal({
    projectId: 0,
    object: user,
    reason: 'this is neither your account nor one that you keep',
  })
}

export function loginOf(tx: Tx, userId: number): LoginRow {
  return present(tx.tenancy.accounts.login.get(userId), 'the account')
}

export function changeLogin(tx: Tx, userId: number, change: Partial<LoginRow>): void {
  tx.tenancy.accounts.setLogin.run({ ...loginOf(tx, userId), ...change })
}

/**
 * It may refuse, so it comes before the command's other writes. Expired keys stay, for their owner to see.
 */
export function addCredential(
  tx: Tx,
  { seconds }: CommandContext,
  fields: StoredToken & { userId: number; kind: CredentialKind; name?: string; scopeBits?: number },
): CredentialRow {
  const { credentials } = tx.tenancy
  const row = { name: fields.prefix, scopeBits: 0, ...fields, createdSeconds: seconds, usedSeconds: 0 }
  const others = credentials.oldestFirst.all(row.userId, row.kind)
  if (credentials.byPrefix.get(row.prefix) || others.some(({ name }) => name === row.name)) {
    throw new FsError('ALREADY_EXISTS', `there is a ${row.kind} ${row.name}: choose another name`)
  }
  const isFull = others.length >= CREDENTIALS_MAX
  if (row.kind !== 'key') {
    const ended = others.filter(({ expiresSeconds }, at) => expiresSeconds <= seconds || (isFull && at === 0))
    for (const { prefix } of ended) credentials.delete.run(prefix)
  } else if (isFull) {
    throw new FsError('NOT_PERMITTED', `an account has at most ${CREDENTIALS_MAX} keys: revoke one`)
  }
  credentials.insert.run(row)
  return row
}

export function endCredentials(
  tx: Tx,
  userId: number,
  kinds: readonly CredentialKind[],
  keptPrefix = '',
): void {
  for (const kind of kinds) tx.tenancy.credentials.deleteAllBut.run(userId, kind, keptPrefix)
}

/** Throws INVALID_ARGUMENT. */
export function checkSealed(sealed: string): void {
  if (sealed.length > SEALED_CHARACTERS_MAX)
    throw new FsError('INVALID_ARGUMENT', 'it is too long to be kept')
}
