/**
 * Takes each datanode round the tombstones, a page with each heartbeat. Always starting at the first would
 * stall all nodes behind rows that wait for a dead one, and read a day of held ones again and again.
 */
import type { TombstoneTable } from '../store/tables/content-table.ts'

/** Tombstones looked at for one heartbeat. */
const PAGE_ROWS = 1000

export class TombstoneRounds {
  /** Last block looked at, by node; absent at the start of a round. */
  readonly #cursors = new Map<string, number>()

  /** Blocks that the node has yet to drop, of those that died at or before `since` (seconds since 1970). */
  next(tombstones: TombstoneTable, nodeId: string, since: number): number[] {
    const rows = tombstones.page(this.#cursors.get(nodeId) ?? 0, Number.MAX_SAFE_INTEGER, PAGE_ROWS)
    const last = rows[PAGE_ROWS - 1]
    if (last === undefined) this.#cursors.delete(nodeId)
    else this.#cursors.set(nodeId, last.blockId)
    return rows
      .filter(row => row.since <= since && !row.confirmed.split(' ').includes(nodeId))
      .map(row => row.blockId)
  }
}
