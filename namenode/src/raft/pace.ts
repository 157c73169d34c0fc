/**
 * How fast a member gets entries that were committed without it. Nobody waits for these, and reading, sending
 * and applying them takes processors and disks from those who do wait. So they go in step with the commits,
 * a multiple of them. After a tick without a commit nothing is held back: the group is idle, or it needs
 * this member for its quorum.
 */

/** Entries for each one that is committed: the member gains on the group at five times the rate of writes. */
const ENTRIES_PER_COMMIT = 6
/** The least of a tick leaves in so many messages at most: each costs the member an fsync. */
const PIECES_PER_TICK = 8

export class Pace {
  readonly #entriesPerTickMin: number
  #committedAtTick: number
  /** Entries that may be sent beside those that the commits of this tick allow; below 0 a debt. */
  #credit = Number.POSITIVE_INFINITY

  constructor(entriesPerTickMin: number, committed: number) {
    this.#entriesPerTickMin = entriesPerTickMin
    this.#committedAtTick = committed
  }

  /** Entries that the next message may carry; 0: it must wait. */
  allowance(committed: number): number {
    const left = this.#credit + this.#earned(committed)
    return left <= 0 ? 0 : Math.max(left, Math.ceil(this.#entriesPerTickMin / PIECES_PER_TICK))
  }

  noteSent(entries: number): void {
    this.#credit -= entries
  }

  /** A debt is carried over and a credit is not, so that no burst is saved up. */
  tick(committed: number): void {
    const earned = this.#earned(committed)
    const debt = Math.min(0, this.#credit + earned)
    this.#credit =
      earned === 0 ? Number.POSITIVE_INFINITY : debt + Math.max(0, this.#entriesPerTickMin - earned)
    this.#committedAtTick = committed
  }

  #earned(committed: number): number {
    return ENTRIES_PER_COMMIT * (committed - this.#committedAtTick)
  }
}
