/** Projects: each change of rows and directories is one command. */

import { present } from '@hopbine/common/base/assert.ts'
import { FsError } from '@hopbine/common/base/errors.ts'
import * as rpc from '@hopbine/common/protocol/projects.ts'
import { requireVersion } from '@hopbine/common/protocol/settings-version.ts'
import type { Principal } from '@hopbine/common/rpc/principal.ts'
import { int, record } from '@hopbine/common/wire/codec.ts'
import { ENTRY_FLAG } from '../../store/schema.ts'
import type { ProjectRow } from '../../store/tenancy/project-tables.ts'
import type { CommandContext, Tx } from '../../store/tx.ts'
import { audit, settingsText } from '../../tenancy/audit.ts'
import {
  findAccount,
  isAdmin,
  requireAccount,
  requireAdmin,
  requireOperator,
  requireRole,
  roleIn,
} from '../../tenancy/authority.ts'
import { addDataset } from '../../tenancy/datasets.ts'
import { addDirectory, dropDirectory, openProjects, renameDirectory } from '../../tenancy/directories.ts'
import { beginMembership, endMembership } from '../../tenancy/membership.ts'
import { checkDescription, checkPlatformName } from '../../tenancy/names.ts'
import { pageOf } from '../../tenancy/pages.ts'
import { hourOf } from '../../tenancy/usage.ts'
import { plainRead, plainWrite, write } from '../operation.ts'

/** Projects that somebody may make without an administrator. */
const PROJECTS_PER_CREATOR_MAX = 100
/** Until an administrator says otherwise: anybody may make a project, and nobody should fill the shard. */
const PROJECT_BYTES_DEFAULT = 2 ** 40
const BREAK_GLASS_MINUTES_MAX = 24 * 60

const DEFAULT_DATASETS = [
  { name: 'Resources', description: 'Programs and what they need', holdsCode: 1 },
  { name: 'Jupyter', description: 'Notebooks', holdsCode: 1 },
  { name: 'Logs', description: 'Output of executions' },
  { name: 'Models', description: 'Trained models' },
  { name: 'Experiments', description: 'Results of experiments' },
] as const

const createProject = write({
  method: rpc.createProject,
  command: record({ request: rpc.createProject.request, firstId: int }),
  // For /Projects, the project, and its datasets.
  prepare: (request, context) => ({ request, firstId: context.drawIds(2 + DEFAULT_DATASETS.length) }),
  apply(tx, context, { request: { name, description, owner }, firstId }) {
    const { projects, ledger } = tx.tenancy
    if (owner !== undefined) requireAdmin(tx, context, name)
    const userId = (owner === undefined ? requireAccount(tx, context) : findAccount(tx, owner)).id
    requireFreeName(tx, name, 0)
    checkDescription(description)
    if ((projects.countOfCreator.get(userId) ?? 0) >= PROJECTS_PER_CREATOR_MAX && !isAdmin(tx, context)) {
      throw new FsError(
        'NOT_PERMITTED',
        `you have made ${PROJECTS_PER_CREATOR_MAX} projects: delete one, or ask an administrator`,
      )
    }
    const parent = openProjects(tx, context, firstId, 1 + DEFAULT_DATASETS.length)
    const projectId = firstId + 1
    const maker = { ...context, user: name, groups: [name] }
    const slot = addDirectory(tx, maker, parent, {
      id: projectId,
      name,
      mode: 0o550,
      flags: ENTRY_FLAG.project,
    })
    tx.directories.spaceQuota[slot] = PROJECT_BYTES_DEFAULT
    tx.directories.markDirty(slot)
    projects.insert.run(projectId, name, description, userId, context.seconds)
    ledger.open.run(projectId, hourOf(context.seconds))
    beginMembership(tx, context, projectId, userId, 'owner')
    for (const [at, dataset] of DEFAULT_DATASETS.entries()) {
      addDataset(tx, maker, { ...dataset, id: projectId + 1 + at, projectId, permission: 'EDITABLE' })
    }
    audit(tx, context, { projectId, action: 'createProject', object: name, reason: settingsText({ owner }) })
    return projectView(tx, context, present(projects.byId.get(projectId), 'the new project'))
  },
})

