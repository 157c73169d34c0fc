/** From a token to who shows it. Nothing is cached: what was revoked is refused at the next request. */
import type { FileSystem } from '@hopbine/client/index.ts'
import { FsError } from '@hopbine/common/base/errors.ts'
import type { Account } from '@hopbine/common/protocol/accounts.ts'
import { recordAudit } from '@hopbine/common/protocol/audit.ts'
import {
  type Credential,
  type CredentialKind,
  findCredential,
  type Scope,
} from '@hopbine/common/protocol/credentials.ts'
import { digestOf, isSameSecret, nowSeconds, prefixOf } from './tokens.ts'

export interface Caller {
  readonly account: Account
  readonly credential: Credential
  /** Speaks for the account with no project in use. */
  readonly fs: FileSystem
}

export function speakFor(operator: FileSystem, userId: number, projectId = 0): FileSystem {
  return operator.as({ userId, projectId, managed: false })
}

/** UNAUTHENTICATED unless it is a live token of one of these kinds, of an active account. */
export async function callerOf(
  operator: FileSystem,
  token: string,
  kinds: readonly CredentialKind[],
): Promise<Caller> {
  const prefix = prefixOf(token)
  const found = prefix === undefined ? undefined : (await operator.call(findCredential, { prefix })).found
  if (
    found === undefined ||
    !isSameSecret(digestOf(token), found.digest) ||
    !kinds.includes(found.credential.kind)
  ) {
    throw new FsError('UNAUTHENTICATED', `this ${kinds.join(' or ')} is unknown or has ended: get a new one`)
  }
  const { account, credential } = found
  if (credential.expiresSeconds !== 0 && credential.expiresSeconds <= nowSeconds()) {
    throw new FsError('UNAUTHENTICATED', `this ${credential.kind} has expired: get a new one`)
  }
  if (account.state !== 'active') {
    throw new FsError('UNAUTHENTICATED', `this account is ${account.state}: ask an administrator`)
  }
  return { account, credential, fs: speakFor(operator, account.id) }
}

/** What was tried, as the audit names it. */
export interface Attempt {
  readonly action: string
  readonly object: string
  readonly projectId: number
}

/** Writes the refusal into the audit, then throws ACCESS_DENIED. */
export async function refuse(
  caller: Caller,
  attempt: Attempt,
  reason: string,
  details: Record<string, string> = {},
): Promise<never> {
  await caller.fs.call(recordAudit, { ...attempt, decision: 'denied', reason })
  throw new FsError('ACCESS_DENIED', reason, details)
}

/** A session has every scope. The refusal names the one that is missing as `details.scope`. */
export async function requireScopesOf(
  caller: Caller,
  scopes: readonly Scope[],
  attempt: Attempt,
): Promise<void> {
  const { kind, name, scopes: held } = caller.credential
  const scope = kind === 'session' ? undefined : scopes.find(needed => !held.includes(needed))
  if (scope === undefined) return
  await refuse(caller, attempt, `the API key ${name} lacks the scope ${scope}: use one that has it`, {
    scope,
  })
}
