/** The one place where memberships begin and end. Checks and the audit are the callers'. */

import type { Role } from '@hopbine/common/protocol/projects.ts'
import type { CommandContext, Tx } from '../store/tx.ts'
import { certifyMember, endCertificates } from './certificates.ts'

export function beginMembership(
  tx: Tx,
  context: CommandContext,
  projectId: number,
  userId: number,
  role: Role,
): void {
  tx.tenancy.members.insert.run(projectId, userId, role, context.seconds)
  certifyMember(tx, context, projectId, userId)
}

export function endMembership(tx: Tx, context: CommandContext, projectId: number, userId: number): void {
  endCertificates(tx, context, projectId, userId)
  tx.tenancy.members.delete.run(projectId, userId)
  tx.rightsChanged(context, [projectId])
}
