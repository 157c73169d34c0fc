/**
 * Server-side copy: which parts of a file datanodes can copy, and how one becomes part of another file. To
 * the namenode that is an ordinary write: a lease, a new block, a commit.
 */
import { inodePath } from '@hopbine/common/protocol/inode-path.ts'
import { FLAG } from '@hopbine/common/protocol/types.ts'
import { type BlockRange, copyBlock } from '../blocks/block-copy.ts'
import { clip, ExtentList, firstEndingAfter } from './extents.ts'
import type { Window } from './file-map.ts'
import { LeasedFile } from './leased-file.ts'
import { operatingError } from './open-block.ts'
import { blockOf } from './read-range.ts'
import type { Session } from './session.ts'

/** Shortest extent that is worth a block and three commands of its own, in bytes. */
export const SERVER_COPY_BYTES_MIN = 4 * 1024 * 1024
/** What is copied by reading and writing at a time, and the shortest hole that stays one, in bytes. */
export const COPY_PIECE_BYTES = 1024 * 1024

export type CopyStep =
  | { readonly kind: 'bytes' }
  | { readonly kind: 'hole'; readonly length: number }
  | ({ readonly kind: 'block' } & BlockRange)

/** How to begin copying the file from `start`, which lies in the window, up to `end`. */
export function nextCopyStep(window: Window, start: number, end: number): CopyStep {
  const until = Math.min(end, window.end)
  const bytes = { kind: 'bytes' } as const
  if (start < (window.inline?.length ?? 0)) return bytes
  const next = window.extents[firstEndingAfter(window.extents, start)]
  const extent = next === undefined ? undefined : clip(next, start, until)
  const holeBytes = (extent?.offset ?? until) - start
  if (holeBytes >= COPY_PIECE_BYTES) return { kind: 'hole', length: holeBytes }
  if (extent === undefined || holeBytes > 0 || extent.length < SERVER_COPY_BYTES_MIN) return bytes
  const { blockId, blockOffset, length } = extent
  return { kind: 'block', block: blockOf(window, blockId), offset: blockOffset, length }
}

/**
 * Puts the range, or as much as one block takes, at `offset` of a file that nobody is writing, durably.
 * Answers the bytes copied (0 for a file with inline content, which extents would replace), or the failure of
 * the datanodes, which has left the file as it was. Throws what the namenode refuses.
 */
export async function copyIntoFile(
  session: Session,
  range: BlockRange,
  inodeId: number,
  offset: number,
): Promise<number | Error> {
  const lease = await LeasedFile.append(session, inodePath(inodeId), {})
  let isComplete = false
  try {
    const { flags, size, blockSize } = lease.status
    if (flags & FLAG.inline && size > 0) return 0
    const length = Math.min(range.length, blockSize)
    const target = await lease.addBlock([], {})
    const failure = await operatingError(copyBlock(session.blocks, { ...range, length }, target))
    if (failure !== undefined) return failure
    const extents = new ExtentList()
    extents.add({ offset, length, blockId: target.blockId, blockOffset: 0 })
    await lease.complete(extents, {})
    isComplete = true
    return length
  } finally {
    if (!isComplete) await lease.abandon()
  }
}
