/**
 * `hopbine bench partitions`: real namenodes in network namespaces, whose leader is killed, stopped or cut
 * off round after round. Each round's history is checked for linearizability and its failover is timed; at
 * the end the members' states are compared.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { loadavg } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { verifyReplicas } from '@hopbine/client/replicas/verify.ts'
import { mkdir } from '@hopbine/common/protocol/metadata.ts'
import type { RpcClient } from '@hopbine/common/rpc/client.ts'
import { BenchError, UsageError } from '../failure.ts'
import { SeededRandom } from '../load/random.ts'
import { optionLines, parseOptions, type Values } from '../options.ts'
import { median } from '../report/metrics.ts'
import type { History } from '../sim/history.ts'
import { checkHistory } from '../sim/linearizability.ts'
import { FAULTS } from './faults.ts'
import { networkHindrance } from './network.ts'
import { PartedGroup } from './parted-group.ts'
import { TreeClients } from './tree-clients.ts'

export const OPTIONS = [
  { name: 'rounds', type: 'count', default: 3, minimum: 1, sentence: 'How often each fault is made.' },
  { name: 'faults', type: 'text', default: Object.keys(FAULTS).join(','), sentence: 'Which faults.' },
  { name: 'members', type: 'count', default: 3, minimum: 3, sentence: 'Namenodes of the group.' },
  { name: 'lease-reads', type: 'flag', sentence: 'Leaders answer reads under a lease.' },
  { name: 'seed', type: 'count', default: 1, sentence: 'Of the calls and the moments of the faults.' },
  { name: 'histories', type: 'text', sentence: 'Folder for what the clients did and saw, a file a round.' },
  { name: 'json', type: 'flag', sentence: 'Print the report as JSON.' },
] as const
type Options = Values<typeof OPTIONS>

/** Clients work for one to two times so long before a fault, and so long after the failover, in ms. */
const CALM_MS = 300
/** How long members may take to catch up, in milliseconds. */
const LEVEL_MS = 60_000

export interface PartitionsReport {
  readonly options: Options
  /** Of the machine, over the last five minutes. */
  readonly load: number | undefined
  readonly answered: number
  /** Rounds after which the term was a later one: the fault did hit. */
  readonly elections: number
  readonly violations: readonly string[]
  /** From the fault to the first write that began after it. */
  readonly failover: Record<string, { medianMillis: number; p99Millis: number }>
}

/** Resolves to the exit code: 1 for any violation. */
export async function runPartitions(args: readonly string[]): Promise<number> {
  const print = (lines: string[]): unknown => process.stdout.write(`${lines.join('\n')}\n`)
  if (args.includes('--help')) {
    print(['Usage: hopbine bench partitions [OPTIONS]', 'Kills, stops and cuts off real leaders.', ''])
    print(optionLines(OPTIONS))
    return 0
  }
  const options = parseOptions(OPTIONS, args)
  const report = await measurePartitions(options, text => process.stderr.write(`${text}\n`))
  print(options.json ? [JSON.stringify(report)] : linesOf(report))
  return report.violations.length > 0 ? 1 : 0
}

function linesOf({ answered, elections, violations, failover }: PartitionsReport): string[] {
  return [
    `${elections} leaders deposed, ${answered} calls answered, ${violations.length} violations`,
    ...violations,
    ...Object.entries(failover).map(
      ([fault, { medianMillis, p99Millis }]) =>
        `  ${fault.padEnd(10)} first write: median ${medianMillis} ms, p99 ${p99Millis} ms`,
    ),
  ]
}

/** Throws BenchError where no namespaces can be made, or the group does not recover. */
export async function measurePartitions(
  options: Options,
  tell: (text: string) => void,
): Promise<PartitionsReport> {
  const unknown = options.faults.split(',').find(name => !Object.hasOwn(FAULTS, name))
  if (unknown !== undefined) {
    throw new UsageError(`there is no fault "${unknown}": choose from ${Object.keys(FAULTS).join(', ')}`)
  }
  const hindrance = networkHindrance()
  if (hindrance !== undefined) throw new BenchError(hindrance)
  const group = await PartedGroup.found(options.members, options['lease-reads'] ? ['--lease-reads'] : [])
  const rpc = group.client()
  let isSound = false
  try {
    await group.open()
    const report = await playAll({ group, rpc, random: new SeededRandom(options.seed) }, options, tell)
    isSound = report.violations.length === 0
    return report
  } finally {
    rpc.close()
    await group.close(!isSound)
    if (!isSound) tell(`logs and histories are kept in ${group.home.path}`)
  }
}

