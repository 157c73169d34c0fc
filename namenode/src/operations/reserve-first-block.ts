/**
 * reserveFirstBlock: a block for a file that a mount made under a lease. The file itself may still be in the
 * mount's queue, so nothing is asked of it here.
 */

import { FsError } from '@hopbine/common/base/errors.ts'
import { REPLICATION_MAX } from '@hopbine/common/base/limits.ts'
import { reserveFirstBlock as method } from '@hopbine/common/protocol/directory-leases.ts'
import { locatedBlock } from '@hopbine/common/protocol/types.ts'
import { int, record, text } from '@hopbine/common/wire/codec.ts'
import { requireQueue } from '../namespace/directory-leases.ts'
import { reserveBlock } from '../namespace/reserved-blocks.ts'
import { write } from './operation.ts'

/** So long the journal of a mount that died may wait to be handed in, in seconds. */
const RESERVED_SECONDS = 30 * 24 * 3600

export const reserveFirstBlock = write({
  method,
  command: record({ queueId: text, inodeId: int, block: locatedBlock }),
  prepare({ queueId, inodeId, replication }, context) {
    if (!context.principal.superuser) throw new FsError('NOT_PERMITTED', `${method.name} is for superusers`)
    if (replication < 1 || replication > REPLICATION_MAX) {
      throw new FsError('INVALID_ARGUMENT', `replication ${replication} is not in 1..${REPLICATION_MAX}`)
    }
    return { queueId, inodeId, block: context.place(context.drawIds(1), replication, []) }
  },
  apply(tx, context, { queueId, inodeId, block }) {
    requireQueue(tx, queueId)
    reserveBlock(tx, block.blockId, context.seconds + RESERVED_SECONDS)
    tx.tombstones.reserveFor(block.blockId, queueId, inodeId)
    return { block }
  },
})
