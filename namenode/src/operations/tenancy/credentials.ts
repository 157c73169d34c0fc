/** API keys, sessions and one-time links. */

import { FsError } from '@hopbine/common/base/errors.ts'
import * as rpc from '@hopbine/common/protocol/credentials.ts'
import type { CredentialRow } from '../../store/tenancy/credential-tables.ts'
import type { Tx } from '../../store/tx.ts'
import {
  accountById,
  addCredential,
  changeLogin,
  endCredentials,
  requireHolder,
  UNLOCKED,
} from '../../tenancy/accounts.ts'
import { audit } from '../../tenancy/audit.ts'
import {
  findAccount,
  missing,
  requireAccount,
  requireAdmin,
  requireOperator,
} from '../../tenancy/authority.ts'
import { revokeAll } from '../../tenancy/certificates.ts'
import { checkPlatformName } from '../../tenancy/names.ts'
import { plainRead, plainWrite } from '../operation.ts'

const findCredential = plainRead(rpc.findCredential, (tx, who, { prefix }) => {
  requireOperator(who, 'credentials')
  const row = tx.tenancy.credentials.byPrefix.get(prefix)
  return {
    found: row && { account: accountById(tx, row.userId), credential: viewOf(row), digest: row.digest },
  }
})

// Served on a full disk too: nobody could make room otherwise.
const noteCredentialUse = plainWrite(
  rpc.noteCredentialUse,
  (tx, context, { prefix }) => {
    requireOperator(context, 'credentials')
    tx.tenancy.credentials.setUsed.run(context.seconds, prefix)
    return {}
  },
  { frees: true },
)

const createKey = plainWrite(rpc.createKey, (tx, context, { user, name, scopes, token }) => {
  const holder = requireHolder(tx, context, user)
  checkPlatformName('key or secret', name)
  const row = addCredential(tx, context, {
    ...token,
    userId: holder.id,
    kind: 'key',
    name,
    scopeBits: bitsOf(scopes),
  })
  audit(tx, context, {
    action: 'createKey',
    object: `key ${name} of ${holder.name}`,
    reason: scopes.join(' '),
  })
  return viewOf(row)
})

const narrowKey = plainWrite(rpc.narrowKey, (tx, context, { user, name, scopes }) => {
  const holder = requireHolder(tx, context, user)
  const row = requireCredential(tx, holder.id, 'key', name)
  const scopeBits = bitsOf(scopes)
  if ((scopeBits & ~row.scopeBits) !== 0)
    throw new FsError('NOT_PERMITTED', 'a key never gains a scope: make a new key')
  tx.tenancy.credentials.setScopes.run(scopeBits, row.prefix)
  audit(tx, context, {
    action: 'narrowKey',
    object: `key ${name} of ${holder.name}`,
    reason: scopes.join(' '),
  })
  return viewOf({ ...row, scopeBits })
})

const listCredentials = plainRead(rpc.listCredentials, (tx, who, { user, kind }) => ({
  items: tx.tenancy.credentials.oldestFirst.all(requireHolder(tx, who, user).id, kind).map(viewOf),
}))

const revokeCredential = plainWrite(
  rpc.revokeCredential,
  (tx, context, { user, kind, name }) => {
    const holder = requireHolder(tx, context, user)
    tx.tenancy.credentials.delete.run(requireCredential(tx, holder.id, kind, name).prefix)
    audit(tx, context, { action: 'revokeCredential', object: `${kind} ${name} of ${holder.name}` })
    return {}
  },
  { frees: true },
)

const createLink = plainWrite(rpc.createLink, (tx, context, { user, token }) => {
  requireAdmin(tx, context, user)
  const { id: userId, name, keeper, state, canSignIn } = findAccount(tx, user)
  if (keeper !== '')
    throw new FsError('NOT_PERMITTED', `${name} is a service account: ${keeper} makes its keys`)
  if (state !== 'active') throw new FsError('NOT_PERMITTED', `${name} is ${state}: make it active first`)
  // An administrator who could set the password of an account in use could read its data.
  if (canSignIn) requireOperator(context, `a new password for ${name} (hopbine admin link)`)
  addCredential(tx, context, { ...token, userId, kind: 'link' })
  endCredentials(tx, userId, ['link'], token.prefix)
  audit(tx, context, { action: 'createLink', object: name })
  return {}
})

const redeemLink = plainWrite(rpc.redeemLink, (tx, context, { prefix, passwordHash }) => {
  const { id, name } = requireAccount(tx, context)
  if (tx.tenancy.credentials.byName.get(id, 'link', prefix) === undefined) {
    throw new FsError('UNAUTHENTICATED', 'this link has been used: ask an administrator for a new one')
  }
  endCredentials(tx, id, rpc.CREDENTIAL_KINDS)
  revokeAll(
    tx,
    context,
    tx.tenancy.certificates.unexpiredOfUser.all(id, context.seconds),
    'the password was reset',
  )
  changeLogin(tx, id, { ...UNLOCKED, passwordHash })
  audit(tx, context, { action: 'redeemLink', object: name })
  return {}
})

export const CREDENTIAL_OPERATIONS = [
  findCredential,
  noteCredentialUse,
  createKey,
  narrowKey,
  listCredentials,
  revokeCredential,
  createLink,
  redeemLink,
]

function requireCredential(tx: Tx, userId: number, kind: rpc.CredentialKind, name: string): CredentialRow {
  const row = tx.tenancy.credentials.byName.get(userId, kind, name)
  if (row === undefined) throw missing(kind, `there is no ${kind} ${name}`)
  return row
}

function bitsOf(scopes: readonly rpc.Scope[]): number {
  if (scopes.length === 0) throw new FsError('INVALID_ARGUMENT', 'a key needs at least one scope')
  return scopes.reduce((bits, scope) => bits | (1 << rpc.SCOPES.indexOf(scope)), 0)
}

function viewOf(row: CredentialRow): rpc.Credential {
  return { ...row, scopes: rpc.SCOPES.filter((_scope, bit) => row.scopeBits & (1 << bit)) }
}
