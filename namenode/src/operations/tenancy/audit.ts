/** Reading the audit, and records of what no command did. */

import { present } from '@hopbine/common/base/assert.ts'
import * as rpc from '@hopbine/common/protocol/audit.ts'
import type { RequestOf, ResponseOf } from '@hopbine/common/protocol/method.ts'
import type { Tx } from '../../store/tx.ts'
import { audit } from '../../tenancy/audit.ts'
import { isAdmin, requireAdmin, requireOperator, requireRole } from '../../tenancy/authority.ts'
import { pageOf } from '../../tenancy/pages.ts'
import { plainRead, plainWrite } from '../operation.ts'

/** Records that one page looks at, however few of them match. */
const SCAN_RECORDS_MAX = 5000

const readAudit = plainRead(rpc.readAudit, (tx, who, request) => {
  if (request.projectId === 0) requireAdmin(tx, who, 'the whole audit')
  // An administrator may also read that of a project that was deleted.
  else if (!isAdmin(tx, who)) requireRole(tx, who, request.projectId, 'owner')
  return recordsOf(tx, request)
})

const readActivities = plainRead(rpc.readActivities, (tx, who, request) => {
  requireRole(tx, who, request.projectId, 'observer')
  return recordsOf(tx, { ...request, decision: 'allowed' })
})

export const recordAudit = plainWrite(
  rpc.recordAudit,
  (tx, context, entry) => {
    if (context.person === undefined && entry.decision === 'allowed') requireOperator(context, 'the audit')
    audit(tx, context, entry)
    return {}
  },
  { frees: true },
)

const auditHead = plainRead(rpc.auditHead, (tx, who) => {
  requireAdmin(tx, who, 'the whole audit')
  return present(tx.tenancy.audit.head.get(), 'the head of the audit')
})

export const AUDIT_OPERATIONS = [readAudit, readActivities, recordAudit, auditHead]

function recordsOf(tx: Tx, request: RequestOf<typeof rpc.readAudit>): ResponseOf<typeof rpc.readAudit> {
  const { projectId, newestFirst } = request
  const { ofAll, ofProject } = newestFirst ? tx.tenancy.audit.backwards : tx.tenancy.audit.forwards
  const bounds = {
    after: request.after || (newestFirst ? Number.MAX_SAFE_INTEGER : 0),
    limit: SCAN_RECORDS_MAX,
  }
  const filters = (['userId', 'action', 'decision'] as const).filter(field => request[field] !== undefined)
  let [scanned, last] = [0, request.after]
  const { items, more } = pageOf(request, ({ limit }) => {
    const found: rpc.AuditRecord[] = []
    for (const entry of projectId === 0 ? ofAll.iterate(bounds) : ofProject.iterate(projectId, bounds)) {
      scanned += 1
      last = entry.sequence
      if (filters.every(field => entry[field] === request[field])) found.push(entry)
      if (found.length === limit) break
    }
    return found
  })
  return {
    items,
    more: more || scanned === SCAN_RECORDS_MAX,
    next: more ? (items.at(-1)?.sequence ?? last) : last,
  }
}
