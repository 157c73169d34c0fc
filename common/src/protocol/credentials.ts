/**
 * How an account proves who it is: passwords, one-time codes, sessions, API keys and one-time links. The door
 * hashes and seals; the namenode keeps what comes of that, and never sees a secret.
 */
import { flag, int, list, nothing, oneOf, optional, record, text, type ValueOf } from '../wire/codec.ts'
import { account } from './accounts.ts'
import { type Method, method } from './method.ts'

/** What an API key may be used for. A scope never gives more than the account has. Only ever appended to. */
export const SCOPES = [
  'PROJECT',
  'DATASET_VIEW',
  'DATASET_CREATE',
  'DATASET_DELETE',
  'USER',
  'ADMIN',
] as const
export type Scope = (typeof SCOPES)[number]
const scopes = list(oneOf(SCOPES))

export const CREDENTIAL_KINDS = ['key', 'session', 'link'] as const
export type CredentialKind = (typeof CREDENTIAL_KINDS)[number]
const kind = oneOf(CREDENTIAL_KINDS)

/** Of one kind and account. One more key is refused; one more session ends the oldest. */
export const CREDENTIALS_MAX = 100
/** After so many attempts without a success, no password is looked at for LOCKOUT_SECONDS. */
export const SIGN_IN_ATTEMPTS_MAX = 5
export const LOCKOUT_SECONDS = 15 * 60

export const credential = record({
  kind,
  /** The part of the token before its dot: no secret. */
  prefix: text,
  /** Sessions and links are named by their prefix. */
  name: text,
  scopes,
  createdSeconds: int,
  /** 0: never. */
  expiresSeconds: int,
  /** To the minute; 0: never. */
  usedSeconds: int,
})
export type Credential = ValueOf<typeof credential>

/** What is kept of a token. `digest` is its SHA-256 in hexadecimal. */
const token = record({ prefix: text, digest: text, expiresSeconds: int })
export type StoredToken = ValueOf<typeof token>

/** Absent: the caller. Else a service account that the caller keeps; an operator names anybody. */
const user = optional(text)

/** For operators. The door compares the digest, and looks at the expiry and the account's state. */
export const findCredential = method(
  510,
  'findCredential',
  'read',
  2,
  record({ prefix: text }),
  record({ found: optional(record({ account, credential, digest: text })) }),
)
/** For operators. */
export const noteCredentialUse = method(
  511,
  'noteCredentialUse',
  'write',
  2,
  record({ prefix: text }),
  nothing,
)
/** ALREADY_EXISTS for a name that another key of the account has. */
export const createKey = method(
  512,
  'createKey',
  'write',
  2,
  record({ user, name: text, scopes, token }),
  credential,
)
/** NOT_PERMITTED for a scope that the key does not have: a key is never widened. */
export const narrowKey = method(
  513,
  'narrowKey',
  'write',
  2,
  record({ user, name: text, scopes }),
  credential,
)
export const listCredentials = method(
  514,
  'listCredentials',
  'read',
  2,
  record({ user, kind }),
  record({ items: list(credential) }),
)
export const revokeCredential = method(
  515,
  'revokeCredential',
  'write',
  2,
  record({ user, kind, name: text }),
  nothing,
)

/**
 * A link with which to set the password; it replaces the one before. For administrators, but once the account
 * can sign in only for operators.
 */
export const createLink = method(516, 'createLink', 'write', 2, record({ user: text, token }), nothing)
/** Sets the caller's password and ends all their credentials, this link too. The second factor stays. */
export const redeemLink = method(
  517,
  'redeemLink',
  'write',
  2,
  record({ prefix: text, passwordHash: text }),
  nothing,
)

/**
 * For operators. Counts an attempt before the password is looked at, so that guesses made side by side count
 * too. Finds nothing for an account that is unknown, locked, not active or without a password.
 */
export const beginSignIn = method(
  520,
  'beginSignIn',
  'write',
  2,
  record({ user: text }),
  record({ found: optional(record({ userId: int, passwordHash: text, sealedTotp: text })) }),
)
/**
 * The caller's attempt was right. UNAUTHENTICATED if the password has changed meanwhile, or a code of this
 * time step (RFC 6238) was used before.
 */
export const completeSignIn = method(
  521,
  'completeSignIn',
  'write',
  2,
  record({ passwordHash: text, totpStep: int, session: optional(token) }),
  account,
)
/**
 * For operators: an OpenID provider vouches for `subject`. The first time it is tied to the account with that
 * verified address, if that has no way to sign in yet. UNAUTHENTICATED otherwise.
 */
export const signInFederated = method(
  522,
  'signInFederated',
  'write',
  2,
  record({ subject: text, verifiedEmail: optional(text), session: token }),
  account,
)
/** The caller's; ends their links, and their sessions but the one named. */
export const setPassword = method(
  523,
  'setPassword',
  'write',
  2,
  record({ passwordHash: text, keptSession: text }),
  nothing,
)
/** The caller's second factor; empty: none. An operator names the `user` who lost theirs. */
export const setTotp = method(
  524,
  'setTotp',
  'write',
  2,
  record({ user, sealedTotp: text, totpStep: int }),
  nothing,
)

/** Of one account. */
export const SECRETS_MAX = 200
/** Of a sealed secret, or a sealed answer. */
export const SEALED_CHARACTERS_MAX = 64 * 1024

export const secret = record({
  name: text,
  owner: text,
  ownerId: int,
  /** The project whose Data Owners and Data Scientists may read it; 0 and empty: private. */
  projectId: int,
  project: text,
  createdSeconds: int,
})
export type Secret = ValueOf<typeof secret>

export const createSecret = method(
  530,
  'createSecret',
  'write',
  2,
  record({ name: text, sealed: text, projectId: int }),
  secret,
)
/** The caller's own, or one that `owner` has opened to a project of the caller. */
export const getSecret = method(
  531,
  'getSecret',
  'read',
  2,
  record({ name: text, owner: optional(text) }),
  record({ secret, sealed: text }),
)
export const listSecrets = method(532, 'listSecrets', 'read', 2, nothing, record({ items: list(secret) }))
export const deleteSecret = method(533, 'deleteSecret', 'write', 2, record({ name: text }), nothing)

/**
 * Takes an `Idempotency-Key` of the caller for a day, or tells of the request that has it. Its `sealedAnswer`
 * is empty until that is settled.
 */
export const claimIdempotencyKey = method(
  540,
  'claimIdempotencyKey',
  'write',
  2,
  record({ key: text, fingerprint: text }),
  record({ earlier: optional(record({ isSame: flag, sealedAnswer: text })) }),
)
/** Without an answer the key is free again. */
export const settleIdempotencyKey = method(
  541,
  'settleIdempotencyKey',
  'write',
  2,
  record({ key: text, sealedAnswer: optional(text) }),
  nothing,
)

export const CREDENTIAL_METHODS: readonly Method<unknown, unknown>[] = [
  findCredential,
  noteCredentialUse,
  createKey,
  narrowKey,
  listCredentials,
  revokeCredential,
  createLink,
  redeemLink,
  beginSignIn,
  completeSignIn,
  signInFederated,
  setPassword,
  setTotp,
  createSecret,
  getSecret,
  listSecrets,
  deleteSecret,
  claimIdempotencyKey,
  settleIdempotencyKey,
]