const getProject = plainRead(rpc.getProject, (tx, who, { projectId, name = '' }) => {
  const id = projectId ?? tx.tenancy.projects.byName.get(name)?.id ?? 0
  return projectView(tx, who, requireRole(tx, who, id, 'observer', 'admin'))
})

const listProjects = plainRead(rpc.listProjects, (tx, who, request) => {
  const { projects } = tx.tenancy
  if (request.all) requireAdmin(tx, who, 'all projects')
  return pageOf(request, bounds => {
    const rows = request.all
      ? projects.page.all(bounds)
      : projects.pageOfUser.all(requireAccount(tx, who).id, bounds)
    return rows.map(row => projectView(tx, who, row))
  })
})

const updateProject = plainWrite(rpc.updateProject, (tx, context, { projectId, ifVersions, ...settings }) => {
  const old = requireRole(tx, context, projectId, 'owner')
  requireVersion(old, ifVersions)
  const { name = old.name, description = old.description, isSearchable = old.isSearchable } = settings
  requireFreeName(tx, name, projectId)
  checkDescription(description)
  audit(tx, context, { projectId, action: 'updateProject', object: old.name, reason: settingsText(settings) })
  const row = { ...old, name, description, isSearchable: Number(isSearchable) }
  tx.tenancy.projects.update.run(row)
  renameDirectory(tx, context, projectId, name)
  return projectView(tx, context, row)
})

const deleteProject = plainWrite(
  rpc.deleteProject,
  (tx, context, { projectId, ifVersions }) => {
    const project = requireRole(tx, context, projectId, 'owner', 'admin')
    requireVersion(project, ifVersions)
    audit(tx, context, { projectId, action: 'deleteProject', object: project.name })
    for (const { userId } of tx.tenancy.members.all.all(projectId))
      endMembership(tx, context, projectId, userId)
    tx.rightsChanged(context, tx.tenancy.shares.targetsOfProject.all(projectId))
    tx.tenancy.projects.delete.run(projectId)
    dropDirectory(tx, context, projectId)
    return {}
  },
  { frees: true },
)

const breakGlass = plainWrite(rpc.breakGlass, (tx, context, { projectId, minutes, reason }) => {
  const project = requireRole(tx, context, projectId, 'observer', 'admin')
  requireOperator(context, project.name, projectId)
  checkDescription(reason)
  if (minutes > BREAK_GLASS_MINUTES_MAX) {
    throw new FsError(
      'INVALID_ARGUMENT',
      `a project is opened for at most ${BREAK_GLASS_MINUTES_MAX} minutes`,
    )
  }
  if (minutes === 0) {
    shutOperatorsOut(tx, context, project)
    return {}
  }
  if (reason.trim() === '')
    throw new FsError('INVALID_ARGUMENT', "give a reason: the project's members will read it")
  tx.tenancy.projects.update.run({ ...project, openUntil: context.seconds + minutes * 60 })
  audit(tx, context, {
    projectId,
    action: 'breakGlass',
    object: project.name,
    reason: `${minutes} minutes: ${reason}`,
  })
  return {}
})

export const PROJECT_OPERATIONS = [
  createProject,
  getProject,
  listProjects,
  updateProject,
  deleteProject,
  breakGlass,
]

export function shutOperatorsOut(tx: Tx, context: CommandContext, project: ProjectRow): void {
  tx.tenancy.projects.update.run({ ...project, openUntil: 0 })
  audit(tx, context, { projectId: project.id, action: 'endBreakGlass', object: project.name })
}

function requireFreeName(tx: Tx, name: string, ownId: number): void {
  checkPlatformName('project', name)
  const other = tx.tenancy.projects.byName.get(name)
  if (other !== undefined && other.id !== ownId)
    throw new FsError('ALREADY_EXISTS', `there is a project ${name}: choose another name`)
}

function projectView(tx: Tx, who: Principal, row: ProjectRow): rpc.Project {
  return { ...row, isSearchable: row.isSearchable === 1, role: roleIn(tx, who, row.id) }
}
