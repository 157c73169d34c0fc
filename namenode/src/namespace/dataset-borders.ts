/**
 * What may cross the border of a dataset without being read and written: rights follow the place of a file.
 */

import { FsError } from '@hopbine/common/base/errors.ts'
import { READ } from '@hopbine/common/rules/permission.ts'
import { ENTRY_FLAG } from '../store/schema.ts'
import type { EntryRow } from '../store/tables/entry-table.ts'
import type { Tx } from '../store/tx.ts'
import type { Caller } from './permission.ts'
import { datasetAbove, datasetOfInode } from './project-tree.ts'
import { Refusal } from './refusal.ts'
import type { Target } from './resolve.ts'

/**
 * A name moves to another dataset of its project for somebody who could also copy it there. Else CROSS_SHARD,
 * on which mv(1) tries that copy.
 */
export function requireMayCross(tx: Tx, caller: Caller, source: Target, toParent: number): void {
  if (source.parent === toParent) return
  const [fromId, toId] = [datasetAbove(tx, source.parent), datasetAbove(tx, toParent)]
  if (fromId === toId) return
  const object = `${tx.directories.pathOf(source.parent)}/${source.name}`
  caller.tenant?.require(fromId, READ, () => object)
  const [from, to] = [fromId, toId].map(id => tx.tenancy.datasets.byId.get(id))
  const refuse = (reason: string): Refusal => crossing(from?.projectId ?? 0, object, reason)
  const isOwn = caller.tenant?.isOwn(fromId) ?? true
  if (from === undefined || from.projectId !== to?.projectId || !isOwn) {
    throw refuse('files move only between datasets of the project in use')
  }
  if (from.isSandboxed) throw refuse('nothing moves out of a sandboxed dataset')
  // Looking for links in the tree would cost its size.
  if (source.row === undefined ? from.hasLinks : source.row.nlink > 1) {
    throw refuse('hard links could come to lie in two datasets: copy it instead')
  }
}

/** All names of an inode lie in one dataset, or in none; answers its id or 0. */
export function requireSameDataset(tx: Tx, row: EntryRow, toParent: number): number {
  const datasetId = datasetOfInode(tx, row)
  const isAstray = datasetId === 0 && (row.flags & ENTRY_FLAG.ofDataset) !== 0
  if (datasetId === datasetAbove(tx, toParent) && !isAstray) return datasetId
  const projectId = tx.tenancy.datasets.byId.get(datasetId)?.projectId ?? 0
  throw crossing(projectId, `inode ${row.id}`, 'a hard link may not cross the border of a dataset')
}

function crossing(projectId: number, object: string, reason: string): Refusal {
  return new Refusal({ projectId, object, reason }, new FsError('CROSS_SHARD', `${object}: ${reason}`))
}
