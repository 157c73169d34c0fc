/** Callers that wait for a read index from the core, by the token that the core knows them by. */

/** Undefined: it cannot be told; ask again, or elsewhere. */
export type ReadIndexDone = (index: number | undefined) => void

/** A question to the leader, or its answer, may get lost: it is given up after so many ticks. */
const FORWARDED_TICKS = 10
/** Tokens begin anywhere below this, so that a late answer to an earlier process fits none of this one. */
const FIRST_TOKEN_MAX = 2 ** 48

export class ReadRequests {
  readonly #waiting = new Map<number, { readonly done: ReadIndexDone; ticksLeft: number }>()
  #lastToken: number

  /** `chance` is uniform in [0, 1). */
  constructor(chance: number) {
    this.#lastToken = Math.floor(chance * FIRST_TOKEN_MAX)
  }

  /** Returns the token. The leader's own requests end with its leadership at the latest. */
  add(done: ReadIndexDone, isLeader: boolean): number {
    this.#waiting.set(++this.#lastToken, {
      done,
      ticksLeft: isLeader ? Number.POSITIVE_INFINITY : FORWARDED_TICKS,
    })
    return this.#lastToken
  }

  settle(token: number, index: number | undefined): void {
    const request = this.#waiting.get(token)
    this.#waiting.delete(token)
    request?.done(index)
  }

  tick(): void {
    for (const [token, request] of this.#waiting) if (--request.ticksLeft < 0) this.settle(token, undefined)
  }

  dropAll(): void {
    for (const token of [...this.#waiting.keys()]) this.settle(token, undefined)
  }
}
