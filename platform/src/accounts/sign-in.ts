/** Signing in with a password. Whoever does not know it gets one answer, whatever the reason. */
import { FsError } from '@hopbine/common/base/errors.ts'
import type { Account } from '@hopbine/common/protocol/accounts.ts'
import { recordAudit } from '@hopbine/common/protocol/audit.ts'
import * as rpc from '@hopbine/common/protocol/credentials.ts'
import type { Services } from '../services.ts'
import { speakFor } from './caller.ts'
import { isPassword, takePlace } from './passwords.ts'
import { drawToken, nowSeconds } from './tokens.ts'
import { stepOfCode, totpPurpose } from './totp.ts'

const SESSION_SECONDS = 24 * 3600
const REFUSED =
  `wrong name or password; after ${rpc.SIGN_IN_ATTEMPTS_MAX} wrong attempts ` +
  `an account is locked for ${rpc.LOCKOUT_SECONDS / 60} minutes`

export interface Proof {
  /** Name or address. */
  readonly user: string
  readonly password: string
  /** Of the second factor, where the account has one. */
  readonly code?: string | undefined
}

export interface Session {
  readonly token: string
  readonly expiresSeconds: number
  readonly account: Account
}

/** UNAUTHENTICATED; with `details.needs` = `code` when the password was right and the code was not. */
export function signIn(services: Services, proof: Proof): Promise<Session> {
  return openSession(session => checkProof(services, proof, session))
}

/** Draws a session's token; `admit` stores it, or throws. */
export async function openSession(admit: (session: rpc.StoredToken) => Promise<Account>): Promise<Session> {
  const { token, stored } = drawToken('session', nowSeconds() + SESSION_SECONDS)
  return { token, expiresSeconds: stored.expiresSeconds, account: await admit(stored) }
}

/** Also for asking again before a grave change; it counts towards the lockout all the same. */
export async function checkProof(
  { operator, sealer }: Services,
  { user, password, code = '' }: Proof,
  session?: rpc.StoredToken,
): Promise<Account> {
  // First, so that being turned away by a crowd is not counted as an attempt.
  using _place = takePlace()
  const { found } = await operator.call(rpc.beginSignIn, { user })
  const isRight = await isPassword(password, found?.passwordHash)
  if (found === undefined) throw new FsError('UNAUTHENTICATED', REFUSED)
  const { userId, passwordHash, sealedTotp } = found
  const fs = speakFor(operator, userId)
  const totpStep =
    isRight && sealedTotp !== '' ? stepOfCode(sealer.open(totpPurpose(userId), sealedTotp), code) : 0
  if (isRight && totpStep !== undefined)
    return fs.call(rpc.completeSignIn, { passwordHash, totpStep, session })
  const reason = isRight ? 'wrong or missing code' : 'wrong password'
  await fs.call(recordAudit, { projectId: 0, action: 'signIn', object: user, decision: 'denied', reason })
  if (!isRight) throw new FsError('UNAUTHENTICATED', REFUSED)
  throw new FsError('UNAUTHENTICATED', 'give the code that your authenticator app shows now', {
    needs: 'code',
  })
}
