/**
 * How random tests draw: from a seed that is printed with the way to run it again. It is the same in every
 * run, so that a change is judged by what it changes. HOPBINE_TEST_SEED sets another, or `fresh` draws one;
 * HOPBINE_TEST_RUNS multiplies the number of runs. Test only.
 */
import { argv, env } from 'node:process'

export interface RandomRuns {
  readonly seed: number
  readonly numRuns: number
}

/** HOPBINE_TEST_FULL=1, as in `scripts/soak --tests`: long tests take all their steps, on a quiet machine. */
export const IS_FULL_LENGTH = env.HOPBINE_TEST_FULL === '1'

const DEFAULT_SEED = 20_261_224

let told = false

/** Parameters for fast-check: the seed of this process and so many runs. */
export function randomRuns(runs: number): RandomRuns {
  if (!told) {
    told = true
    console.log(`# seed ${processSeed}, again: HOPBINE_TEST_SEED=${processSeed} node ${argv[1] ?? ''}`)
  }
  return { seed: processSeed, numRuns: Math.ceil(runs * Number(env.HOPBINE_TEST_RUNS ?? 1)) }
}

const processSeed = seedOf(env.HOPBINE_TEST_SEED)

function seedOf(text: string | undefined): number {
  if (text === undefined) return DEFAULT_SEED
  if (text === 'fresh') return Math.floor(Math.random() * 2 ** 31)
  if (!/^\d+$/.test(text)) throw new Error(`HOPBINE_TEST_SEED is a whole number or "fresh", not "${text}"`)
  return Number(text)
}

/** Repeatable numbers for tests that need no shrinking: xorshift with 32 bits (Marsaglia, 2003). */
export class SeededNumbers {
  #state: number

  constructor(seed: number) {
    // The state 0 would stay 0.
    this.#state = seed >>> 0 || 1
  }

  /** Uniform in 0 … `below` − 1. */
  next(below: number): number {
    let x = this.#state
    x ^= x << 13
    x ^= x >>> 17
    x ^= x << 5
    this.#state = x >>> 0
    return this.#state % below
  }
}
