/** Signing in and out, passwords and the second factor. */
import { FsError } from '@hopbine/common/base/errors.ts'
import * as rpc from '@hopbine/common/protocol/credentials.ts'
import { Type } from 'typebox'
import { useLink } from '../accounts/links.ts'
import { hashPassword, PASSWORD_CHARACTERS_MAX, PASSWORD_CHARACTERS_MIN } from '../accounts/passwords.ts'
import { checkProof, signIn } from '../accounts/sign-in.ts'
import { drawTotp, stepOfCode, totpPurpose } from '../accounts/totp.ts'
import { csrfTokenOf } from '../plugins/authentication.ts'
import { policy } from '../plugins/policy.ts'
import { setSessionCookie } from '../plugins/session-cookie.ts'
import { Account, Credential } from '../schemas/accounts.ts'
import { Items, Maybe, Name, NO_CONTENT, Seconds, Strict } from '../schemas/basics.ts'
import type { App } from '../services.ts'

const NewPassword = Type.String({ minLength: PASSWORD_CHARACTERS_MIN, maxLength: PASSWORD_CHARACTERS_MAX })
const Code = Type.String({ pattern: '^[0-9]{6}$', description: 'From the authenticator app.' })
const PROOF = { password: Type.String({ maxLength: PASSWORD_CHARACTERS_MAX }), code: Type.Optional(Code) }

const SIGN_IN = {
  config: policy('signIn', 'session', 'nothing'),
  schema: {
    summary: 'Sign in for a day; with `cookie` the token is set as a cookie and not shown',
    body: Strict({ user: Name, ...PROOF, cookie: Type.Optional(Type.Boolean()) }),
    response: {
      200: Type.Object({ token: Maybe(Type.String()), expiresSeconds: Seconds, account: Account }),
    },
  },
}
const WHO = {
  config: policy('getSession', 'session', []),
  schema: {
    summary: 'Who you are, and by which credential',
    response: { 200: Type.Object({ account: Account, credential: Credential, csrfToken: Type.String() }) },
  },
}
const SIGN_OUT = {
  config: policy('signOut', 'session', 'session'),
  schema: { summary: 'End this session', response: NO_CONTENT },
}
const SESSIONS = {
  config: policy('listSessions', 'session', ['USER']),
  schema: { summary: 'Your sessions', response: { 200: Items(Credential) } },
}
const END_SESSION = {
  config: policy('revokeSession', 'session', ['USER']),
  schema: { summary: 'End a session of yours', params: Type.Object({ name: Name }), response: NO_CONTENT },
}

export function sessionRoutes(app: App): void {
  app.post('/auth/login', SIGN_IN, async ({ body }, reply) => {
    const session = await signIn(app.services, body)
    if (!body.cookie) return session
    setSessionCookie(reply, session)
    return { ...session, token: undefined }
  })
  app.get('/auth/session', WHO, async ({ caller: { account, credential } }) => ({
    account,
    credential,
    csrfToken: csrfTokenOf(app.services, credential.prefix),
  }))
  app.post('/auth/logout', SIGN_OUT, ({ fs, caller }, reply) => {
    setSessionCookie(reply)
    return fs.call(rpc.revokeCredential, { kind: 'session', name: caller.credential.name })
  })
  app.get('/auth/sessions', SESSIONS, ({ fs }) => fs.call(rpc.listCredentials, { kind: 'session' }))
  app.delete('/auth/sessions/:name', END_SESSION, ({ fs, params }) =>
    fs.call(rpc.revokeCredential, { kind: 'session', name: params.name }),
  )
}

const REDEEM = {
  config: policy('redeemLink', 'password', 'nothing'),
  schema: {
    summary: 'Set a password with what follows `#` in a one-time link; ends all sessions and keys',
    body: Strict({ token: Name, password: NewPassword }),
    response: { 200: Account },
  },
}
const CHANGE = {
  config: policy('setPassword', 'password', 'session'),
  schema: {
    summary: 'Change your password; ends your other sessions',
    body: Strict({ ...PROOF, newPassword: NewPassword }),
    response: NO_CONTENT,
  },
}
const BEGIN_TOTP = {
  config: policy('beginTotp', 'password', 'session'),
  schema: {
    summary: 'Draw a secret for an authenticator app; nothing changes until it is confirmed',
    body: Strict(PROOF),
    response: { 200: Type.Object({ secret: Type.String(), uri: Type.String(), enrolment: Type.String() }) },
  },
}
const CONFIRM_TOTP = {
  config: policy('confirmTotp', 'password', 'session'),
  schema: {
    summary: 'Turn the second factor on with a first code',
    body: Strict({ enrolment: Name, code: Code }),
    response: NO_CONTENT,
  },
}
const DISABLE_TOTP = {
  config: policy('disableTotp', 'password', 'session'),
  schema: { summary: 'Turn the second factor off', body: Strict(PROOF), response: NO_CONTENT },
}

const enrolmentIn = (session: rpc.Credential) => `totp enrolment in ${session.prefix}`

export function passwordRoutes(app: App): void {
  const { services } = app
  const { sealer, operator } = services
  app.post('/auth/redeem', REDEEM, ({ body }) => useLink(operator, body.token, body.password))
  app.post('/auth/password', CHANGE, async ({ fs, caller, body }) => {
    await checkProof(services, { ...body, user: caller.account.name })
    const passwordHash = await hashPassword(body.newPassword)
    return fs.call(rpc.setPassword, { passwordHash, keptSession: caller.credential.prefix })
  })
  app.post('/auth/totp', BEGIN_TOTP, async ({ caller, body }) => {
    const { name } = await checkProof(services, { ...body, user: caller.account.name })
    const totp = drawTotp(name)
    return { ...totp, enrolment: sealer.seal(enrolmentIn(caller.credential), totp.secret) }
  })
  app.post('/auth/totp/confirm', CONFIRM_TOTP, async ({ fs, caller, body }) => {
    const secret = sealer.tryOpen(enrolmentIn(caller.credential), body.enrolment)
    if (secret === undefined) throw new FsError('INVALID_ARGUMENT', 'this session began no such enrolment')
    const totpStep = stepOfCode(secret, body.code)
    if (totpStep === undefined) throw new FsError('INVALID_ARGUMENT', "wrong code: check your device's clock")
    return fs.call(rpc.setTotp, { sealedTotp: sealer.seal(totpPurpose(caller.account.id), secret), totpStep })
  })
  app.post('/auth/totp/disable', DISABLE_TOTP, async ({ fs, caller, body }) => {
    await checkProof(services, { ...body, user: caller.account.name })
    return fs.call(rpc.setTotp, { sealedTotp: '', totpStep: 0 })
  })
}
