/**
 * `race`: programs on two mounts create, rename and remove the same names in one directory. The history of
 * each round must be linearizable, and no round may hang. Needs root and python3.
 */
import { mkdir } from 'node:fs/promises'
import { within } from '@hopbine/common/base/within.ts'
import { BenchError } from '../failure.ts'
import { Mounted } from '../integration/mounted.ts'
import { DONE } from '../sim/file-tree.ts'
import { checkHistory } from '../sim/linearizability.ts'
import { raceRound, violationLines } from './race-round.ts'
import { defineWorkload } from './workload.ts'

const options = [
  { name: 'calls', type: 'count', minimum: 1, default: 100_000, sentence: 'Calls of all programs together.' },
  { name: 'programs', type: 'count', minimum: 1, default: 2, sentence: 'Programs on each mount.' },
  { name: 'seed', type: 'count', default: 1, sentence: 'Of the calls.' },
  { name: 'directories', type: 'flag', sentence: 'Race for empty directories instead of files.' },
] as const

/** Calls that are judged together; the checker's work grows with their square. */
const ROUND_CALLS = 1_000
/** A round that takes longer counts as a deadlock, in milliseconds. */
const ROUND_MS_MAX = 120_000

export const workload = defineWorkload({
  name: 'race',
  sentence: 'Two mounts create and rename in one directory: no deadlock, history linearizable.',
  options,
  datanodes: () => 1,
  mustOwn: true,
  async measure(bench, { calls, programs, seed, directories }, repetition) {
    const home = bench.cluster.home.path
    const mounts = [await Mounted.start(home), await Mounted.start(home)] as const
    const name = `race-${bench.run}-${repetition}`
    const folders = mounts.flatMap(mount => Array<string>(programs).fill(mount.path(name)))
    const each = Math.ceil(Math.min(calls, ROUND_CALLS) / folders.length)
    const kind = directories ? 'directories' : 'files'
    const metrics = { errors: 0, operations: 0, changes: 0, slowestMillis: 0 }
    try {
      await mkdir(mounts[0].path(name))
      for (let round = 1; metrics.operations < calls; round++) {
        const racing = raceRound(folders, each, `${seed} ${repetition} ${round}`, kind)
        if (!(await within(racing, ROUND_MS_MAX))) throw new BenchError(`round ${round} hangs`)
        const history = await racing
        metrics.operations += each * folders.length
        for (const { answer, startMs, endMs = startMs } of history) {
          if (answer === DONE) metrics.changes += 1
          metrics.slowestMillis = Math.max(metrics.slowestMillis, endMs - startMs)
        }
        const verdict = checkHistory(history)
        if (verdict === 'linearizable') continue
        metrics.errors += 1
        bench.note([`round ${round} is ${verdict}:`, ...violationLines(history)].join('\n  '))
      }
      return metrics
    } finally {
      for (const mount of mounts) await mount.remove()
    }
  },
})
