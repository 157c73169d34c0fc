/** Every change of a file in a dataset leaves a record, whoever makes it and by whichever door. */
import { datasetAbove, projectSlotOf } from '../namespace/project-tree.ts'
import type { Change } from '../store/change-feed.ts'
import type { ChangeWatcher, Tx } from '../store/tx.ts'
import { audit } from './audit.ts'

export function fileAuditor(tx: Tx): ChangeWatcher {
  const { directories } = tx
  const pathOf = (parentId: number, name = ''): string =>
    `${directories.pathOf(directories.slotOf(parentId))}/${name}`
  return {
    changed({ what, parentId, name, oldParentId, oldName }: Change, context) {
      const parent = directories.findId(parentId)
      const datasetId = parent < 0 ? 0 : datasetAbove(tx, parent)
      if (datasetId === 0) return
      const projectId = directories.id[projectSlotOf(tx, datasetId)] as number
      const reason = oldParentId === undefined ? '' : `from ${pathOf(oldParentId, oldName)}`
      audit(tx, context, { projectId, action: what, object: pathOf(parentId, name), reason })
    },
  }
}
