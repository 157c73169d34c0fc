/** Projects and their members. */
import { getProjectQuota } from '@hopbine/common/protocol/ledger.ts'
import * as rpc from '@hopbine/common/protocol/projects.ts'
import { Type } from 'typebox'
import { requireAdminScopeUnlessOwner } from '../plugins/policy.ts'
import { FILE_SCOPES } from '../routes/certificates.ts'
import { Description, InProject, Name } from '../schemas/basics.ts'
import type { App } from '../services.ts'
import { userOf } from './accounts.ts'
import { chosen, PROJECT, route, timeOf, wholeList } from './conventions.ts'

const ROLE_NAMES = { owner: 'Data owner', scientist: 'Data scientist', observer: 'Observer' }
const ROLES = Object.fromEntries(rpc.ROLES.map(role => [ROLE_NAMES[role], role]))
/** In one request. */
const NEW_MEMBERS_MAX = 100

const description = Type.Optional(Type.Union([Description, Type.Null()]))
const LIST = route('listProjects', 'project', ['PROJECT'], {})
const BY_NAME = route('getProjectInfo', 'project', ['PROJECT'], { params: InProject })
const BY_ID = route('getProject', 'project', ['PROJECT'], {})
const CREATE = route('createProject', 'project', ['PROJECT'], {
  body: Type.Object({ projectName: Name, description }),
})
const UPDATE = route('updateProject', 'project', ['PROJECT'], { body: Type.Object({ description }) })
const DELETE = route('deleteProject', 'project', ['PROJECT', 'DATASET_DELETE'], {})
const CREDENTIALS = route('getCredentials', 'certificate', FILE_SCOPES, {})
const QUOTAS = route('getQuotas', 'project', ['PROJECT'], {})

export function projectRoutes(app: App): void {
  app.get('/project', LIST, async ({ fs, caller: { account } }) => {
    const projects = await wholeList('id', bounds => fs.call(rpc.listProjects, { all: false, ...bounds }))
    const user = userOf(account)
    return projects.map(({ id, name, description, creator, createdSeconds, role }) => {
      // The client compares `uid` with the caller's; that of another account is not theirs to know.
      const owner = creator === account.name ? user : { username: creator, uid: null }
      const project = { id, name, description, owner, created: timeOf(createdSeconds) }
      return { project, user, teamRole: role && ROLE_NAMES[role] }
    })
  })
  app.get('/project/getProjectInfo/:project', BY_NAME, async ({ project }) => projectInfo(project))
  app.get(PROJECT, BY_ID, async ({ project }) => projectInfo(project))
  app.post('/project', CREATE, async ({ fs, body }, reply) => {
    await fs.call(rpc.createProject, { name: body.projectName, description: body.description ?? '' })
    reply.code(201)
    return { successMessage: 'The project is created.' }
  })
  app.put(PROJECT, UPDATE, async ({ fs, project, body }) => {
    await fs.call(rpc.updateProject, { projectId: project.id, description: body.description ?? undefined })
    return { successMessage: 'The project is updated.' }
  })
  app.post(`${PROJECT}/delete`, DELETE, async request => {
    await requireAdminScopeUnlessOwner(request)
    await request.fs.call(rpc.deleteProject, { projectId: request.project.id })
    return { successMessage: 'The project is deleted.' }
  })
  app.get(`${PROJECT}/credentials`, CREDENTIALS, async request => ({
    fileExtension: 'jks',
    ...(await app.services.certificates.javaCredentials(request)),
  }))
  app.get(`${PROJECT}/quotas`, QUOTAS, async ({ fs, project }) => {
    const { limits, used } = await fs.call(getProjectQuota, { projectId: project.id })
    return {
      hdfsQuotaInBytes: limits.bytes,
      hdfsUsageInBytes: used.bytes,
      hdfsNsQuota: limits.names,
      hdfsNsCount: used.names,
    }
  })
}

function projectInfo({ id, name, description, creator, createdSeconds }: rpc.Project) {
  return {
    projectId: id,
    inodeid: id,
    projectName: name,
    description,
    owner: creator,
    created: timeOf(createdSeconds),
    services: [],
  }
}

const MEMBERS = `${PROJECT}/projectMembers`
const params = Type.Object({ email: Name })
const NewMember = Type.Object({ projectTeamPK: Type.Object({ teamMember: Name }), teamRole: Name })
const TEAM = route('listMembers', 'member', ['PROJECT'], {})
const ADD = route('addMembers', 'member', ['PROJECT'], {
  body: Type.Object({ projectTeam: Type.Array(NewMember, { minItems: 1, maxItems: NEW_MEMBERS_MAX }) }),
})
const SET_ROLE = route('setMemberRole', 'member', ['PROJECT'], { params, body: Type.Object({ role: Name }) })
const REMOVE = route('removeMember', 'member', ['PROJECT'], { params })

export function memberRoutes(app: App): void {
  app.get(MEMBERS, TEAM, async ({ fs, project }) => {
    const projectId = project.id
    const members = await wholeList('userId', bounds => fs.call(rpc.listMembers, { projectId, ...bounds }))
    return members.map(({ userId, name, email, role, sinceSeconds }) => ({
      project: { id: projectId, name: project.name },
      projectTeamPK: { projectId, teamMember: email },
      user: { uid: userId, username: name, email },
      teamRole: ROLE_NAMES[role],
      timestamp: timeOf(sinceSeconds),
    }))
  })
  // Stops at the first who is refused: the client reads no list of failures in an answer that says 200.
  app.post(MEMBERS, ADD, async ({ fs, project, body }) => {
    const team = body.projectTeam.map(({ projectTeamPK, teamRole }) => ({
      user: projectTeamPK.teamMember,
      role: chosen(ROLES, 'teamRole', teamRole),
    }))
    for (const member of team) await fs.call(rpc.addMember, { projectId: project.id, ...member })
    return { successMessage: 'The members are added.' }
  })
  app.post(`${MEMBERS}/:email`, SET_ROLE, async ({ fs, project, params, body }) => {
    const role = chosen(ROLES, 'role', body.role)
    await fs.call(rpc.setMemberRole, { projectId: project.id, user: params.email, role })
    return { successMessage: 'The role is changed.' }
  })
  app.delete(`${MEMBERS}/:email`, REMOVE, async ({ fs, project, params }) => {
    await fs.call(rpc.removeMember, { projectId: project.id, user: params.email })
    return { successMessage: 'The member is removed.' }
  })
}
