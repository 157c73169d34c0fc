/**
 * Serves one copy: a range of a block held here becomes a new sealed block, sent along its chain as a client
 * would send it. It reads no other member's copy, and ends when the one who asked has gone.
 */
import { FsError } from '@hopbine/common/base/errors.ts'
import { BLOCK_FRAME, type copyRequest, PACKET_BYTES_MAX, progress } from '@hopbine/common/protocol/block.ts'
import type { BlockChannel } from '@hopbine/common/rpc/block-channel.ts'
import type { ValueOf } from '@hopbine/common/wire/codec.ts'
import { BlockSink } from '../rewrite/block-sink.ts'
import { readOwn } from '../rewrite/block-source.ts'
import type { BlockService } from './service.ts'

/** Copies of one datanode at a time; more: BUSY. */
const COPIES_MAX = 16

/** Resolves when `sealed` was sent. BLOCK_NOT_FOUND when there is no good copy of the range here. */
export async function serveCopy(
  service: BlockService,
  channel: BlockChannel,
  request: number,
  { source, target }: ValueOf<typeof copyRequest>,
): Promise<void> {
  const { offset, length } = source
  if (offset < 0 || length <= 0) throw new FsError('INVALID_ARGUMENT', 'a copy needs a range')
  if (service.copies >= COPIES_MAX) throw new FsError('BUSY', `${COPIES_MAX} copies are under way`)
  service.copies += 1
  const memory = service.store.buffers.take(PACKET_BYTES_MAX)
  let sink: BlockSink | undefined
  try {
    for (let done = 0; done < length; done += PACKET_BYTES_MAX) {
      if (!channel.isOpen) return
      const bytes = memory.subarray(0, Math.min(length - done, PACKET_BYTES_MAX))
      if (!(await readOwn(service, source, offset + done, bytes))) {
        throw new FsError('BLOCK_NOT_FOUND', `no good copy of that range of block ${source.blockId} is here`)
      }
      // Only now: a datanode without the source leaves the new block to the next one.
      sink ??= await BlockSink.open(target)
      await sink.write(bytes)
      service.counters.copiedBytes.inc(bytes.length)
      channel.send(BLOCK_FRAME.copying, request, progress, { length: sink.length })
    }
    await sink?.seal()
    channel.send(BLOCK_FRAME.sealed, request, progress, { length })
  } finally {
    sink?.close()
    service.store.buffers.give(memory)
    service.copies -= 1
  }
}
