/** Members of a project, each named by the name or the address of their account. */
import * as rpc from '@hopbine/common/protocol/projects.ts'
import { Type } from 'typebox'
import { policy } from '../plugins/policy.ts'
import {
  boundsOf,
  InProject,
  Name,
  NO_CONTENT,
  PAGING,
  Page,
  pageBy,
  Seconds,
  Strict,
} from '../schemas/basics.ts'
import { Role } from '../schemas/projects.ts'
import type { App } from '../services.ts'

const MEMBERS = '/projects/:project/members'
const params = Type.Object({ project: Name, user: Name })
const Member = Type.Object(
  { userId: Type.Integer(), name: Type.String(), email: Type.String(), role: Role, sinceSeconds: Seconds },
  { title: 'Member' },
)

const LIST = {
  config: policy('listMembers', 'member', ['PROJECT']),
  schema: {
    summary: 'The members and their roles',
    params: InProject,
    querystring: Type.Object(PAGING),
    response: { 200: Page(Member) },
  },
}
const ADD = {
  config: policy('addMember', 'member', ['PROJECT']),
  schema: {
    summary: 'Add a member',
    params: InProject,
    body: Strict({ user: Name, role: Role }),
    response: { 201: Member },
  },
}
const SET_ROLE = {
  config: policy('setMemberRole', 'member', ['PROJECT']),
  schema: {
    summary: "Change a member's role",
    params,
    body: Strict({ role: Role }),
    response: { 200: Member },
  },
}
const REMOVE = {
  config: policy('removeMember', 'member', ['PROJECT']),
  schema: { summary: 'Remove a member, or leave', params, response: NO_CONTENT },
}

export function memberRoutes(app: App): void {
  app.get(MEMBERS, LIST, async ({ fs, project, query }) =>
    pageBy('userId', await fs.call(rpc.listMembers, { projectId: project.id, ...boundsOf(query) })),
  )
  app.post(MEMBERS, ADD, ({ fs, project, body }) =>
    fs.call(rpc.addMember, { ...body, projectId: project.id }),
  )
  app.patch(`${MEMBERS}/:user`, SET_ROLE, ({ fs, project, params, body }) =>
    fs.call(rpc.setMemberRole, { projectId: project.id, user: params.user, role: body.role }),
  )
  app.delete(`${MEMBERS}/:user`, REMOVE, ({ fs, project, params }) =>
    fs.call(rpc.removeMember, { projectId: project.id, user: params.user }),
  )
}
