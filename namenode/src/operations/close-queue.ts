/** closeQueue: a queue gives every lease back and is forgotten; fine if it is not known. */

import { closeQueue as method } from '@hopbine/common/protocol/directory-leases.ts'
import { requireQueueOwner } from '../namespace/directory-leases.ts'
import { giveUpBlock } from '../namespace/reserved-blocks.ts'
import { plainWrite } from './operation.ts'

export const closeQueue = plainWrite(
  method,
  (tx, context, { queueId }) => {
    requireQueueOwner(context)
    const queue = tx.leases.queue(queueId)
    if (queue !== undefined) tx.leases.close(queue)
    for (const { blockId, inodeId } of tx.tombstones.reservedBy(queueId)) {
      // A file that was opened here since may still take its block.
      if (tx.sessions.holderOf(inodeId) === '') giveUpBlock(tx, context, blockId)
    }
    return {}
  },
  { frees: true },
)
