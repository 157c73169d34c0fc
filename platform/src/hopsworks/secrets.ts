/** Secrets of the caller. */
import { deleteSecret, listSecrets, type Secret } from '@hopbine/common/protocol/credentials.ts'
import { Type } from 'typebox'
import { readSecret, SECRET_CHARACTERS_MAX, storeSecret } from '../accounts/secrets.ts'
import { Count, Name, OneOf } from '../schemas/basics.ts'
import type { App } from '../services.ts'
import { collection, needed, route, timeOf } from './conventions.ts'

const SECRETS = '/users/secrets'
const params = Type.Object({ name: Name })

const LIST = route('listSecrets', 'secret', ['USER'], {})
const GET = route('getSecret', 'secret', ['USER'], { params })
const SHARED = route('getSharedSecret', 'secret', ['USER'], {
  querystring: Type.Object({ name: Name, owner: Name }),
})
const CREATE = route('createSecret', 'secret', ['USER'], {
  body: Type.Object({
    name: Name,
    secret: Type.String({ maxLength: SECRET_CHARACTERS_MAX }),
    visibility: OneOf(['PRIVATE', 'PROJECT']),
    scope: Type.Optional(Count),
  }),
})
const DELETE = route('deleteSecret', 'secret', ['USER'], { params })
const DELETE_ALL = route('deleteSecrets', 'secret', ['USER'], {})

export function secretRoutes(app: App): void {
  const { sealer } = app.services
  app.get(SECRETS, LIST, async ({ fs }) => collection((await fs.call(listSecrets, {})).items.map(shown)))
  app.get(`${SECRETS}/:name`, GET, async ({ caller, params }) =>
    collection([shown(await readSecret(sealer, caller, params.name))]),
  )
  app.get(`${SECRETS}/shared`, SHARED, async ({ caller, query }) =>
    collection([shown(await readSecret(sealer, caller, query.name, query.owner))]),
  )
  app.post(SECRETS, CREATE, async ({ caller, body }) => {
    const projectId = body.visibility === 'PROJECT' ? needed(body, 'scope') : 0
    await storeSecret(sealer, caller, { name: body.name, value: body.secret, projectId })
    return { successMessage: 'The secret is stored.' }
  })
  app.delete(`${SECRETS}/:name`, DELETE, async ({ fs, params }) => {
    await fs.call(deleteSecret, params)
    return { successMessage: 'The secret is deleted.' }
  })
  app.delete(SECRETS, DELETE_ALL, async ({ fs }) => {
    for (const { name } of (await fs.call(listSecrets, {})).items) await fs.call(deleteSecret, { name })
    return { successMessage: 'All your secrets are deleted.' }
  })
}

function shown({ name, owner, projectId, createdSeconds, value }: Secret & { value?: string }) {
  const reach = projectId === 0 ? { visibility: 'PRIVATE' } : { visibility: 'PROJECT', scope: projectId }
  return { name, owner, secret: value, addedOn: timeOf(createdSeconds), ...reach }
}
