/**
 * Foreground load for workloads that measure a disturbance: creates at a fixed rate, whether earlier ones
 * were answered or not, so that a stall shows in as many waits as users would have.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { create, IF_EXISTS } from '@hopbine/common/protocol/metadata.ts'
import { RpcClient } from '@hopbine/common/rpc/client.ts'
import { Histogram } from '../load/histogram.ts'
import type { Metrics } from '../report/metrics.ts'
import type { Bench } from './workload.ts'

export const rateOption = {
  name: 'rate',
  type: 'count',
  minimum: 1,
  default: 2000,
  sentence: 'Creates a second, all the time.',
} as const

/** With so many unanswered, further creates wait, and their waiting counts. */
const IN_FLIGHT_MAX = 4096
const FILES_PER_DIRECTORY = 1000
const FILE = {
  mode: 0o644,
  ifExists: IF_EXISTS.fail,
  createParents: true,
  replication: 0,
  blockSize: 0,
  inline: Buffer.alloc(0),
}

export interface Disturbance {
  readonly folder: string
  /** Creates a second. */
  readonly rate: number
  /** Of load before the disturbance; the first quarter is the warm-up. */
  readonly seconds: number
  disturb(): Promise<Metrics>
}

/** The waits of creates before and during a disturbance, beside the figures that it tells itself. */
export async function measureDisturbance(
  bench: Bench,
  { folder, rate, seconds, disturb }: Disturbance,
): Promise<Metrics> {
  const session = new RpcClient(await bench.cluster.door())
  const inFlight = new Set<Promise<unknown>>()
  const [before, during] = [new Histogram(), new Histogram()]
  let waits = new Histogram()
  let [sent, errors] = [0, 0]
  const beganMs = performance.now()
  const dueMs = (): number => beganMs + (sent * 1000) / rate
  const send = (sinceMs: number, into: Histogram): void => {
    const path = `${folder}/${Math.floor(sent / FILES_PER_DIRECTORY)}/${sent}`
    const onError = ({ message }: Error): void => {
      if (errors++ === 0) bench.note(`failed: ${message}`)
    }
    const call: Promise<unknown> = session
      .call(create, { ...FILE, path })
      .then(() => into.record(performance.now() - sinceMs), onError)
      .finally(() => inFlight.delete(call))
    inFlight.add(call)
  }
  const timer = setInterval(() => {
    for (; dueMs() <= performance.now() && inFlight.size < IN_FLIGHT_MAX; sent++) send(dueMs(), waits)
  }, 1)
  try {
    await sleep(seconds * 250)
    waits = before
    await sleep(seconds * 750)
    waits = during
    const told = await disturb()
    clearInterval(timer)
    await Promise.all(inFlight)
    const [p99MillisBefore, p99MillisDuring] = [before.quantileMillis(0.99), during.quantileMillis(0.99)]
    const ratio = p99MillisBefore === 0 ? {} : { p99Ratio: p99MillisDuring / p99MillisBefore }
    return { errors, ...told, p99MillisBefore, p99MillisDuring, ...ratio, maxMillisDuring: during.maxMillis }
  } finally {
    clearInterval(timer)
    session.close()
  }
}
