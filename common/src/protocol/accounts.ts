/** Accounts of people and services. An account gives no right to any data: memberships do. */
import { flag, int, oneOf, record, text, type ValueOf } from '../wire/codec.ts'
import { type Method, method } from './method.ts'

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
})
export type Account = ValueOf<typeof account>

/** For administrators and operators. INVALID_NAME; ALREADY_EXISTS for a name or address that is taken. */
export const createAccount = method(
  500,
  'createAccount',
  'write',
  1,
  record({ name: text, email: text, isAdmin: flag }),
  account,
)

export const ACCOUNT_METHODS: readonly Method<unknown, unknown>[] = [createAccount]
