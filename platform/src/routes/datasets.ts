/** Datasets of a project, and those that are shared with it. */
import * as rpc from '@hopbine/common/protocol/datasets.ts'
import { Type } from 'typebox'
import { IfMatch, versionsIn, withEntityTag } from '../plugins/entity-tags.ts'
import { policy, requireScopes } from '../plugins/policy.ts'
import {
  boundsOf,
  Description,
  InProject,
  Name,
  NO_CONTENT,
  PAGING,
  Page,
  pageBy,
  Strict,
} from '../schemas/basics.ts'
import { Dataset, datasetOf, InDataset, Permission } from '../schemas/projects.ts'
import type { App } from '../services.ts'

const DATASETS = '/projects/:project/datasets'
export const DATASET = `${DATASETS}/:dataset`
const SETTINGS = {
  description: Type.Optional(Description),
  permission: Type.Optional(Permission),
  isSearchable: Type.Optional(Type.Boolean()),
  isSandboxed: Type.Optional(Type.Boolean()),
}

const LIST = {
  config: policy('listDatasets', 'dataset', ['DATASET_VIEW']),
  schema: {
    summary: "The project's datasets, and those offered to it or shared with it",
    params: InProject,
    querystring: Type.Object(PAGING),
    response: { 200: Page(Dataset) },
  },
}
const CREATE = {
  config: policy('createDataset', 'dataset', ['DATASET_CREATE']),
  schema: {
    summary: 'Make a dataset',
    params: InProject,
    body: Strict({ name: Name, ...SETTINGS }),
    response: { 201: Dataset },
  },
}
const GET = {
  config: policy('getDataset', 'dataset', ['DATASET_VIEW']),
  schema: { summary: 'A dataset with its size', params: InDataset, response: { 200: Dataset } },
}
const UPDATE = {
  config: policy('updateDataset', 'dataset', ['DATASET_CREATE']),
  schema: {
    summary: 'Rename or describe a dataset; with PROJECT also change who may use it',
    params: InDataset,
    headers: IfMatch,
    body: Strict({ name: Type.Optional(Name), ...SETTINGS, isPublic: Type.Optional(Type.Boolean()) }),
    response: { 200: Dataset },
  },
}
const DELETE = {
  config: policy('deleteDataset', 'dataset', ['DATASET_DELETE']),
  schema: {
    summary: 'Delete a dataset with its files and shares',
    params: InDataset,
    headers: IfMatch,
    response: NO_CONTENT,
  },
}

export function datasetRoutes(app: App): void {
  app.get(DATASETS, LIST, async ({ fs, project, query }) =>
    pageBy('id', await fs.call(rpc.listDatasets, { projectId: project.id, ...boundsOf(query) })),
  )
  app.post(DATASETS, CREATE, async ({ fs, project, body }, reply) =>
    withEntityTag(reply, await fs.call(rpc.createDataset, { ...body, projectId: project.id })),
  )
  app.get(DATASET, GET, async (request, reply) =>
    withEntityTag(reply, await request.fs.call(rpc.getDataset, datasetOf(request))),
  )
  app.patch(DATASET, UPDATE, async (request, reply) => {
    const { fs, body, headers } = request
    // A key for uploads must not be a key for publishing.
    if ((body.isPublic ?? body.isSandboxed ?? body.permission) !== undefined)
      await requireScopes(request, 'PROJECT')
    const change = { ...body, ...datasetOf(request), ifVersions: versionsIn(headers) }
    return withEntityTag(reply, await fs.call(rpc.updateDataset, change))
  })
  app.delete(DATASET, DELETE, request =>
    request.fs.call(rpc.deleteDataset, { ...datasetOf(request), ifVersions: versionsIn(request.headers) }),
  )
}