interface Stage {
  readonly group: PartedGroup
  readonly rpc: RpcClient
  readonly random: SeededRandom
}

async function playAll(
  stage: Stage,
  options: Options,
  tell: (text: string) => void,
): Promise<PartitionsReport> {
  const times = new Map(options.faults.split(',').map(fault => [fault, [] as number[]]))
  const folder = options.histories ?? join(stage.group.home.path, 'histories')
  mkdirSync(folder, { recursive: true })
  const violations: string[] = []
  let [answered, elections] = [0, 0]
  for (let round = 1; round <= options.rounds; round++) {
    for (const [fault, millis] of times) {
      const name = `${fault}-${round}`
      const { history, failoverMs, hasElected } = await play(stage, fault, `/${name}`)
      writeFileSync(
        join(folder, `${name}.jsonl`),
        history.events.map(event => `${JSON.stringify(event)}\n`).join(''),
      )
      const verdict = checkHistory(history.calls)
      if (verdict !== 'linearizable') violations.push(`${name}: the history is ${verdict}`)
      if (history.events.some(({ type }) => type === 'info')) violations.push(`${name}: a write was given up`)
      millis.push(failoverMs)
      answered += history.events.filter(({ type }) => type === 'ok').length
      if (hasElected) elections += 1
      tell(`${name}: first write after ${failoverMs} ms, ${history.calls.length} calls, ${verdict}`)
    }
  }
  violations.push(...(await differences(stage)))
  const failover: PartitionsReport['failover'] = {}
  for (const [fault, millis] of times) {
    const p99Millis = millis.toSorted((a, b) => a - b)[Math.ceil(millis.length * 0.99) - 1] as number
    failover[fault] = { medianMillis: median(millis), p99Millis }
  }
  return { options, load: loadavg()[1], answered, elections, violations, failover }
}

async function play(
  { group, rpc, random }: Stage,
  fault: string,
  root: string,
): Promise<{ history: History; failoverMs: number; hasElected: boolean }> {
  const write = (path: string): Promise<unknown> => rpc.call(mkdir, { path, mode: 0o755 })
  const newestTerm = async (): Promise<number> => {
    const answers = await Promise.all(group.members.numbers.map(member => group.members.ask(member)))
    return Math.max(...answers.map(answer => answer?.term ?? 0))
  }
  await write(root)
  const term = await newestTerm()
  const clients = new TreeClients(group, root, random)
  try {
    await sleep(CALM_MS + random.below(CALM_MS))
    const leader = await group.members.leader()
    const beganMs = performance.now()
    const undo = await FAULTS[fault]?.(group, leader)
    let failoverMs: number
    try {
      await write(`${root}-after`)
      failoverMs = Math.round(performance.now() - beganMs)
      await sleep(CALM_MS)
    } finally {
      await undo?.()
    }
    await group.members.untilLevel(LEVEL_MS)
    await clients.finish(rpc)
    return { history: clients.history, failoverMs, hasElected: (await newestTerm()) > term }
  } finally {
    await clients.stop()
  }
}

/** A member that differed on the way has been rebuilt since: only the logs still tell. */
async function differences({ group, rpc }: Stage): Promise<string[]> {
  const deadline = performance.now() + LEVEL_MS
  let { findings } = await verifyReplicas(rpc)
  // Connections that the last fault broke may keep a member out of a comparison.
  while (findings.length > 0 && performance.now() < deadline) {
    await sleep(CALM_MS)
    findings = (await verifyReplicas(rpc)).findings
  }
  const alarmed = group.members.numbers.filter(member =>
    /replica-differs|replicas-disagree/.test(readFileSync(group.home.logFile(`namenode-${member}`), 'utf8')),
  )
  return [...findings, ...alarmed.map(member => `member ${member} raised an alarm about differing states`)]
}
