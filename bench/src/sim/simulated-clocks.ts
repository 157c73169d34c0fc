/**
 * The clocks of the simulated machines. Each runs at its own speed, its wall clock is set forwards and
 * backwards, and its monotonic clock stands still while the machine is suspended. Members read them through
 * the `LeaseClock` that namenodes use.
 */
import { LeaseClock } from '@hopbine/common/base/lease-clock.ts'
import { Chance } from './chance.ts'
import type { VirtualTime } from './virtual-time.ts'

/** Jumps are log-uniform from a millisecond to a day. */
const JUMP_MS_MAX = 24 * 3600 * 1000

export class SimulatedClock {
  readonly #lease: LeaseClock
  readonly #rate: number
  #wallOffsetMs = 0
  #suspendedMs = 0
  /** The wall clock was set back since it was last read. */
  isSetBack = false

  /** `rate` is how fast it goes: 1 is true. */
  constructor(time: VirtualTime, rate: number) {
    this.#rate = rate
    this.#lease = new LeaseClock({
      monotonicMs: () => time.nowMs * rate - this.#suspendedMs,
      wallMs: () => time.nowMs * rate + this.#wallOffsetMs,
    })
  }

  get nowMs(): number {
    this.isSetBack = false
    return this.#lease.nowMs
  }

  /** Sets the wall clock; backwards if negative. */
  jump(byMs: number): void {
    this.#wallOffsetMs += byMs
    this.isSetBack ||= byMs < 0
  }

  /** The machine wakes up, and its monotonic clock has missed so much true time. */
  resume(afterMs: number): void {
    this.#suspendedMs += afterMs * this.#rate
    // Read at once, so that a later jump cannot hide it.
    void this.nowMs
  }
}

/** Draws from a chance of its own, so that a seed's other faults do not depend on these. */
export class ClockFaults {
  readonly counts = { 'clock-jump': 0, suspend: 0 }
  readonly #time: VirtualTime
  readonly #chance: Chance
  readonly #untilMs: number

  constructor(time: VirtualTime, seed: number, untilMs: number) {
    this.#time = time
    this.#chance = new Chance(~seed)
    this.#untilMs = untilMs
  }

  /** The clock of a new machine; every second one jumps. */
  add(rate: number): SimulatedClock {
    const clock = new SimulatedClock(this.#time, rate)
    if (this.#chance.happens(0.5)) this.#jumpLater(clock, 300 * 30 ** this.#chance.fraction())
    return clock
  }

  /**
   * A pause ends, and one of the two clocks has missed it. Never both: leases assume that a pause shows
   * on one of them (docs/consistency.md).
   */
  endPause(clock: SimulatedClock, pausedMs: number): void {
    const fault = clock.isSetBack || this.#chance.happens(0.5) ? 'clock-jump' : 'suspend'
    this.counts[fault] += 1
    if (fault === 'suspend') clock.resume(pausedMs)
    else clock.jump(-pausedMs)
  }

  #jumpLater(clock: SimulatedClock, meanWaitMs: number): void {
    this.#time.after(this.#chance.wait(meanWaitMs), () => {
      if (this.#time.nowMs > this.#untilMs) return
      clock.jump((this.#chance.happens(0.5) ? -1 : 1) * JUMP_MS_MAX ** this.#chance.fraction())
      this.counts['clock-jump'] += 1
      this.#jumpLater(clock, meanWaitMs)
    })
  }
}
