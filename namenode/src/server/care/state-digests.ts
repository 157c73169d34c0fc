/**
 * Each member's side of the state check: a rolling checksum of the answers that it computes, which shows a
 * difference that commands have touched, and at each check the checksums of one slice of rows, which in time
 * show every other one.
 */

import { FsError, isFsError } from '@hopbine/common/base/errors.ts'
import type { StateCursor, StateDigest } from '@hopbine/common/protocol/replicas.ts'
import { crc32c } from '@hopbine/common/wire/crc32c.ts'
import { Writer } from '@hopbine/common/wire/writer.ts'
import { checkState } from '../../operations/check-state.ts'
import type { StateMachine } from '../../replica/state-machine.ts'
import { type Slice, StateSlices } from '../../store/state-slices.ts'

/** Digests of so many checks are kept; the oldest goes. */
const KEPT_MAX = 256
/** Answers are summed so many bytes at a time: the call costs more than the sum of one. */
const SUM_BYTES = 16 * 1024

export class StateDigests {
  readonly #slices: StateSlices
  readonly #kept = new Map<number, (StateDigest & Slice) | FsError>()
  #answers: number | undefined
  readonly #unsummed = new Writer()

  constructor(machine: StateMachine) {
    this.#slices = new StateSlices(machine.state.db)
    machine.afterCommand = (index, { operation, body }, { payload }) => {
      this.#unsummed.raw(payload)
      if (operation === checkState || this.#unsummed.position >= SUM_BYTES) this.#sum()
      if (operation !== checkState) return
      // Totals, sessions and leases reach their rows with the commit.
      machine.commit()
      this.#kept.set(index, this.#take(body as StateCursor))
      this.#answers = 0
      if (this.#kept.size > KEPT_MAX) this.#kept.delete(Math.min(...this.#kept.keys()))
    }
  }

  /** Throws UNAVAILABLE for a check that this store has not seen, INVALID_ARGUMENT for its cursor. */
  at(index: number): StateDigest & Slice {
    const digest = this.#kept.get(index) ?? new FsError('UNAVAILABLE', 'it is behind, or has just started')
    if (digest instanceof FsError) throw digest
    return digest
  }

  #sum(): void {
    if (this.#answers !== undefined) this.#answers = crc32c(this.#unsummed.view(), this.#answers)
    this.#unsummed.reset()
  }

  #take(from: StateCursor): (StateDigest & Slice) | FsError {
    try {
      return { format: this.#slices.format, answers: this.#answers, ...this.#slices.read(from) }
    } catch (error) {
      if (isFsError(error)) return error
      throw error
    }
  }
}
