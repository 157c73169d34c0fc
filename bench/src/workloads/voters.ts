/** `voters`: what replication costs. The same creates and the same mix on one namenode and on three. */
import { ProcessCluster } from '../cluster/processes.ts'
import { Fleet } from '../load/fleet.ts'
import { SPOTIFY_MIX } from '../load/kinds/spotify.ts'
import { pinProcess } from '../machine/pin.ts'
import type { Values } from '../options.ts'
import type { Metrics } from '../report/metrics.ts'
import { fillTree, treeOf } from './filled-tree.ts'
import { type Measured, measureLoad } from './measured-load.ts'
import { type Bench, defineWorkload } from './workload.ts'

const base = '/bench-voters'
const IN_FLIGHT = 64
const options = [
  {
    name: 'load',
    type: 'choice',
    choices: ['create', 'spotify'],
    default: 'create',
    sentence: 'What is compared.',
  },
  { name: 'files', type: 'count', minimum: 16, default: 200_000, sentence: 'Files created, or of the tree.' },
  { name: 'seconds', type: 'count', minimum: 1, default: 10, sentence: 'Of the mix, and of its warm-up.' },
] as const

export const workload = defineWorkload({
  name: 'voters',
  sentence: 'Creates or the Spotify mix on three voters against one, in one run.',
  options,
  datanodes: () => 0,
  mustOwn: true,
  async measure(bench, values) {
    const one = await measureWith(1, bench, values)
    const three = await measureWith(3, bench, values)
    const metrics: Metrics = { errors: one.errors + three.errors, rateRatio: three.rate / one.rate }
    // The kernel counts CPU time in steps of 10 ms: a tiny run may show none.
    if (one.cpuMicros > 0) metrics.cpuRatio = three.cpuMicros / one.cpuMicros
    for (const { voters, rate, cpuMicros, fsyncs } of [one, three]) {
      metrics[`opsPerSecondByVoters.${voters}`] = rate
      metrics[`cpuMicrosPerOpByVoters.${voters}`] = cpuMicros
      metrics[`fsyncsPerOpByVoters.${voters}`] = fsyncs
    }
    return metrics
  },
})

/** On servers of its own, so that every measurement begins with the same empty store. */
async function measureWith(voters: number, outer: Bench, values: Values<typeof options>) {
  await using stack = new AsyncDisposableStack()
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
  if (outer.clientCore !== undefined) {
    const leader = voters === 1 ? 'namenode' : `namenode-${await cluster.group.leader()}`
    await pinProcess(cluster.pidOf(leader), 0)
  }
  const { totals, use } = await (values.load === 'create' ? creates : mix)(bench, values)
  const { operations, elapsedMs, errors } = totals
  const rate = (operations * 1000) / elapsedMs
  return { voters, errors, rate, cpuMicros: use.cpuMicros / operations, fsyncs: use.fsyncs / operations }
}

async function creates(bench: Bench, values: Values<typeof options>): Promise<Measured> {
  const { size } = bench.fleet
  const run = (folder: string, files: number): Promise<Measured> =>
    measureLoad(bench, 'create', {
      load: {
        name: 'mdtest',
        phase: 'create',
        base: folder,
        layout: 'private',
        files: Math.ceil(files / size),
        create: 'inline',
      },
      connections: size,
      inFlight: IN_FLIGHT,
    })
  await run(`${base}-warm-up`, values.files / 4)
  return run(base, values.files)
}

async function mix(bench: Bench, { files, seconds }: Values<typeof options>): Promise<Measured> {
  const shape = treeOf(base, files)
  await fillTree(bench, shape)
  return measureLoad(bench, 'spotify', {
    load: { name: 'spotify', shape, run: bench.run, ownFiles: 2000, mix: SPOTIFY_MIX },
    connections: bench.fleet.size,
    inFlight: IN_FLIGHT,
    seconds,
    warmUpSeconds: seconds,
  })
}
