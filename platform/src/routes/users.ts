/** Accounts. None is ever deleted, since the audit names it: it is deactivated. */
import * as rpc from '@hopbine/common/protocol/accounts.ts'
import { SCOPES } from '@hopbine/common/protocol/credentials.ts'
import { Type } from 'typebox'
import { issueLink } from '../accounts/links.ts'
import { policy } from '../plugins/policy.ts'
import { Account } from '../schemas/accounts.ts'
import {
  boundsOf,
  Description,
  Name,
  OneOf,
  PAGING,
  Page,
  pageBy,
  Seconds,
  Strict,
} from '../schemas/basics.ts'
import type { App } from '../services.ts'

const params = Type.Object({ user: Name })
const SETTINGS = { fullName: Type.Optional(Description), isAdmin: Type.Optional(Type.Boolean()) }

const LIST = {
  config: policy('listAccounts', 'account', ['ADMIN']),
  schema: { summary: 'All accounts', querystring: Type.Object(PAGING), response: { 200: Page(Account) } },
}
const CREATE = {
  config: policy('createAccount', 'account', ['ADMIN']),
  schema: {
    summary: 'Make an account; with a `keeper` a service account, whose keys only that person makes',
    body: Strict({ name: Name, email: Name, ...SETTINGS, keeper: Type.Optional(Name) }),
    response: { 201: Account },
  },
}
const GET = {
  config: policy('getAccount', 'account', ['ADMIN']),
  schema: { summary: 'An account, by name or address', params, response: { 200: Account } },
}
const UPDATE = {
  config: policy('updateAccount', 'account', ['ADMIN']),
  schema: {
    summary: 'Change, block, deactivate or unlock an account',
    params,
    body: Strict({
      email: Type.Optional(Name),
      ...SETTINGS,
      state: Type.Optional(OneOf(rpc.ACCOUNT_STATES)),
      unlock: Type.Optional(Type.Boolean()),
    }),
    response: { 200: Account },
  },
}
const LINK = {
  // A password opens everything, so a key that leads to one must have every scope.
  config: policy('createLink', 'account', SCOPES),
  schema: {
    summary: 'For administrators: a link with which a newcomer sets a password, once, within a day',
    params,
    response: { 201: Type.Object({ link: Type.String(), expiresSeconds: Seconds }) },
  },
}
const PROFILE = {
  config: policy('updateProfile', 'account', ['USER']),
  schema: {
    summary: 'Change your full name',
    body: Strict({ fullName: Description }),
    response: { 200: Account },
  },
}

export function userRoutes(app: App): void {
  app.get('/users', LIST, async ({ fs, query }) =>
    pageBy('id', await fs.call(rpc.listAccounts, boundsOf(query))),
  )
  app.post('/users', CREATE, ({ fs, body }) => fs.call(rpc.createAccount, { isAdmin: false, ...body }))
  app.get('/users/:user', GET, ({ fs, params }) => fs.call(rpc.getAccount, params))
  app.patch('/users/:user', UPDATE, ({ fs, params, body }) =>
    fs.call(rpc.updateAccount, { ...body, ...params }),
  )
  app.post('/users/:user/link', LINK, ({ fs, params }) => issueLink(fs, app.services.publicUrl, params.user))
  app.patch('/profile', PROFILE, ({ fs, caller, body }) =>
    fs.call(rpc.updateAccount, { ...body, user: caller.account.name }),
  )
}
