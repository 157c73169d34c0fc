/** `rest`: small requests to the REST service over HTTPS, each authenticated by an API key. */
import { Agent, request } from 'node:https'
import { setTimeout as sleep } from 'node:timers/promises'
import { FileSystem } from '@hopbine/client/index.ts'
import { addUser } from '../cluster/platform.ts'
import { startService } from '../cluster/service-process.ts'
import { BenchError } from '../failure.ts'
import { Histogram } from '../load/histogram.ts'
import { cpuMicrosOf } from '../machine/process-usage.ts'
import { type Metrics, timed } from '../report/metrics.ts'
import { defineWorkload } from './workload.ts'

const options = [
  {
    name: 'requests',
    type: 'count',
    minimum: 1,
    default: 40_000,
    sentence: 'Stat requests that are measured.',
  },
  {
    name: 'connections',
    type: 'count',
    minimum: 1,
    default: 32,
    sentence: 'How many are sent side by side.',
  },
  { name: 'mixed', type: 'count', minimum: 1, default: 2000, sentence: 'Requests of the mix.' },
  { name: 'rate', type: 'count', minimum: 1, default: 100, sentence: 'Requests of the mix in a second.' },
] as const

/** Files that there are, and people who ask for them. */
const FILES = 50
const PEOPLE = 8
const CONTENT = Buffer.alloc(4096, 'x')

type Ask = readonly [method: string, path: string, body?: object]
/** Sends the request of a kind that has this number; a refusal ends the run. */
type Send = (kind: (at: number) => Ask, at: number) => Promise<void>

const stat = (at: number): Ask => ['GET', `/files/stat?path=Resources/${at % FILES}`]
const download = (at: number): Ask => ['GET', `/files/content?path=Resources/${at % FILES}`]
const uploadTo =
  (dataset: string) =>
  (at: number): Ask => ['PUT', `/files/content?path=${dataset}/${at}&overwrite=true`, CONTENT]
const MIX: readonly ((at: number) => Ask)[] = [
  stat,
  download,
  stat,
  uploadTo('Logs'),
  stat,
  () => ['GET', '/files?path=Resources'],
  () => ['GET', '/datasets'],
  stat,
  () => ['GET', '/members'],
  at => ['PATCH', '/datasets/Models', { description: `version ${at}` }],
]

export const workload = defineWorkload({
  name: 'rest',
  sentence: 'Authenticated requests to the REST service: stat at full speed, and a mix at a steady rate.',
  options,
  datanodes: () => 1,
  mustOwn: true,
  async measure({ cluster, run }, { requests, connections, mixed, rate }, repetition) {
    await using service = await startService(cluster.home)
    using operator = await FileSystem.connect({ home: cluster.home.path })
    using parts = new DisposableStack()
    const agent = parts.adopt(new Agent({ keepAlive: true, ca: service.ca }), own => own.destroy())
    const send = await openProject(operator, agent, service.url, `r${run}${repetition}`.replace(/\W/g, ''))
    await flood(FILES, 4, at => send(uploadTo('Resources'), at))
    const stats = (count: number) => flood(count, connections, at => send(stat, at))
    const cpuMicros = async () => ({
      service: await cpuMicrosOf(service.process.pid),
      namenodes: (await Promise.all(cluster.namenodePids.map(cpuMicrosOf))).reduce((sum, each) => sum + each),
    })
    await stats(requests / 4)
    const before = await cpuMicros()
    const elapsedMs = await timed(() => stats(requests))
    const after = await cpuMicros()
    for (const kind of MIX) await send(kind, 0)
    return {
      errors: 0,
      statsPerSecond: (requests * 1000) / elapsedMs,
      serviceCpuMicrosPerStat: (after.service - before.service) / requests,
      namenodeCpuMicrosPerStat: (after.namenodes - before.namenodes) / requests,
      ...(await steadyMix(send, mixed, rate)),
    }
  },
})

async function openProject(operator: FileSystem, agent: Agent, url: string, name: string): Promise<Send> {
  const people = await Promise.all(
    Array.from({ length: PEOPLE }, (_, at) => addUser(operator, url, `${name}-${at}`)),
  )
  const below =
    (base: string): Send =>
    (kind, at) =>
      new Promise((resolve, reject) => {
        const [method, path, body] = kind(at)
        const isBytes = Buffer.isBuffer(body)
        const type = body && { 'content-type': isBytes ? 'application/octet-stream' : 'application/json' }
        const headers = { authorization: `Bearer ${people[at % PEOPLE]?.key}`, ...type }
        const sent = request(base + path, { agent, method, headers }, answer => {
          if (Number(answer.statusCode) >= 300)
            reject(new BenchError(`${method} ${path}: ${answer.statusCode}`))
          answer.on('end', resolve).on('error', reject).resume()
        })
        sent.on('error', reject).end(isBytes ? body : JSON.stringify(body))
      })
  await below(`${url}/api/v1`)(() => ['POST', '/projects', { name }], 0)
  const send = below(`${url}/api/v1/projects/${name}`)
  for (const person of people.slice(1))
    await send(() => ['POST', '/members', { user: person.name, role: 'owner' }], 0)
  return send
}

async function flood(count: number, lanes: number, send: (at: number) => Promise<void>): Promise<void> {
  let next = 0
  const lane = async () => {
    while (next < count) await send(next++)
  }
  await Promise.all(Array.from({ length: lanes }, lane))
}

/** Times count from when a request was due, so a stall is charged to every request that it delays. */
async function steadyMix(send: Send, count: number, perSecond: number): Promise<Metrics> {
  const times = new Histogram()
  const began = performance.now()
  const one = async (at: number) => {
    const due = began + (at * 1000) / perSecond
    await sleep(Math.max(0, due - performance.now()))
    const from = Math.min(due, performance.now())
    await send(MIX[at % MIX.length] ?? stat, at)
    times.record(performance.now() - from)
  }
  await flood(count, perSecond, one)
  return { mixedP50Millis: times.quantileMillis(0.5), mixedP99Millis: times.quantileMillis(0.99) }
}
