/** appendExtent: a file grows by bytes that are on datanodes. Like `writeInline`, only a queue can say it. */

import { FsError } from '@hopbine/common/base/errors.ts'
import { appendExtent as method } from '@hopbine/common/protocol/directory-leases.ts'
import { requireClosedFile } from '../namespace/lease.ts'
import { ENTRY_FLAG } from '../store/schema.ts'
import { commit } from './commit-extents.ts'
import { plainWrite } from './operation.ts'

export const appendExtent = plainWrite(method, (tx, context, { inodeId, extent }) => {
  const row = requireClosedFile(tx, inodeId)
  if (extent.offset !== row.size || row.flags & ENTRY_FLAG.inline) {
    throw new FsError('INVALID_ARGUMENT', `the extents of inode ${inodeId} do not end at ${extent.offset}`)
  }
  return commit(tx, context, row, [extent], extent.offset + extent.length)
})
