/** Accounts and their credentials, as the API shows them. */
import { ACCOUNT_STATES } from '@hopbine/common/protocol/accounts.ts'
import { CREDENTIAL_KINDS, SCOPES } from '@hopbine/common/protocol/credentials.ts'
import { Type } from 'typebox'
import { OneOf, Seconds } from './basics.ts'

export const Account = Type.Object(
  {
    id: Type.Integer(),
    name: Type.String(),
    email: Type.String(),
    fullName: Type.String(),
    isAdmin: Type.Boolean(),
    state: OneOf(ACCOUNT_STATES),
    keeper: Type.String({ description: 'Who makes the keys of a service account; empty for a person.' }),
    canSignIn: Type.Boolean({ description: 'Has a password, or is known to the OpenID provider.' }),
    hasTotp: Type.Boolean(),
    lockedUntilSeconds: Seconds,
    createdSeconds: Seconds,
  },
  { title: 'Account' },
)

export const Scopes = Type.Array(OneOf(SCOPES), { minItems: 1, maxItems: SCOPES.length })

export const Credential = Type.Object(
  {
    kind: OneOf(CREDENTIAL_KINDS),
    name: Type.String(),
    prefix: Type.String({ description: 'How its token begins.' }),
    scopes: Type.Array(OneOf(SCOPES)),
    createdSeconds: Seconds,
    expiresSeconds: Seconds,
    usedSeconds: Seconds,
  },
  { title: 'Credential' },
)
