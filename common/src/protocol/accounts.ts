/** Accounts of people and services. An account gives no right to any data: memberships do. */
import { flag, int, list, oneOf, optional, record, text, type ValueOf } from '../wire/codec.ts'
import { type Method, method } from './method.ts'
import { paging } from './projects.ts'

/** Only an active account may do anything. */
export const ACCOUNT_STATES = ['active', 'deactivated', 'blocked'] as const

export const account = record({
  id: int,
  name: text,
  email: text,
  /** Manages accounts, projects and quotas; reads no data. */
  isAdmin: flag,
  state: oneOf(ACCOUNT_STATES),
  createdSeconds: int,
  fullName: text,
  /** Of a service account, which has only API keys: the person who makes them. Empty for a person. */
  keeper: text,
  /** Has a password, or is known to an OpenID provider. */
  canSignIn: flag,
  hasTotp: flag,
  /** Until then no password is accepted; sessions and keys go on. */
  lockedUntilSeconds: int,
})
export type Account = ValueOf<typeof account>

/** For administrators and operators. INVALID_NAME; ALREADY_EXISTS for a name or address that is taken. */
export const createAccount = method(
  500,
  'createAccount',
  'write',
  2,
  record({ name: text, email: text, isAdmin: flag, fullName: optional(text), keeper: optional(text) }),
  account,
)

/** By name or address: the caller's own, one that they keep, or any for administrators. */
export const getAccount = method(501, 'getAccount', 'read', 2, record({ user: text }), account)
/** For administrators. */
export const listAccounts = method(
  502,
  'listAccounts',
  'read',
  2,
  record(paging),
  record({ items: list(account), more: flag }),
)
/**
 * What is absent stays. People change their own full name, administrators everything. An account that is
 * blocked loses its sessions, one that is deactivated also its keys. NOT_PERMITTED if no active administrator
 * would be left.
 */
export const updateAccount = method(
  503,
  'updateAccount',
  'write',
  2,
  record({
    user: text,
    email: optional(text),
    fullName: optional(text),
    isAdmin: optional(flag),
    state: optional(oneOf(ACCOUNT_STATES)),
    unlock: optional(flag),
  }),
  account,
)

export const ACCOUNT_METHODS: readonly Method<unknown, unknown>[] = [
  createAccount,
  getAccount,
  listAccounts,
  updateAccount,
]
