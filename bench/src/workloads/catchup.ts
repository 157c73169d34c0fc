/** `catchup`: a follower is away while clients write, and comes back while they go on. */
import { LEVEL_MS } from './checked-writers.ts'
import { removeTree } from './filled-tree.ts'
import { measureDisturbance, rateOption } from './steady-creates.ts'
import { defineWorkload } from './workload.ts'

const base = '/bench-catchup'
/** Seldom, or the looking would be the disturbance. In milliseconds. */
const LOOK_MS = 250
const options = [
  { name: 'seconds', type: 'count', minimum: 1, default: 60, sentence: 'How long the follower is away.' },
  rateOption,
] as const

export const workload = defineWorkload({
  name: 'catchup',
  sentence: 'Time a follower that catches up, and what it costs those who write meanwhile.',
  options,
  datanodes: () => 0,
  namenodes: () => 3,
  mustOwn: true,
  async measure(bench, { seconds, rate }, repetition) {
    const { cluster } = bench
    const away = ((await cluster.group.leader()) % 3) + 1
    const leftAt = (await cluster.status()).appliedIndex
    await cluster.end(`namenode-${away}`, 'SIGKILL')
    const disturb = async () => {
      await cluster.startAgain(`namenode-${away}`)
      const beganMs = performance.now()
      const missedEntries = (await cluster.status()).appliedIndex - leftAt
      await cluster.group.untilLevel(LEVEL_MS + seconds * 1000, LOOK_MS)
      const catchUpSeconds = (performance.now() - beganMs) / 1000
      // What was written meanwhile belongs to the disturbance too.
      await cluster.group.untilLevel(LEVEL_MS + seconds * 1000, LOOK_MS)
      return { missedEntries, catchUpSeconds, catchUpRatio: missedEntries / catchUpSeconds / rate }
    }
    return measureDisturbance(bench, { folder: `${base}/${bench.run}-${repetition}`, rate, seconds, disturb })
  },
  cleanUp: bench => removeTree(bench, base),
})
