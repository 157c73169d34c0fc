/**
 * Blocks that are written before a file has them. Each is a tombstone that begins in the future: no datanode
 * may drop it before, and it goes by itself if its writer dies.
 */
import type { CommandContext, Tx } from '../store/tx.ts'

export function reserveBlock(tx: Tx, blockId: number, untilSeconds: number): void {
  tx.tombstones.insert(blockId, untilSeconds)
  tx.meta.used(blockId)
}

/** The reserved block is not needed any more. */
export function giveUpBlock(tx: Tx, context: CommandContext, blockId: number): void {
  const reserved = tx.tombstones.get(blockId)
  if (reserved === undefined || reserved.since <= context.seconds) return
  tx.tombstones.delete(blockId)
  tx.tombstones.insert(blockId, context.seconds)
}

export function takeReservedBlock(tx: Tx, blockId: number, inodeId: number): void {
  tx.tombstones.delete(blockId)
  tx.blocks.insert(blockId, inodeId)
  tx.sessions.blockAdded(inodeId)
}
