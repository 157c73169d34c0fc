/** Tags of datasets and files, and the catalogue of their schemas. Both are shown as JSON in a string. */
import { FsError } from '@hopbine/common/base/errors.ts'
import { XATTRS_MAX } from '@hopbine/common/base/limits.ts'
import { deleteTagSchema, listTagSchemas } from '@hopbine/common/protocol/datasets.ts'
import type { FastifyRequest } from 'fastify'
import { Type } from 'typebox'
import { parsedTag, putTag, removeTag, tagsAt } from '../files/file-tags.ts'
import { inDataset } from '../files/location.ts'
import { Name, NO_CONTENT } from '../schemas/basics.ts'
import type { App } from '../services.ts'
import { checkTag, defineTagSchema } from '../tags/tag-schemas.ts'
import { collection, DATASET, pathOf, route, WithPath } from './conventions.ts'

const TAGS = `${DATASET}/tags`
const params = Type.Object({ ...WithPath.properties, name: Name })
const Tags = Type.Array(Type.Object({ name: Name, value: Type.String() }), { maxItems: XATTRS_MAX })

const LIST = route('listTags', 'file', ['DATASET_VIEW'], { params: WithPath })
const GET = route('getTag', 'file', ['DATASET_VIEW'], { params })
const SET = route('setTag', 'file', ['DATASET_CREATE'], { params, body: Type.Unknown() })
const SET_MANY = route('setTags', 'file', ['DATASET_CREATE'], {
  params: WithPath,
  body: Type.Object({ items: Tags }),
})
const REMOVE = route('removeTag', 'file', ['DATASET_DELETE'], { params, response: NO_CONTENT })
const REMOVE_ALL = route('removeTags', 'file', ['DATASET_DELETE'], { params: WithPath, response: NO_CONTENT })

export function tagRoutes(app: App): void {
  const at = (request: FastifyRequest<{ Params: Type.Static<typeof WithPath> }>) =>
    inDataset(pathOf(request, request.params['*']))
  app.get(`${TAGS}/all/*`, LIST, async request => collection(await tagsAt(request, at(request))))
  app.get(`${TAGS}/schema/:name/*`, GET, async request =>
    collection([oneNamed(await tagsAt(request, at(request)), request.params.name, 'tag')]),
  )
  app.put(`${TAGS}/schema/:name/*`, SET, async (request, reply) => {
    reply.code(201)
    return collection([await putTag(request, at(request), request.params.name, request.body)])
  })
  app.put(`${TAGS}/bulk/*`, SET_MANY, async request => {
    const tags = request.body.items.map(parsedTag)
    for (const { name, value } of tags) await checkTag(request.fs, name, value)
    for (const { name, value } of tags) await putTag(request, at(request), name, value)
    return collection(request.body.items)
  })
  app.delete(`${TAGS}/schema/:name/*`, REMOVE, request =>
    removeTag(request, at(request), request.params.name),
  )
  app.delete(`${TAGS}/all/*`, REMOVE_ALL, async request => {
    for (const { name } of await tagsAt(request, at(request))) await removeTag(request, at(request), name)
  })
}

const Named = Type.Object({ name: Name })
const SCHEMAS = route('listTagSchemas', 'tag-schema', [], {})
const SCHEMA = route('getTagSchema', 'tag-schema', [], { params: Named })
const DEFINE = route('createTagSchema', 'tag-schema', ['ADMIN'], {
  querystring: Named,
  body: Type.Record(Type.String(), Type.Unknown()),
})
const DELETE = route('deleteTagSchema', 'tag-schema', ['ADMIN'], { params: Named, response: NO_CONTENT })

export function tagSchemaRoutes(app: App): void {
  app.get('/tags', SCHEMAS, async request => collection(await schemasOf(request)))
  app.get('/tags/:name', SCHEMA, async request =>
    oneNamed(await schemasOf(request), request.params.name, 'tag-schema'),
  )
  app.post('/tags', DEFINE, async ({ fs, query: { name }, body }, reply) => {
    await defineTagSchema(fs, name, body)
    reply.code(201)
    return { name, value: JSON.stringify(body) }
  })
  app.delete('/tags/:name', DELETE, ({ fs, params }) => fs.call(deleteTagSchema, params))
}

async function schemasOf({ fs }: FastifyRequest) {
  return (await fs.call(listTagSchemas, {})).items.map(({ name, schema }) => ({ name, value: schema }))
}

function oneNamed<T extends { name: string }>(all: readonly T[], name: string, missing: string): T {
  const found = all.find(one => one.name === name)
  if (found !== undefined) return found
  throw new FsError('NOT_FOUND', `there is no ${missing} named ${name}`, { missing })
}
