/**
 * Quotas and reservations. Check and booking are one step of one state machine, so no limit is ever passed.
 */

import { FsError } from '@hopbine/common/base/errors.ts'
import * as rpc from '@hopbine/common/protocol/ledger.ts'
import type { RequestOf } from '@hopbine/common/protocol/method.ts'
import { NO_QUOTA } from '../../store/directory-table.ts'
import type { Compute } from '../../store/tenancy/ledger-tables.ts'
import type { CommandContext, Tx } from '../../store/tx.ts'
import { audit, settingsText } from '../../tenancy/audit.ts'
import { missing, requireAdmin, requireOperator, requireRole } from '../../tenancy/authority.ts'
import { checkDescription } from '../../tenancy/names.ts'
import { pageOf } from '../../tenancy/pages.ts'
import { quotaOf } from '../../tenancy/usage.ts'
import { plainRead, plainWrite } from '../operation.ts'

/** What holds where a project has no limit: sums stay exact numbers, and are quick to make. */
const CEILINGS: Compute = {
  cpuSeconds: Number.MAX_SAFE_INTEGER,
  memoryBytes: Number.MAX_SAFE_INTEGER,
  gpus: Number.MAX_SAFE_INTEGER,
  executions: 10_000,
}

const getProjectQuota = plainRead(rpc.getProjectQuota, (tx, who, { projectId }) =>
  quotaOf(tx, requireRole(tx, who, projectId, 'observer', 'admin').id),
)

const setProjectQuota = plainWrite(rpc.setProjectQuota, (tx, context, { projectId, limits: given }) => {
  const { name } = requireRole(tx, context, projectId, 'observer', 'admin')
  requireAdmin(tx, context, name, projectId)
  const { limits, used } = quotaOf(tx, projectId)
  for (const resource of Object.keys(limits) as (keyof rpc.Amounts)[]) {
    limits[resource] = given[resource] ?? limits[resource]
    if (limits[resource] < NO_QUOTA)
      throw new FsError('INVALID_ARGUMENT', `a limit on ${resource} is 0 or more, or -1 for none`)
  }
  const slot = tx.directories.slotOf(projectId)
  tx.directories.nameQuota[slot] = limits.names
  tx.directories.spaceQuota[slot] = limits.bytes
  tx.directories.markDirty(slot)
  tx.tenancy.ledger.setLimits.run(projectId, limits)
  audit(tx, context, { projectId, action: 'setProjectQuota', object: name, reason: settingsText(given) })
  return { limits, used }
})

const reserve = plainWrite(rpc.reserve, (tx, context, { projectId, purpose, ...amounts }) => {
  const { name } = requireRole(tx, context, projectId, 'scientist')
  checkDescription(purpose)
  const wanted = { ...amounts, executions: 1 }
  const { limits, used } = quotaOf(tx, projectId)
  for (const resource of Object.keys(CEILINGS) as (keyof Compute)[]) {
    const more = wanted[resource]
    if (more < 0) throw new FsError('INVALID_ARGUMENT', `${resource} cannot be below 0`)
    const quota = limits[resource] === NO_QUOTA ? CEILINGS[resource] : limits[resource]
    if (more === 0 || more <= quota - used[resource]) continue
    throw new FsError(
      'COMPUTE_QUOTA_EXCEEDED',
      `the ${resource} quota of ${name} is ${quota}, ${used[resource]} are used and ${more} more were asked`,
      { resource, quota, used: used[resource] },
    )
  }
  const reservationId = context.index
  tx.tenancy.ledger.reserve.run(projectId, reservationId, wanted)
  audit(tx, context, {
    projectId,
    action: 'reserve',
    object: `reservation ${reservationId}`,
    reason: settingsText({ purpose, ...amounts }),
  })
  return { reservationId }
})

const settle = plainWrite(
  rpc.settle,
  (tx, context, request) => {
    const { id, name } = requireRole(tx, context, request.projectId, 'observer', 'admin')
    requireOperator(context, name, id)
    return endReservation(tx, context, 'settle', request)
  },
  { frees: true },
)

const release = plainWrite(
  rpc.release,
  (tx, context, request) => {
    const { id, name } = requireRole(tx, context, request.projectId, 'observer', 'admin')
    requireAdmin(tx, context, name, id)
    return endReservation(tx, context, 'release', { ...request, cpuSeconds: 0 })
  },
  { frees: true },
)

const usageHistory = plainRead(rpc.usageHistory, (tx, who, request) => {
  const { id } = requireRole(tx, who, request.projectId, 'observer', 'admin')
  return pageOf(request, bounds =>
    tx.tenancy.usage.page.all(id, bounds).map(({ seconds, ...used }) => ({ seconds, used })),
  )
})

export const LEDGER_OPERATIONS = [getProjectQuota, setProjectQuota, reserve, settle, release, usageHistory]

function endReservation(
  tx: Tx,
  context: CommandContext,
  action: string,
  { projectId, reservationId, cpuSeconds }: RequestOf<typeof rpc.settle>,
) {
  const { ledger } = tx.tenancy
  const reserved = ledger.reservedSeconds.get(projectId, reservationId)
  if (reserved === undefined) throw missing('reservation', `the project has no reservation ${reservationId}`)
  if (cpuSeconds < 0 || cpuSeconds > reserved) {
    throw new FsError('INVALID_ARGUMENT', `${reserved} CPU seconds were reserved: settle 0 to ${reserved}`)
  }
  ledger.release.run(projectId, reservationId)
  ledger.charge.run(cpuSeconds, projectId)
  audit(tx, context, {
    projectId,
    action,
    object: `reservation ${reservationId}`,
    reason: settingsText({ cpuSeconds }),
  })
  return {}
}
