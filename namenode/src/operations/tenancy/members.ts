/**
 * Members of projects. Administrators cannot change them, or they could let themselves in; an operator can,
 * for a project whose Data Owners have all left the organisation.
 */

import { FsError } from '@hopbine/common/base/errors.ts'
import * as rpc from '@hopbine/common/protocol/projects.ts'
import type { Tx } from '../../store/tx.ts'
import { audit, settingsText } from '../../tenancy/audit.ts'
import { findAccount, missing, requireRole } from '../../tenancy/authority.ts'
import { beginMembership, endMembership } from '../../tenancy/membership.ts'
import { pageOf } from '../../tenancy/pages.ts'
import { plainRead, plainWrite } from '../operation.ts'

const addMember = plainWrite(rpc.addMember, (tx, context, { projectId, user, role }) => {
  requireRole(tx, context, projectId, 'owner', 'operator')
  const { id, name } = findAccount(tx, user)
  if (tx.tenancy.members.find.get(projectId, id))
    throw new FsError('ALREADY_EXISTS', `${name} is a member already`)
  beginMembership(tx, context, projectId, id, role)
  audit(tx, context, { projectId, action: 'addMember', object: name, reason: settingsText({ role }) })
  return findMember(tx, projectId, name)
})

const setMemberRole = plainWrite(
  rpc.setMemberRole,
  (tx, context, { projectId, user, role }) => {
    requireRole(tx, context, projectId, 'owner', 'operator')
    const member = findMember(tx, projectId, user)
    if (role !== 'owner') requireOwnerLeft(tx, projectId, member)
    audit(tx, context, {
      projectId,
      action: 'setMemberRole',
      object: member.name,
      reason: settingsText({ role }),
    })
    tx.tenancy.members.setRole.run(role, projectId, member.userId)
    tx.rightsChanged(context, [projectId])
    return { ...member, role }
  },
  { frees: true },
)

const removeMember = plainWrite(
  rpc.removeMember,
  (tx, context, { projectId, user }) => {
    requireRole(tx, context, projectId, 'observer', 'operator')
    const member = findMember(tx, projectId, user)
    if (member.userId !== context.person?.userId) requireRole(tx, context, projectId, 'owner', 'operator')
    requireOwnerLeft(tx, projectId, member)
    audit(tx, context, { projectId, action: 'removeMember', object: member.name })
    endMembership(tx, context, projectId, member.userId)
    return {}
  },
  { frees: true },
)

const listMembers = plainRead(rpc.listMembers, (tx, who, request) => {
  const { id } = requireRole(tx, who, request.projectId, 'observer', 'admin')
  return pageOf(request, bounds => tx.tenancy.members.page.all(id, bounds))
})

export const MEMBER_OPERATIONS = [addMember, setMemberRole, removeMember, listMembers]

function findMember(tx: Tx, projectId: number, user: string): rpc.Member {
  const { accounts, members } = tx.tenancy
  const member = members.find.get(projectId, accounts.byNameOrEmail.get({ user })?.id ?? 0)
  if (member === undefined) throw missing('member', `${user} is no member of the project`)
  return member
}

function requireOwnerLeft(tx: Tx, projectId: number, { userId, name, role }: rpc.Member): void {
  if (role !== 'owner' || tx.tenancy.members.otherOwner.get(projectId, userId)) return
  throw new FsError('NOT_PERMITTED', `${name} is the last Data Owner: name another one first`)
}
