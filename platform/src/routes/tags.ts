/** Tags of datasets, and the schemas that say what a tag may hold. */
import * as rpc from '@hopbine/common/protocol/datasets.ts'
import { Type } from 'typebox'
import { policy } from '../plugins/policy.ts'
import { Items, Name, NO_CONTENT, Strict } from '../schemas/basics.ts'
import { datasetOf, InDataset } from '../schemas/projects.ts'
import type { App } from '../services.ts'
import { checkTag, defineTagSchema } from '../tags/tag-schemas.ts'
import { DATASET } from './datasets.ts'

const params = Type.Object({ ...InDataset.properties, name: Name })
const TagSchema = Strict({ name: Name, schema: Type.Unknown() })

const SCHEMAS = {
  config: policy('listTagSchemas', 'tag', []),
  schema: { summary: 'The tags that there are', response: { 200: Items(TagSchema) } },
}
const DEFINE = {
  config: policy('createTagSchema', 'tag', ['ADMIN']),
  schema: {
    summary: 'Define a tag by a JSON Schema of draft 7',
    body: TagSchema,
    response: { 201: TagSchema },
  },
}
const UNDEFINE = {
  config: policy('deleteTagSchema', 'tag', ['ADMIN']),
  schema: {
    summary: 'Delete a tag that no dataset has',
    params: Type.Object({ name: Name }),
    response: NO_CONTENT,
  },
}
const LIST = {
  config: policy('listTags', 'tag', ['DATASET_VIEW']),
  schema: {
    summary: "A dataset's tags",
    params: InDataset,
    response: { 200: Items(Type.Object({ name: Type.String(), value: Type.Unknown() })) },
  },
}
const SET = {
  config: policy('setTag', 'tag', ['DATASET_CREATE']),
  schema: { summary: 'Tag a dataset', params, body: Strict({ value: Type.Unknown() }), response: NO_CONTENT },
}
const REMOVE = {
  config: policy('removeTag', 'tag', ['DATASET_DELETE']),
  schema: { summary: 'Take a tag off a dataset', params, response: NO_CONTENT },
}

export function tagRoutes(app: App): void {
  app.get('/tag-schemas', SCHEMAS, async ({ fs }) => {
    const { items } = await fs.call(rpc.listTagSchemas, {})
    return { items: items.map(({ name, schema }) => ({ name, schema: JSON.parse(schema) })) }
  })
  app.post('/tag-schemas', DEFINE, async ({ fs, body }) => {
    await defineTagSchema(fs, body.name, body.schema)
    return body
  })
  app.delete('/tag-schemas/:name', UNDEFINE, ({ fs, params }) => fs.call(rpc.deleteTagSchema, params))
  app.get(`${DATASET}/tags`, LIST, async request => {
    const { items } = await request.fs.call(rpc.listTags, datasetOf(request))
    return { items: items.map(({ name, value }) => ({ name, value: JSON.parse(value) })) }
  })
  app.put(`${DATASET}/tags/:name`, SET, async request => {
    const { fs, params, body } = request
    const value = await checkTag(fs, params.name, body.value)
    return fs.call(rpc.setTag, { ...datasetOf(request), name: params.name, value })
  })
  app.delete(`${DATASET}/tags/:name`, REMOVE, request =>
    request.fs.call(rpc.setTag, { ...datasetOf(request), name: request.params.name }),
  )
}
