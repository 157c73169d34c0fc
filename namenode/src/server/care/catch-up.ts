/**
 * How fresh this member's state is, and waiting until it is fresh enough. Age is measured on this member's
 * clock alone: once it has applied the read index that it asked the leader for at some moment, it has all
 * that was acknowledged before that moment (thesis 6.4).
 */
import type { Timers } from '@hopbine/common/base/host.ts'
import type { Freshness } from '@hopbine/common/protocol/member-reads.ts'
import type { Replica } from '../../replica/replica.ts'

/** Callers that wait at a time; more are told at once that the member is behind. */
const WAITING_MAX = 16_384

interface Waiter {
  readonly index: number
  /** The state must be that of this moment or a later one. */
  readonly sinceMs: number
  done(isFresh: boolean): void
}

export class CatchUp {
  readonly #replica: Replica
  readonly #timers: Timers
  readonly #waiting = new Set<Waiter>()
  /** Everything that was acknowledged before this moment is applied. */
  #freshMs = Number.NEGATIVE_INFINITY
  /** One question at a time; its index is infinite until the leader has answered. */
  #probe: { readonly askedMs: number; index: number } | undefined

  constructor(replica: Replica, timers: Timers) {
    this.#replica = replica
    this.#timers = timers
  }

  /** Calls back once, at once if it can: false if the state is not that fresh within `limitMs`. */
  wait(
    { atLeastIndex, maxStalenessMs = Number.POSITIVE_INFINITY }: Freshness,
    limitMs: number,
    done: Waiter['done'],
  ): void {
    const wanted = { index: atLeastIndex, sinceMs: this.#replica.clock.nowMs - maxStalenessMs }
    if (this.#has(wanted)) return done(true)
    if (this.#waiting.size >= WAITING_MAX) return done(false)
    const cancel = this.#timers.after(limitMs, () => waiter.done(false))
    const waiter: Waiter = {
      ...wanted,
      done: isFresh => {
        cancel()
        this.#waiting.delete(waiter)
        done(isFresh)
      },
    }
    this.#waiting.add(waiter)
    // Also for an index: the round of heartbeats that this causes brings the commit before the next tick
    // does.
    this.#ask()
  }

  until(freshness: Freshness, limitMs: number): Promise<boolean> {
    return new Promise(resolve => this.wait(freshness, limitMs, resolve))
  }

  /** Entries were applied. */
  applied(): void {
    if (this.#probe !== undefined && this.#probe.index <= this.#replica.machine.appliedIndex) {
      this.#freshMs = this.#probe.askedMs
      this.#probe = undefined
    }
    for (const waiter of this.#waiting) {
      if (this.#has(waiter)) waiter.done(true)
      else if (waiter.sinceMs > this.#freshMs) this.#ask()
    }
  }

  stop(): void {
    for (const waiter of this.#waiting) waiter.done(false)
  }

  #has({ index, sinceMs }: Omit<Waiter, 'done'>): boolean {
    return index <= this.#replica.machine.appliedIndex && sinceMs <= this.#freshMs
  }

  #ask(): void {
    if (this.#probe !== undefined) return
    const probe = { askedMs: this.#replica.clock.nowMs, index: Number.POSITIVE_INFINITY }
    this.#probe = probe
    this.#replica.readIndex(index => {
      if (index === undefined) this.#probe = undefined
      else {
        probe.index = index
        this.applied()
      }
    })
  }
}
