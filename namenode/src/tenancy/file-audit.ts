/** Every change of a file in a dataset leaves a record, whoever makes it and by whichever door. */

import { KIND } from '@hopbine/common/protocol/types.ts'
import { datasetAbove, datasetOfInode, projectSlotOf } from '../namespace/project-tree.ts'
import type { Change } from '../store/change-feed.ts'
import type { ChangeWatcher, Tx } from '../store/tx.ts'
import { audit } from './audit.ts'

export function fileAuditor(tx: Tx): ChangeWatcher {
  const { directories } = tx
  const pathOf = (parentId: number, name = ''): string =>
    `${directories.pathOf(directories.slotOf(parentId))}/${name}`
  return {
    changed({ what, inodeId, parentId, name, oldParentId, oldName }: Change, context) {
      const parent = directories.findId(parentId)
      const named = parent < 0 ? 0 : datasetAbove(tx, parent)
      // The name that is told may have been removed, while the file is open or has another.
      const row = named === 0 && context.person !== undefined ? tx.entries.findId(inodeId) : undefined
      const datasetId = row?.kind === KIND.file ? datasetOfInode(tx, row) : named
      if (datasetId === 0) return
      const projectId = directories.id[projectSlotOf(tx, datasetId)] as number
      const reason = oldParentId === undefined ? '' : `from ${pathOf(oldParentId, oldName)}`
      const object = named === 0 ? pathOf(datasetId, `(inode ${inodeId})`) : pathOf(parentId, name)
      audit(tx, context, { projectId, action: what, object, reason })
    },
  }
}
