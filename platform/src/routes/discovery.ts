/** Finding projects and datasets, and asking for access to them. */
import * as rpc from '@hopbine/common/protocol/projects.ts'
import { Type } from 'typebox'
import { policy } from '../plugins/policy.ts'
import {
  boundsOf,
  Count,
  Description,
  InProject,
  Name,
  OneOf,
  PAGING,
  Page,
  pageBy,
  Seconds,
  Strict,
} from '../schemas/basics.ts'
import { Role } from '../schemas/projects.ts'
import type { App } from '../services.ts'

const SearchHit = Type.Object(
  {
    id: Type.Integer(),
    project: Type.String(),
    dataset: Type.String({ description: 'Empty where the project itself was found.' }),
    description: Type.String(),
    isPublic: Type.Boolean(),
    hasAccess: Type.Boolean(),
  },
  { title: 'SearchHit' },
)
const AccessRequest = Type.Object(
  {
    id: Type.Integer(),
    user: Type.String(),
    projectId: Type.Integer(),
    project: Type.String(),
    dataset: Type.String({ description: 'Empty, like `forProject`, in a request to join.' }),
    forProject: Type.String(),
    message: Type.String(),
    state: OneOf(rpc.REQUEST_STATES),
    answer: Type.String(),
    seconds: Seconds,
  },
  { title: 'AccessRequest' },
)
const LISTING = { querystring: Type.Object(PAGING), response: { 200: Page(AccessRequest) } }

const SEARCH = {
  config: policy('search', 'request', ['PROJECT', 'DATASET_VIEW']),
  schema: {
    summary: 'Find projects and datasets by words of their names, descriptions and tags',
    querystring: Type.Object({ q: Name, ...PAGING }),
    response: { 200: Page(SearchHit) },
  },
}
const ASK = {
  config: policy('requestAccess', 'request', ['PROJECT']),
  schema: {
    summary: 'Ask to join a project, or that it `share` a dataset with one of yours',
    body: Strict({
      project: Name,
      message: Type.Optional(Description),
      share: Type.Optional(Strict({ dataset: Name, forProject: Name })),
    }),
    response: { 201: AccessRequest },
  },
}
const OWN = {
  config: policy('listOwnRequests', 'request', ['PROJECT']),
  schema: { summary: 'What you have asked for, and the answers', ...LISTING },
}
const RECEIVED = {
  config: policy('listRequests', 'request', ['PROJECT']),
  schema: { summary: 'What a project has been asked for', params: InProject, ...LISTING },
}
const ANSWER = {
  config: policy('answerRequest', 'request', ['PROJECT']),
  schema: {
    summary: 'Grant or decline a request',
    params: Type.Object({ project: Name, id: Count }),
    body: Strict({
      isGranted: Type.Boolean(),
      role: Type.Optional(Role),
      answer: Type.Optional(Description),
    }),
    response: { 200: AccessRequest },
  },
}

export function discoveryRoutes(app: App): void {
  app.get('/search', SEARCH, async ({ fs, query }) =>
    pageBy('id', await fs.call(rpc.search, { words: query.q, ...boundsOf(query) })),
  )
  app.post('/requests', ASK, async ({ fs, body: { project, message = '', share } }) => {
    if (share === undefined) return fs.call(rpc.requestAccess, { project, message })
    const { id: forProjectId } = await fs.call(rpc.getProject, { name: share.forProject })
    return fs.call(rpc.requestAccess, { project, message, share: { dataset: share.dataset, forProjectId } })
  })
  app.get('/requests', OWN, async ({ fs, query }) =>
    pageBy('id', await fs.call(rpc.listRequests, { projectId: 0, ...boundsOf(query) })),
  )
  app.get('/projects/:project/requests', RECEIVED, async ({ fs, project, query }) =>
    pageBy('id', await fs.call(rpc.listRequests, { projectId: project.id, ...boundsOf(query) })),
  )
  app.post('/projects/:project/requests/:id/answer', ANSWER, ({ fs, project, params, body }) =>
    fs.call(rpc.answerRequest, { answer: '', ...body, projectId: project.id, requestId: params.id }),
  )
}
