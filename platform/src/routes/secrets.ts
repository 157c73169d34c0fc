/** Secrets of the caller. */
import { deleteSecret, listSecrets } from '@hopbine/common/protocol/credentials.ts'
import { getProject } from '@hopbine/common/protocol/projects.ts'
import { Type } from 'typebox'
import { readSecret, SECRET_CHARACTERS_MAX, storeSecret } from '../accounts/secrets.ts'
import { policy } from '../plugins/policy.ts'
import { Items, Name, NO_CONTENT, Seconds, Strict } from '../schemas/basics.ts'
import type { App } from '../services.ts'

const params = Type.Object({ name: Name })
const value = Type.String({ maxLength: SECRET_CHARACTERS_MAX })
const Secret = Type.Object(
  {
    name: Type.String(),
    owner: Type.String(),
    project: Type.String({ description: 'Empty: private.' }),
    createdSeconds: Seconds,
  },
  { title: 'Secret' },
)

const LIST = {
  config: policy('listSecrets', 'secret', ['USER']),
  schema: { summary: 'Your secrets, without their values', response: { 200: Items(Secret) } },
}
const CREATE = {
  config: policy('createSecret', 'secret', ['USER']),
  schema: {
    summary: 'Keep a secret, for yourself or also for those who work in `project`',
    body: Strict({ name: Name, value, project: Type.Optional(Name) }),
    response: { 201: Secret },
  },
}
const GET = {
  config: policy('getSecret', 'secret', ['USER']),
  schema: {
    summary: 'A secret of yours, or one that `owner` has opened to a project of yours',
    params,
    querystring: Type.Object({ owner: Type.Optional(Name) }),
    response: { 200: Type.Object({ ...Secret.properties, value }) },
  },
}
const DELETE = {
  config: policy('deleteSecret', 'secret', ['USER']),
  schema: { summary: 'Delete a secret', params, response: NO_CONTENT },
}

export function secretRoutes(app: App): void {
  const { sealer } = app.services
  app.get('/secrets', LIST, ({ fs }) => fs.call(listSecrets, {}))
  app.post('/secrets', CREATE, async ({ fs, caller, body }) => {
    const projectId = body.project === undefined ? 0 : (await fs.call(getProject, { name: body.project })).id
    return storeSecret(sealer, caller, { ...body, projectId })
  })
  app.get('/secrets/:name', GET, ({ caller, params, query }) =>
    readSecret(sealer, caller, params.name, query.owner),
  )
  app.delete('/secrets/:name', DELETE, ({ fs, params }) => fs.call(deleteSecret, params))
}
