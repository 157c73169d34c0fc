/** Sharing writes one row and revoking deletes it; no file is touched. */

import { present } from '@hopbine/common/base/assert.ts'
import { FsError } from '@hopbine/common/base/errors.ts'
import * as rpc from '@hopbine/common/protocol/datasets.ts'
import type { DatasetRow, ShareRow } from '../../store/tenancy/dataset-tables.ts'
import type { CommandContext, Tx } from '../../store/tx.ts'
import { missing, requireAccount } from '../../tenancy/authority.ts'
import {
  auditDataset,
  datasetView,
  requireDataset,
  requireOwnDataset,
  requireShareable,
  shareView,
} from '../../tenancy/datasets.ts'
import { pageOf } from '../../tenancy/pages.ts'
import { plainRead, plainWrite } from '../operation.ts'

const shareDataset = plainWrite(rpc.shareDataset, (tx, context, request) => {
  const row = requireOwnDataset(tx, context, request)
  requireShareable(tx, row)
  const target = tx.tenancy.projects.byName.get(request.target)
  if (target === undefined) throw missing('project', `there is no project ${request.target}`)
  if (target.id === row.projectId)
    throw new FsError('INVALID_ARGUMENT', 'a dataset is shared with another project than its own')
  const old = tx.tenancy.shares.find.get(row.id, target.id)
  // A dataset that its programs can write is a way out of the target: its Data Owners must agree to that
  // anew.
  const opensWayOut = request.permission === 'EDITABLE' && old?.permission !== 'EDITABLE'
  const isAccepted = opensWayOut ? 0 : (old?.isAccepted ?? 0)
  if (old?.isAccepted && !isAccepted) tx.rightsChanged(context, [target.id])
  return putShare(tx, context, row, { projectId: target.id, permission: request.permission, isAccepted })
})

const unshareDataset = plainWrite(
  rpc.unshareDataset,
  (tx, context, request) => {
    const { projects, shares } = tx.tenancy
    const row = requireOwnDataset(tx, context, request)
    const { target } = request
    const targets = target === undefined ? shares.targets.all(row.id) : [projects.byName.get(target)?.id ?? 0]
    for (const targetId of targets) endShare(tx, context, row, targetId, 'unshareDataset')
    return {}
  },
  { frees: true },
)

const acceptShare = plainWrite(rpc.acceptShare, (tx, context, named) => {
  const { shares } = tx.tenancy
  const { projectId } = named
  const row = requireDataset(tx, context, named, 'owner')
  if (row.projectId === projectId)
    throw new FsError('INVALID_ARGUMENT', "name another project's dataset, as OWNER::NAME")
  if (shares.accept.run(row.id, projectId).changes === 0) {
    shares.put.run({
      datasetId: row.id,
      projectId,
      permission: 'READ_ONLY',
      isAccepted: 1,
      sharedBy: null,
      seconds: context.seconds,
    })
  }
  tx.rightsChanged(context, [projectId])
  const view = datasetView(tx, row, projectId)
  auditDataset(tx, context, row, {
    action: 'acceptShare',
    reason: `with ${view.share?.project}, ${view.share?.permission}`,
    targetId: projectId,
  })
  return view
})

const rejectShare = plainWrite(
  rpc.rejectShare,
  (tx, context, named) => {
    endShare(tx, context, requireDataset(tx, context, named, 'owner'), named.projectId, 'rejectShare')
    return {}
  },
  { frees: true },
)

const listShares = plainRead(rpc.listShares, (tx, who, request) => {
  const { id } = requireOwnDataset(tx, who, request, 'observer')
  return pageOf(request, bounds => tx.tenancy.shares.page.all(id, bounds).map(shareView))
})

export const SHARE_OPERATIONS = [shareDataset, unshareDataset, acceptShare, rejectShare, listShares]

/** Makes or replaces a share in the name of the caller, a Data Owner. */
export function putShare(
  tx: Tx,
  context: CommandContext,
  row: DatasetRow,
  terms: Pick<ShareRow, 'projectId' | 'permission' | 'isAccepted'>,
): rpc.Share {
  const { shares } = tx.tenancy
  shares.put.run({
    ...terms,
    datasetId: row.id,
    sharedBy: requireAccount(tx, context).id,
    seconds: context.seconds,
  })
  if (terms.isAccepted) tx.rightsChanged(context, [terms.projectId])
  const share = present(shares.find.get(row.id, terms.projectId), 'the new share')
  auditDataset(tx, context, row, {
    action: 'shareDataset',
    reason: `with ${share.project}, ${share.permission}`,
    targetId: share.projectId,
  })
  return shareView(share)
}

function endShare(tx: Tx, context: CommandContext, row: DatasetRow, targetId: number, action: string): void {
  const share = tx.tenancy.shares.find.get(row.id, targetId)
  if (share === undefined) throw missing('share', `${row.name} is not shared with that project`)
  tx.tenancy.shares.delete.run(row.id, targetId)
  if (share.isAccepted) tx.rightsChanged(context, [targetId])
  auditDataset(tx, context, row, { action, reason: `with ${share.project}`, targetId })
}
