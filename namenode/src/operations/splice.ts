/** splice: the blocks of one file pass to a sibling. No quota is asked: the totals above never grow. */
import { FsError } from '@hopbine/common/base/errors.ts'
import { EXTENTS_PER_COMMIT_MAX, FILE_BYTES_MAX } from '@hopbine/common/base/limits.ts'
import { splice as method } from '@hopbine/common/protocol/splice.ts'
import { KIND } from '@hopbine/common/protocol/types.ts'
import { WRITE } from '@hopbine/common/rules/permission.ts'
import { cutExtents, layExtents, punchExtents, releaseUnusedBlocks } from '../namespace/content.ts'
import { dropEntry, resizeFile, touchContent } from '../namespace/entries.ts'
import { requireTakeable } from '../namespace/lease.ts'
import type { FileTarget } from '../namespace/links.ts'
import {
  type Caller,
  callerOf,
  requireAccess,
  requireOwner,
  requireRemovable,
} from '../namespace/permission.ts'
import { resolveTarget } from '../namespace/resolve.ts'
import { statusOfRow } from '../namespace/status.ts'
import { ENTRY_FLAG } from '../store/schema.ts'
import type { EntryRow } from '../store/tables/entry-table.ts'
import type { Tx } from '../store/tx.ts'
import { plainWrite } from './operation.ts'

export const splice = plainWrite(method, (tx, context, { from, to, offset, mayOverwrite }) => {
  const caller = callerOf(tx, context)
  const source = requirePlainFile(tx, caller, from)
  const part = source.row
  const { row } = requirePlainFile(tx, caller, to)
  // Else who may write a file could make it a part of one that they may read.
  requireOwner(caller, part)
  requireRemovable(tx, caller, source.parent, part.ownerId)
  if (part.id === row.id || part.parentId !== row.parentId || part.replication !== row.replication) {
    throw new FsError('INVALID_ARGUMENT', 'splice takes two files of one directory with equal replication')
  }
  if (offset > row.size || offset < (mayOverwrite ? 0 : row.size)) {
    throw new FsError('OFFSET_MISMATCH', `the file has ${row.size} bytes, not ${offset}`, { size: row.size })
  }
  const end = offset + part.size
  const extents = tx.extents.some(part.id, EXTENTS_PER_COMMIT_MAX + 1)
  if (extents.length > EXTENTS_PER_COMMIT_MAX || end > FILE_BYTES_MAX) {
    throw new FsError('INVALID_ARGUMENT', `${from} is too large or in too many pieces to be spliced`)
  }
  const shifted = extents.map(extent => ({ ...extent, offset: offset + extent.offset }))
  cutExtents(tx, part.id, 0)
  tx.blocks.handOver(part.id, row.id)
  if (part.size > 0) punchExtents(tx, row.id, offset, end)
  layExtents(tx, row.id, shifted)
  if (offset < row.size) releaseUnusedBlocks(tx, context, row.id)
  tx.changed(context, changeOf('remove', part))
  dropEntry(tx, context, source)
  resizeFile(tx, row, Math.max(row.size, end))
  touchContent(context, row)
  row.generation += 1
  tx.entries.updateContent(row)
  tx.changed(context, changeOf('commit', row))
  return { status: statusOfRow(tx, row) }
})

function requirePlainFile(tx: Tx, caller: Caller, path: string): FileTarget {
  const target = resolveTarget(tx, caller, path, false)
  if (target.row === undefined) throw new FsError('IS_A_DIRECTORY', `${path} is a directory`, { path })
  const { row } = target
  requireAccess(tx, caller, row, WRITE)
  if (row.kind !== KIND.file || row.nlink !== 1 || (row.flags & ENTRY_FLAG.inline) !== 0) {
    throw new FsError('INVALID_ARGUMENT', `${path} is not a file with one name and its bytes in blocks`)
  }
  requireTakeable(tx, row, [])
  return target
}

function changeOf(what: string, { id, parentId, name, kind, size }: EntryRow) {
  return { what, inodeId: id, parentId, name, kind, size }
}
