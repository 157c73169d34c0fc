/** Has datanodes copy a range of one block into a new one. No byte of it passes through this process. */
import { FsError, isFsError } from '@hopbine/common/base/errors.ts'
import { BLOCK_FRAME, copyRequest, FAILED_NODE } from '@hopbine/common/protocol/block.ts'
import type { DatanodeAddress, LocatedBlock } from '@hopbine/common/protocol/types.ts'
import { failureOf } from '@hopbine/common/rpc/block-channel.ts'
import type { ValueOf } from '@hopbine/common/wire/codec.ts'
import type { BlockPool } from './block-pool.ts'

/** A datanode that copies and is silent so long counts as lost, in milliseconds. */
const SILENCE_MS = 30_000
/** Failures after which another member of the source is asked. */
const ELSEWHERE_CODES = ['BLOCK_NOT_FOUND', 'UNAVAILABLE', 'BUSY'] as const

/** `length` bytes from `offset` of a block on. */
export interface BlockRange {
  readonly block: LocatedBlock
  readonly offset: number
  readonly length: number
}

/**
 * Resolves when `target`, a new block, holds the range and is sealed at every member. Throws what the last
 * datanode asked failed with; the target is of no use then.
 */
export async function copyBlock(pool: BlockPool, range: BlockRange, target: LocatedBlock): Promise<void> {
  const { block, offset, length } = range
  let failure = new FsError('BLOCK_NOT_FOUND', `block ${block.blockId} has no member`)
  for (const node of block.members) {
    try {
      return await ask(pool, node, { source: { ...block, offset, length }, target })
    } catch (error) {
      if (!isFsError(error) || error.details[FAILED_NODE] !== undefined) throw error
      if (!ELSEWHERE_CODES.some(code => error.code === code)) throw error
      failure = error
    }
  }
  throw failure
}

async function ask(
  pool: BlockPool,
  node: DatanodeAddress,
  wanted: ValueOf<typeof copyRequest>,
): Promise<void> {
  const { promise: ended, resolve: end } = Promise.withResolvers<FsError | undefined>()
  const lent = await pool.lend(node, 'write', {
    frame(kind, _request, head): undefined {
      if (kind === BLOCK_FRAME.sealed) end(undefined)
      else if (kind === BLOCK_FRAME.failure) end(failureOf(head))
      else if (kind !== BLOCK_FRAME.copying)
        throw new FsError('BAD_FRAME', `frame kind ${kind} answers no copy`)
    },
    landed: () => end(new FsError('BAD_FRAME', 'an answer to a copy carries no data')),
    closed: end,
  })
  lent.channel.limitSilence(SILENCE_MS)
  lent.channel.send(BLOCK_FRAME.copy, lent.nextRequest(), copyRequest, wanted)
  const failure = await ended
  lent.release(failure === undefined)
  if (failure !== undefined) throw failure
}
