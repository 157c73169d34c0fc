/**
 * `failover`: the leader of a group is killed, or stopped where it is, again and again while clients write.
 * Measured is the time until a client that keeps trying has its first write done; afterwards every write that
 * was acknowledged must be there, none may have happened twice, and all members must have the same state.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { SeededRandom } from '../load/random.ts'
import { type Metrics, median } from '../report/metrics.ts'
import { LEVEL_MS, type Writer, whileWriting } from './checked-writers.ts'
import { removeTree } from './filled-tree.ts'
import { type Bench, defineWorkload } from './workload.ts'

const base = '/bench-failover'
const options = [
  { name: 'kills', type: 'count', minimum: 1, default: 20, sentence: 'How often the leader is killed.' },
  {
    name: 'how',
    type: 'choice',
    choices: ['kill', 'stop'],
    default: 'kill',
    sentence: 'Kill -9 the leader, or stop it where it is and let it go on later.',
  },
  { name: 'members', type: 'count', minimum: 3, default: 3, sentence: 'Namenodes of the group.' },
  { name: 'writers', type: 'count', minimum: 1, default: 8, sentence: 'Clients that write all the time.' },
  { name: 'pause', type: 'count', default: 1000, sentence: 'Longest time between two kills, in ms.' },
  { name: 'seed', type: 'count', default: 1, sentence: 'Of the moments of the kills.' },
] as const

/** How long a killed leader stays away, or stopped, in milliseconds. */
const AWAY_MS = 2_000

export const workload = defineWorkload({
  name: 'failover',
  sentence: 'Kill the leader of a group again and again, and time the first write after it.',
  options,
  datanodes: () => 0,
  namenodes: values => values.members,
  mustOwn: true,
  measure: (bench, values, repetition) =>
    whileWriting(bench, `${base}/${bench.run}-${repetition}`, values.writers, async prober =>
      metricsOf(await failAgainAndAgain(bench, values, repetition, prober)),
    ),
  async cleanUp(bench) {
    await removeTree(bench, base)
  },
})

/** Milliseconds from each kill to the first write that began after it. */
async function failAgainAndAgain(
  bench: Bench,
  values: { kills: number; how: string; pause: number; seed: number },
  repetition: number,
  prober: Writer,
): Promise<number[]> {
  const { cluster } = bench
  const random = new SeededRandom(values.seed * 31 + repetition)
  const times: number[] = []
  for (let kill = 0; kill < values.kills; kill++) {
    await sleep(random.below(values.pause + 1))
    // The session is that of a client at work: it has a connection to the leader.
    await prober.write()
    const role = `namenode-${await cluster.group.leader()}`
    const began = performance.now()
    if (values.how === 'stop') cluster.signal(role, 'SIGSTOP')
    const ended = values.how === 'stop' ? undefined : cluster.end(role, 'SIGKILL')
    await prober.write()
    times.push(performance.now() - began)
    bench.note(`${kill + 1}: ${role} away, first write after ${Math.round(times.at(-1) as number)} ms`)
    await ended
    await sleep(AWAY_MS)
    if (values.how === 'stop') cluster.signal(role, 'SIGCONT')
    else await cluster.startAgain(role)
    await cluster.group.untilLevel(LEVEL_MS)
  }
  return times
}

function metricsOf(times: readonly number[]): Metrics {
  const sorted = times.toSorted((a, b) => a - b)
  return {
    kills: times.length,
    medianMillis: median(times),
    p99Millis: sorted[Math.ceil(sorted.length * 0.99) - 1] as number,
    maxMillis: sorted.at(-1) as number,
    minMillis: sorted[0] as number,
  }
}
