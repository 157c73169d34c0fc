/** API keys of the caller, and of the service accounts that the caller keeps. */
import * as rpc from '@hopbine/common/protocol/credentials.ts'
import { Type } from 'typebox'
import { issueKey } from '../accounts/keys.ts'
import { policy } from '../plugins/policy.ts'
import { Credential, Scopes } from '../schemas/accounts.ts'
import { Items, Name, NO_CONTENT, Strict } from '../schemas/basics.ts'
import type { App } from '../services.ts'

const LIFE_SECONDS_MAX = 10 * 366 * 24 * 3600
const params = Type.Object({ name: Name })
const querystring = Type.Object({ user: Type.Optional(Name) })

const LIST = {
  config: policy('listKeys', 'key', ['USER']),
  schema: {
    summary: 'Your API keys, or those of the service account `user`',
    querystring,
    response: { 200: Items(Credential) },
  },
}
const CREATE = {
  config: policy('createKey', 'key', ['USER']),
  schema: {
    summary: 'Make an API key; its token is shown only this once',
    querystring,
    body: Strict({
      name: Name,
      scopes: Scopes,
      lifeSeconds: Type.Optional(Type.Integer({ minimum: 1, maximum: LIFE_SECONDS_MAX })),
    }),
    response: { 201: Type.Object({ ...Credential.properties, token: Type.String() }) },
  },
}
const NARROW = {
  config: policy('narrowKey', 'key', ['USER']),
  schema: {
    summary: 'Leave a key only these of its scopes',
    params,
    querystring,
    body: Strict({ scopes: Scopes }),
    response: { 200: Credential },
  },
}
const REVOKE = {
  config: policy('revokeKey', 'key', ['USER']),
  schema: { summary: 'End a key', params, querystring, response: NO_CONTENT },
}

export function keyRoutes(app: App): void {
  app.get('/keys', LIST, ({ fs, query }) => fs.call(rpc.listCredentials, { user: query.user, kind: 'key' }))
  app.post('/keys', CREATE, ({ caller, query, body }) => issueKey(caller, { ...body, user: query.user }))
  app.patch('/keys/:name', NARROW, ({ fs, params, query, body }) =>
    fs.call(rpc.narrowKey, { ...body, name: params.name, user: query.user }),
  )
  app.delete('/keys/:name', REVOKE, ({ fs, params, query }) =>
    fs.call(rpc.revokeCredential, { kind: 'key', name: params.name, user: query.user }),
  )
}
