/** `voters`: what replication costs. The same creates and the same mix on one namenode and on three. */
import { ProcessCluster } from '../cluster/processes.ts'
import { Fleet, type Order } from '../load/fleet.ts'
import { SPOTIFY_MIX } from '../load/kinds/spotify.ts'
import { pinProcess } from '../machine/pin.ts'
import type { Values } from '../options.ts'
import { type Metrics, median } from '../report/metrics.ts'
import { fillTree, treeOf } from './filled-tree.ts'
import { measureLoad } from './measured-load.ts'
import { type Bench, defineWorkload } from './workload.ts'

const base = '/bench-voters'
const options = [
  {
    name: 'load',
    type: 'choice',
    choices: ['create', 'spotify'],
    default: 'create',
    sentence: 'What is compared.',
  },
  { name: 'files', type: 'count', minimum: 16, default: 200_000, sentence: 'Files created, or of the tree.' },
  { name: 'seconds', type: 'count', minimum: 1, default: 5, sentence: 'Of one turn of the mix.' },
  { name: 'rounds', type: 'count', minimum: 1, default: 5, sentence: 'Turns of each side.' },
  { name: 'in-flight', type: 'count', minimum: 1, default: 64, sentence: 'Calls in flight in total.' },
] as const
type Options = Values<typeof options>
type Work = Omit<Order, 'connections' | 'inFlight'>
/** `cpuMicros` and `fsyncs` are per operation. */
type Turn = Record<'errors' | 'rate' | 'cpuMicros' | 'fsyncs', number>

export const workload = defineWorkload({
  name: 'voters',
  sentence: 'Creates or the Spotify mix on three voters against one, in one run.',
  options,
  datanodes: () => 0,
  mustOwn: true,
  async measure(bench, values) {
    await using stack = new AsyncDisposableStack()
    const alone = await prepare(1, bench, values, stack)
    const group = await prepare(3, bench, values, stack)
    const rounds: Record<1 | 3, Turn>[] = []
    // In turns, since the speed of a shared machine changes by half within a minute. Round 0 warms up.
    for (let round = 0; round <= values.rounds; round++) {
      rounds.push({ 1: await takeTurn(alone, values, round), 3: await takeTurn(group, values, round) })
    }
    const middle = (of: (round: Record<1 | 3, Turn>) => number): number => median(rounds.slice(1).map(of))
    const metrics: Metrics = {
      errors: rounds.reduce((sum, round) => sum + round[1].errors + round[3].errors, 0),
      rateRatio: middle(round => round[3].rate / round[1].rate),
    }
    // The kernel counts CPU time in steps of 10 ms: a tiny run may show none.
    if (rounds.every(round => round[1].cpuMicros > 0)) {
      metrics.cpuRatio = middle(round => round[3].cpuMicros / round[1].cpuMicros)
    }
    for (const voters of [1, 3] as const) {
      metrics[`opsPerSecondByVoters.${voters}`] = middle(round => round[voters].rate)
      metrics[`cpuMicrosPerOpByVoters.${voters}`] = middle(round => round[voters].cpuMicros)
      metrics[`fsyncsPerOpByVoters.${voters}`] = middle(round => round[voters].fsyncs)
    }
    return metrics
  },
})

/** Servers and clients of their own, so that both sides begin with the same store. */
async function prepare(
  voters: number,
  outer: Bench,
  values: Options,
  stack: AsyncDisposableStack,
): Promise<Bench> {
  const cluster = await ProcessCluster.open({
    datanodes: 0,
    namenodes: voters,
    mustOwn: true,
    keep: false,
    transport: 'tcp',
  })
  stack.defer(() => cluster.close())
  const fleet = await Fleet.start(await cluster.door(), outer.fleet.size, outer.clientCore)
  stack.defer(() => fleet.stop())
  const bench = { ...outer, cluster, fleet, profile: undefined }
  if (values.load === 'spotify') await fillTree(bench, treeOf(base, values.files))
  if (outer.clientCore !== undefined) {
    const leader = voters === 1 ? 'namenode' : `namenode-${await cluster.group.leader()}`
    await pinProcess(cluster.pidOf(leader), 0)
  }
  return bench
}

async function takeTurn(bench: Bench, values: Options, round: number): Promise<Turn> {
  const connections = bench.fleet.size
  const work = (values.load === 'create' ? creates : mix)(values, round, connections)
  const { totals, use } = await measureLoad(bench, values.load, {
    ...work,
    connections,
    inFlight: values['in-flight'],
  })
  const { operations, elapsedMs, errors } = totals
  const rate = (operations * 1000) / elapsedMs
  return { errors, rate, cpuMicros: use.cpuMicros / operations, fsyncs: use.fsyncs / operations }
}

function creates(values: Options, round: number, clients: number): Work {
  const files = Math.ceil(values.files / values.rounds / clients)
  return {
    load: {
      name: 'mdtest',
      phase: 'create',
      base: `${base}-${round}`,
      layout: 'private',
      files,
      create: 'inline',
    },
  }
}

function mix({ files, seconds }: Options, round: number): Work {
  return {
    load: { name: 'spotify', shape: treeOf(base, files), run: `r${round}`, ownFiles: 2000, mix: SPOTIFY_MIX },
    seconds,
    warmUpSeconds: round === 0 ? seconds : 1,
    seed: round,
  }
}
