/** Projects. */
import * as rpc from '@hopbine/common/protocol/projects.ts'
import { Type } from 'typebox'
import { IfMatch, versionsIn, withEntityTag } from '../plugins/entity-tags.ts'
import { policy, requireAdminScopeUnlessOwner, requireScopes } from '../plugins/policy.ts'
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
import { Project } from '../schemas/projects.ts'
import type { App } from '../services.ts'

const LIST = {
  config: policy('listProjects', 'project', ['PROJECT']),
  schema: {
    summary: "Your projects; with `all`, for administrators, everybody's",
    querystring: Type.Object({ all: Type.Optional(Type.Boolean()), ...PAGING }),
    response: { 200: Page(Project) },
  },
}
const CREATE = {
  config: policy('createProject', 'project', ['PROJECT']),
  schema: {
    summary: 'Make a project with its default datasets; administrators may name another `owner`',
    body: Strict({ name: Name, description: Type.Optional(Description), owner: Type.Optional(Name) }),
    response: { 201: Project },
  },
}
const GET = {
  config: policy('getProject', 'project', ['PROJECT']),
  schema: { summary: 'A project, and your role in it', params: InProject, response: { 200: Project } },
}
const UPDATE = {
  config: policy('updateProject', 'project', ['PROJECT']),
  schema: {
    summary: 'Rename or describe a project',
    params: InProject,
    headers: IfMatch,
    body: Strict({
      name: Type.Optional(Name),
      description: Type.Optional(Description),
      isSearchable: Type.Optional(Type.Boolean()),
    }),
    response: { 200: Project },
  },
}
const DELETE = {
  config: policy('deleteProject', 'project', ['PROJECT', 'DATASET_DELETE']),
  schema: {
    summary: 'Delete a project with all its data',
    params: InProject,
    headers: IfMatch,
    response: NO_CONTENT,
  },
}

export function projectRoutes(app: App): void {
  app.get('/projects', LIST, async request => {
    const { all = false } = request.query
    if (all) await requireScopes(request, 'ADMIN')
    return pageBy('id', await request.fs.call(rpc.listProjects, { all, ...boundsOf(request.query) }))
  })
  app.post('/projects', CREATE, async (request, reply) => {
    if (request.body.owner !== undefined) await requireScopes(request, 'ADMIN')
    return withEntityTag(
      reply,
      await request.fs.call(rpc.createProject, { description: '', ...request.body }),
    )
  })
  app.get('/projects/:project', GET, async ({ project }, reply) => withEntityTag(reply, project))
  app.patch('/projects/:project', UPDATE, async ({ fs, project, body, headers }, reply) => {
    const change = { ...body, projectId: project.id, ifVersions: versionsIn(headers) }
    return withEntityTag(reply, await fs.call(rpc.updateProject, change))
  })
  app.delete('/projects/:project', DELETE, async request => {
    await requireAdminScopeUnlessOwner(request)
    const { fs, project, headers } = request
    return fs.call(rpc.deleteProject, { projectId: project.id, ifVersions: versionsIn(headers) })
  })
}
