/** `upcalls`: CPU time of a mount's daemon for all the requests of one create, stat or unlink. Needs root. */
import { open } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { CACHE_DRIFT_MS, CACHE_MS } from '@hopbine/common/protocol/cache-interest.ts'
import { Mounted } from '../integration/mounted.ts'
import { cpuMicrosOf } from '../machine/process-usage.ts'
import { act } from '../mount/actors.ts'
import { combineRuns, type Metrics } from '../report/metrics.ts'
import { defineWorkload } from './workload.ts'

const options = [
  { name: 'files', type: 'count', minimum: 1, default: 5_000, sentence: 'Files of one round.' },
  {
    name: 'rounds',
    type: 'count',
    minimum: 1,
    default: 5,
    sentence: 'Rounds of one daemon; the median counts.',
  },
] as const

/** Options of the mount, by the name in the metrics. */
const WAYS = { leased: [], sync: ['--sync'] } as const

export const workload = defineWorkload({
  name: 'upcalls',
  sentence: "CPU time of a mount's daemon for one create, uncached stat and unlink.",
  options,
  datanodes: () => 1,
  mustOwn: true,
  async measure(bench, { files, rounds }, repetition) {
    const measured: Metrics[] = []
    for (const [way, args] of Object.entries(WAYS)) {
      const mount = await Mounted.start(bench.cluster.home.path, ...args)
      try {
        for (let round = 0; round < rounds; round++) {
          measured.push(
            await oneRound(mount, way, mount.path(`${bench.run}-${way}-${repetition}-${round}`), files),
          )
        }
      } finally {
        await mount.remove()
      }
    }
    return combineRuns(measured)
  },
})

async function oneRound(mount: Mounted, way: string, folder: string, files: number): Promise<Metrics> {
  const metrics: Metrics = {}
  for (const action of ['create', 'stat', 'unlink'] as const) {
    // Until the kernel has to ask for every name.
    if (action !== 'create') await sleep(CACHE_MS + CACHE_DRIFT_MS)
    const before = await usageOf(mount)
    await act([action === 'stat' ? { action, folder, files, times: 1 } : { action, folder, files }])
    const after = await usageOf(mount)
    metrics[`daemonCpuMicros.${action}.${way}`] = (after.cpuMicros - before.cpuMicros) / files
    metrics[`upcalls.${action}.${way}`] = (after.upcalls - before.upcalls) / files
  }
  return metrics
}

/** So far, with all that was put off done. */
async function usageOf(mount: Mounted): Promise<{ cpuMicros: number; upcalls: number }> {
  await using top = await open(mount.directory)
  await top.sync()
  const upcalls = Object.values((await mount.figures()).operations).reduce((sum, { count }) => sum + count, 0)
  return { cpuMicros: await cpuMicrosOf(mount.pid), upcalls }
}
