/**
 * A clock for leases that a sleeping machine, a paused process or a clock that was set cannot make longer:
 * it is the monotonic clock, plus whatever the wall clock gains on that.
 */
import type { Clock } from './host.ts'

export interface Clocks {
  /** Milliseconds that never go back, but may stand still while the machine sleeps. */
  monotonicMs(): number
  /** Milliseconds since 1970, which somebody may set. */
  wallMs(): number
}

const REAL: Clocks = { monotonicMs: () => performance.now(), wallMs: () => Date.now() }

/** The wall clock goes in whole milliseconds, so it seems to fall behind by so much and to gain it again. */
const WALL_STEP_MS = 1.5

export class LeaseClock {
  readonly #clocks: Clocks
  /** The most that the wall clock was ahead of the monotonic one since it was last set back. */
  #aheadMs: number
  #offsetMs: number

  constructor(clocks: Clocks = REAL) {
    this.#clocks = clocks
    this.#offsetMs = -clocks.monotonicMs()
    this.#aheadMs = clocks.wallMs() + this.#offsetMs
  }

  static of(clock: Clock): LeaseClock {
    const wallMs = (): number => {
      const { seconds, nanos } = clock.wall()
      return seconds * 1000 + nanos / 1e6
    }
    return new LeaseClock({ monotonicMs: () => clock.monotonicMs(), wallMs })
  }

  /** Milliseconds since the clock was made; never less than have passed, but for a step of the wall clock. */
  get nowMs(): number {
    const monotonicMs = this.#clocks.monotonicMs()
    const gainedMs = this.#clocks.wallMs() - monotonicMs - this.#aheadMs
    if (gainedMs > 0) this.#offsetMs += gainedMs
    if (gainedMs > 0 || gainedMs < -WALL_STEP_MS) this.#aheadMs += gainedMs
    return monotonicMs + this.#offsetMs
  }
}
