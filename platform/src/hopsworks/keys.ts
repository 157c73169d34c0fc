/** API keys of the caller. Unlike in Hopsworks, a key never gains a scope. */
import { type FileSystem, FsError } from '@hopbine/client/index.ts'
import * as rpc from '@hopbine/common/protocol/credentials.ts'
import { Type } from 'typebox'
import { issueKey } from '../accounts/keys.ts'
import { Scopes } from '../schemas/accounts.ts'
import { Name, NO_CONTENT } from '../schemas/basics.ts'
import type { App } from '../services.ts'
import { userOf } from './accounts.ts'
import { chosen, collection, route, timeOf } from './conventions.ts'

const KEYS = '/users/apiKey'
const params = Type.Object({ name: Name })
const order = { name: Name, scope: Scopes }

const LIST = route('listKeys', 'key', ['USER'], {})
const GET = route('getKey', 'key', ['USER'], { params })
const SCOPES = route('listScopes', 'key', [], {})
const SESSION = route('getKeySession', 'key', [], {})
const CREATE = route('createKey', 'key', ['USER'], { querystring: Type.Object(order) })
const CHANGE = route('narrowKey', 'key', ['USER'], { querystring: Type.Object({ ...order, action: Name }) })
const REVOKE = route('revokeKey', 'key', ['USER'], { params, response: NO_CONTENT })
const REVOKE_ALL = route('revokeKeys', 'key', ['USER'], { response: NO_CONTENT })

export function keyRoutes(app: App): void {
  app.get(KEYS, LIST, async ({ fs }) => collection((await keysOf(fs)).map(shown)))
  app.get(`${KEYS}/:name`, GET, async ({ fs, params }) => shown(await keyNamed(fs, params.name)))
  app.get(`${KEYS}/scopes`, SCOPES, async () => rpc.SCOPES)
  app.get(`${KEYS}/session`, SESSION, async ({ caller }) => userOf(caller.account))
  app.post(KEYS, CREATE, async ({ caller, query }, reply) => {
    const key = await issueKey(caller, { name: query.name, scopes: query.scope })
    reply.code(201)
    return { ...shown(key), key: key.token }
  })
  app.put(KEYS, CHANGE, async ({ fs, query: { name, scope, action } }) => {
    const held = (await keyNamed(fs, name)).scopes
    const outcomes = {
      add: [...held, ...scope],
      delete: held.filter(one => !scope.includes(one)),
      update: scope,
    }
    return shown(
      await fs.call(rpc.narrowKey, { name, scopes: [...new Set(chosen(outcomes, 'action', action))] }),
    )
  })
  app.delete(`${KEYS}/:name`, REVOKE, ({ fs, params }) =>
    fs.call(rpc.revokeCredential, { kind: 'key', name: params.name }),
  )
  app.delete(KEYS, REVOKE_ALL, async ({ fs }) => {
    for (const { kind, name } of await keysOf(fs)) await fs.call(rpc.revokeCredential, { kind, name })
  })
}

async function keysOf(fs: FileSystem): Promise<rpc.Credential[]> {
  return (await fs.call(rpc.listCredentials, { kind: 'key' })).items
}

async function keyNamed(fs: FileSystem, name: string): Promise<rpc.Credential> {
  const key = (await keysOf(fs)).find(key => key.name === name)
  if (key === undefined) throw new FsError('NOT_FOUND', `you have no API key named ${name}`)
  return key
}

function shown({ name, prefix, scopes, createdSeconds }: rpc.Credential) {
  return { name, prefix, scope: scopes, created: timeOf(createdSeconds) }
}
