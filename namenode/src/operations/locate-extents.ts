/** locateExtents: where the blocks of a file are that is rewritten or checked, in a project or not. */

import { FsError } from '@hopbine/common/base/errors.ts'
import { RECLAIM_INODE } from '@hopbine/common/base/ids.ts'
import { locateExtents as method } from '@hopbine/common/protocol/cluster.ts'
import { KIND } from '@hopbine/common/protocol/types.ts'
import { placesOf } from '../namespace/links.ts'
import { statusOfRow } from '../namespace/status.ts'
import { locatedRange } from './open.ts'
import { read } from './operation.ts'

export const locateExtents = read({
  method,
  query(tx, { inodeId, offset }, context) {
    if (!context.principal.superuser)
      throw new FsError('NOT_PERMITTED', 'only datanodes and operators locate blocks by inode')
    const reclaim = tx.directories.slotOf(RECLAIM_INODE)
    const row = tx.entries.findId(inodeId)
    const isRemoved =
      row === undefined ||
      row.kind !== KIND.file ||
      placesOf(tx, row).every(({ parentId }) =>
        tx.directories.isWithin(tx.directories.slotOf(parentId), reclaim),
      )
    if (isRemoved) throw new FsError('STALE', `inode ${inodeId} is gone`)
    return { status: statusOfRow(tx, row), ...locatedRange(tx, row, offset, row.size, context) }
  },
})
