/**
 * Signing in, as far as it is state: attempts, lockout, used codes, sessions. The door checks passwords and
 * codes between `beginSignIn` and `completeSignIn`. People can sign in while the disk is full, to make room.
 */
import { FsError } from '@hopbine/common/base/errors.ts'
import * as rpc from '@hopbine/common/protocol/credentials.ts'
import { Refusal } from '../../namespace/refusal.ts'
import type { AccountRow } from '../../store/tenancy/account-table.ts'
import type { CommandContext, Tx } from '../../store/tx.ts'
import {
  accountById,
  addCredential,
  changeLogin,
  endCredentials,
  loginOf,
  requireHolder,
  UNLOCKED,
} from '../../tenancy/accounts.ts'
import { audit } from '../../tenancy/audit.ts'
import { requireAccount, requireOperator } from '../../tenancy/authority.ts'
import { plainWrite } from '../operation.ts'

const beginSignIn = plainWrite(
  rpc.beginSignIn,
  (tx, context, { user }) => {
    requireOperator(context, 'credentials')
    const denial = { action: 'signIn', decision: 'denied' } as const
    const account = tx.tenancy.accounts.byNameOrEmail.get({ user })
    if (account === undefined) {
      // Not the name: people type their password there.
      audit(tx, context, { ...denial, object: '', reason: 'no such account' })
      return {}
    }
    const reason = obstacleOf(tx, account, context.seconds)
    if (reason !== undefined) {
      audit(tx, inNameOf(context, account), { ...denial, object: account.name, reason })
      return {}
    }
    const login = loginOf(tx, account.id)
    const attempts = (login.attempts + 1) % rpc.SIGN_IN_ATTEMPTS_MAX
    const lockedUntilSeconds = attempts === 0 ? context.seconds + rpc.LOCKOUT_SECONDS : 0
    changeLogin(tx, account.id, { attempts, lockedUntilSeconds })
    return { found: login }
  },
  { frees: true },
)

const completeSignIn = plainWrite(
  rpc.completeSignIn,
  (tx, context, { passwordHash, totpStep, session }) => {
    const { id, name, hasTotp } = requireAccount(tx, context)
    const login = loginOf(tx, id)
    if (login.passwordHash !== passwordHash) throw notSignedIn(name, 'the password has just been changed')
    if (hasTotp && totpStep <= login.totpStep)
      throw notSignedIn(name, 'this code has been used: wait for the next')
    if (session) addCredential(tx, context, { ...session, userId: id, kind: 'session' })
    changeLogin(tx, id, { ...UNLOCKED, totpStep })
    const reason = hasTotp ? 'password and code' : 'password'
    audit(tx, context, { action: session ? 'signIn' : 'confirmPassword', object: name, reason })
    return accountById(tx, id)
  },
  { frees: true },
)

const signInFederated = plainWrite(
  rpc.signInFederated,
  (tx, context, { subject, verifiedEmail, session }) => {
    requireOperator(context, 'credentials')
    const account = tx.tenancy.accounts.bySubject.get(subject) ?? unclaimedAccount(tx, verifiedEmail)
    if (account?.state !== 'active') {
      throw notSignedIn(
        subject,
        'no account is waiting for you: ask an administrator for one with your verified address',
      )
    }
    addCredential(tx, context, { ...session, userId: account.id, kind: 'session' })
    changeLogin(tx, account.id, { subject })
    endCredentials(tx, account.id, ['link'])
    audit(tx, inNameOf(context, account), { action: 'signIn', object: account.name, reason: subject })
    return accountById(tx, account.id)
  },
  { frees: true },
)

const setPassword = plainWrite(rpc.setPassword, (tx, context, { passwordHash, keptSession }) => {
  const { id, name } = requireAccount(tx, context)
  changeLogin(tx, id, { passwordHash })
  endCredentials(tx, id, ['session', 'link'], keptSession)
  audit(tx, context, { action: 'setPassword', object: name })
  return {}
})

const setTotp = plainWrite(rpc.setTotp, (tx, context, { user, sealedTotp, totpStep }) => {
  const { id, name, hasTotp } = requireHolder(tx, context, user)
  if (hasTotp && sealedTotp !== '')
    throw new FsError('ALREADY_EXISTS', 'the account has a second factor: turn it off first')
  changeLogin(tx, id, { sealedTotp, totpStep })
  audit(tx, context, { action: 'setTotp', object: name, reason: sealedTotp === '' ? 'off' : 'on' })
  return {}
})

export const SIGN_IN_OPERATIONS = [beginSignIn, completeSignIn, signInFederated, setPassword, setTotp]

function obstacleOf(tx: Tx, account: AccountRow, seconds: number): string | undefined {
  if (account.state !== 'active') return `the account is ${account.state}`
  if (account.lockedUntilSeconds > seconds) return 'the account is locked'
  return loginOf(tx, account.id).passwordHash === '' ? 'the account has no password' : undefined
}

/** An address opens no account that is in use: providers give addresses to new people. */
function unclaimedAccount(tx: Tx, email: string | undefined): AccountRow | undefined {
  const account = email?.includes('@') ? tx.tenancy.accounts.byNameOrEmail.get({ user: email }) : undefined
  return account?.canSignIn === 0 && account.keeper === '' ? account : undefined
}

function inNameOf(context: CommandContext, { id }: AccountRow): CommandContext {
  return { ...context, person: { userId: id, projectId: 0, managed: false } }
}

function notSignedIn(object: string, reason: string): Refusal {
  return new Refusal({ projectId: 0, object, reason }, new FsError('UNAUTHENTICATED', reason))
}
