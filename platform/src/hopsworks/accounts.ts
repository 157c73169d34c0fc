/** Signing in, one's own profile, and the administration of accounts. */
import { type FileSystem, FsError } from '@hopbine/client/index.ts'
import * as rpc from '@hopbine/common/protocol/accounts.ts'
import { revokeCredential, SCOPES, setPassword } from '@hopbine/common/protocol/credentials.ts'
import type { RequestOf } from '@hopbine/common/protocol/method.ts'
import { Type } from 'typebox'
import { issueLink } from '../accounts/links.ts'
import { hashPassword, PASSWORD_CHARACTERS_MAX } from '../accounts/passwords.ts'
import { checkProof, signIn } from '../accounts/sign-in.ts'
import { Count, Name, OneOf, Strict } from '../schemas/basics.ts'
import type { App } from '../services.ts'
import { collection, route, timeOf, wholeList } from './conventions.ts'

/** Hopsworks' numbers for the states of an account. */
const STATUS = { active: 2, deactivated: 3, blocked: 4 }

export function userOf({ id, name, email, fullName, isAdmin, state, hasTotp, createdSeconds }: rpc.Account) {
  const [firstname, ...rest] = fullName.split(' ')
  return {
    id,
    uid: id,
    username: name,
    email,
    firstname,
    lastname: rest.join(' '),
    status: STATUS[state],
    twoFactor: hasTotp,
    activated: timeOf(createdSeconds),
    role: [{ groupName: isAdmin ? 'HOPS_ADMIN' : 'HOPS_USER' }],
  }
}

const Password = Type.String({ maxLength: PASSWORD_CHARACTERS_MAX })
const otp = Type.Optional(Type.String({ pattern: '^([0-9]{6})?$' }))

const SIGN_IN = route('signIn', 'session', 'nothing', {
  body: Type.Object({ email: Name, password: Password, otp }),
})
const SIGN_OUT = route('signOut', 'session', 'session', {})
const IS_ADMIN = route('isAdmin', 'session', [], {})
const PROFILE = route('getProfile', 'user', [], {})
const RENAME = route('updateProfile', 'user', ['USER'], {
  body: Type.Object({ firstname: Name, lastname: Name }),
})
const PASSWORD = route('setPassword', 'password', 'session', {
  body: Type.Object({ oldPassword: Password, newPassword: Password, confirmedPassword: Password, otp }),
})

export function accountRoutes(app: App): void {
  // It sets no cookie, so a form on another site cannot sign a browser in.
  app.post('/auth/login', SIGN_IN, async ({ body }, reply) => {
    const session = await signIn(app.services, { user: body.email, password: body.password, code: body.otp })
    reply.header('authorization', `Bearer ${session.token}`)
    return { data: session.account.email }
  })
  for (const [url, action] of [
    ['/auth/session', 'getSession'],
    ['/auth/jwt/session', 'getTokenSession'],
  ] as const) {
    app.get(url, route(action, 'session', [], {}), async ({ caller }) => ({ data: caller.account.email }))
  }
  app.get('/auth/logout', SIGN_OUT, ({ fs, caller }) =>
    fs.call(revokeCredential, { kind: 'session', name: caller.credential.name }),
  )
  app.get('/auth/isAdmin', IS_ADMIN, async ({ caller }) => caller.account.isAdmin)
  app.get('/users/profile', PROFILE, async ({ caller }) => userOf(caller.account))
  app.post('/users/profile', RENAME, async ({ fs, caller, body }) => {
    const fullName = `${body.firstname} ${body.lastname}`
    return userOf(await fs.call(rpc.updateAccount, { user: caller.account.name, fullName }))
  })
  app.post('/users/credentials', PASSWORD, async ({ fs, caller, body }) => {
    if (body.newPassword !== body.confirmedPassword)
      throw new FsError('INVALID_ARGUMENT', 'the two new passwords differ')
    await checkProof(app.services, { user: caller.account.name, password: body.oldPassword, code: body.otp })
    await fs.call(setPassword, {
      passwordHash: await hashPassword(body.newPassword),
      keptSession: caller.credential.prefix,
    })
    return { successMessage: 'The password is changed.' }
  })
}

const USERS = '/admin/users'
const params = Type.Object({ id: Count })
const PlatformRole = OneOf(['HOPS_ADMIN', 'HOPS_USER'])

const LIST = route('listUsers', 'user', ['ADMIN'], {})
const GET = route('getUser', 'user', ['ADMIN'], { params })
/** Its answer holds a link, which leads to a session, and a session has every scope. */
const REGISTER = route('createUser', 'user', SCOPES, {
  querystring: Strict({
    email: Name,
    givenName: Name,
    surname: Name,
    role: Type.Optional(PlatformRole),
    accountType: Type.Optional(OneOf(['M_ACCOUNT_TYPE'])),
    status: Type.Optional(OneOf(['ACTIVATED_ACCOUNT'])),
  }),
})
const SET_ROLE = route('setUserRole', 'user', ['ADMIN'], { params, body: PlatformRole })
const ACCEPT = route('acceptUser', 'user', ['ADMIN'], { params })
const REJECT = route('rejectUser', 'user', ['ADMIN'], { params })

export function adminRoutes(app: App): void {
  app.get(USERS, LIST, async ({ fs }) =>
    collection((await wholeList('id', bounds => fs.call(rpc.listAccounts, bounds))).map(userOf)),
  )
  app.get(`${USERS}/:id`, GET, async ({ fs, params }) => userOf(await accountWithId(fs, params.id)))
  app.post(USERS, REGISTER, async ({ fs, query: { email, givenName, surname, role } }, reply) => {
    const name = email.toLowerCase().replace(/@.*|[^a-z0-9.-]/g, '')
    const account = await fs.call(rpc.createAccount, {
      name,
      email,
      fullName: `${givenName} ${surname}`,
      isAdmin: role === 'HOPS_ADMIN',
    })
    const { link } = await issueLink(fs, app.services.publicUrl, name)
    reply.code(201)
    // Where Hopsworks shows a temporary password to pass on.
    return { ...userOf(account), password: link }
  })
  app.put(`${USERS}/:id/role`, SET_ROLE, ({ fs, params, body }) =>
    update(fs, params.id, { isAdmin: body === 'HOPS_ADMIN' }),
  )
  app.put(`${USERS}/:id/accepted`, ACCEPT, ({ fs, params }) => update(fs, params.id, { state: 'active' }))
  app.put(`${USERS}/:id/rejected`, REJECT, ({ fs, params }) => update(fs, params.id, { state: 'blocked' }))
}

async function update(fs: FileSystem, id: number, change: Omit<RequestOf<typeof rpc.updateAccount>, 'user'>) {
  const { name } = await accountWithId(fs, id)
  return userOf(await fs.call(rpc.updateAccount, { ...change, user: name }))
}

async function accountWithId(fs: FileSystem, id: number): Promise<rpc.Account> {
  const [account] = (await fs.call(rpc.listAccounts, { after: Math.max(id - 1, 0), max: 1 })).items
  if (account?.id === id) return account
  throw new FsError('NOT_FOUND', `no account has the id ${id}`, { missing: 'user' })
}
