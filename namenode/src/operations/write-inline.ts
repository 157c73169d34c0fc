/**
 * writeInline: the whole content of a small file at once, for a mount that answers for its directory. Whether
 * the writer may write was asked when he opened the file, as for `complete`; only a queue can say it.
 */

import { writeInline as method } from '@hopbine/common/protocol/directory-leases.ts'
import { releaseUnusedBlocks } from '../namespace/content.ts'
import { requireClosedFile } from '../namespace/lease.ts'
import { statusOfRow } from '../namespace/status.ts'
import { ENTRY_FLAG } from '../store/schema.ts'
import { takeInline } from './complete.ts'
import { plainWrite } from './operation.ts'

export const writeInline = plainWrite(method, (tx, context, { inodeId, inline }) => {
  const row = requireClosedFile(tx, inodeId)
  const mayHaveBlocks = row.size > 0 && (row.flags & ENTRY_FLAG.inline) === 0
  takeInline(tx, context, row, inline)
  if (mayHaveBlocks) releaseUnusedBlocks(tx, context, inodeId)
  row.generation += 1
  tx.entries.updateContent(row)
  const { parentId, name, kind, size } = row
  tx.changed(context, { what: 'writeInline', inodeId, parentId, name, kind, size })
  return { status: statusOfRow(tx, row) }
})
