/**
 * One run of real replicas from a seed: faults, then quiet. At its end every call is answered, the history is
 * linearizable, and all stores are equal and sound: totals, foreign keys and the packed table, as `fsck` has
 * it.
 */

import { setImmediate as nextTurn } from 'node:timers/promises'
import type { MemberId, Message } from '@hopbine/namenode/raft/messages.ts'
import { stateHash } from '@hopbine/namenode/store/state-hash.ts'
import { checkState } from '@hopbine/namenode/store/verify.ts'
import { Chance } from '../chance.ts'
import type { TreeCall } from '../file-tree.ts'
import { History } from '../history.ts'
import { checkHistory } from '../linearizability.ts'
import { SimulatedNetwork } from '../simulated-network.ts'
import { type SimulationOptions, type SimulationReport, violationOf } from '../simulation.ts'
import { ALL_LISTINGS, TreeCalls } from '../tree-calls.ts'
import { Violation } from '../violation.ts'
import { VirtualTime } from '../virtual-time.ts'
import { makeFaults } from './replica-faults.ts'
import { ReplicaMachine, type World } from './replica-machine.ts'
import { ReplicaSession } from './replica-session.ts'

const CLIENTS = 4
/** Quiet time in which everything must come right, and that for the last reads, in milliseconds. */
const QUIET_MS = 20_000
const LAST_READS_MS = 5000

export async function simulateReplicas({
  seed,
  seconds,
  callsPerSecond,
}: SimulationOptions): Promise<SimulationReport> {
  const run = new Run(seed)
  const { time, machines, leaders, replies } = run.world
  let violation: SimulationReport['violation']
  try {
    await run.play(seconds * 1000, (CLIENTS * 1000) / callsPerSecond)
  } catch (error) {
    violation = { ...violationOf(error as Error), atMs: time.nowMs }
  }
  for (const machine of machines.values()) machine.crash('kill')
  const { calls, events } = run.history
  const answered = calls.filter(({ endMs }) => endMs !== undefined).length
  return {
    ...{ seed, voters: machines.size, violation, simulatedMs: time.nowMs, events: time.events },
    ...{ elections: leaders.size, committed: replies.size, faults: run.faults, history: events },
    ...{ calls: calls.length, answered, undecided: calls.length - answered },
    repeated: run.sessions.reduce((sum, { repeated }) => sum + repeated, 0),
  }
}

class Run {
  readonly world: World
  readonly history = new History()
  readonly faults: Record<string, number> = {}
  readonly sessions: readonly ReplicaSession[]
  readonly #calls: TreeCalls
  #failure: Error | undefined

  constructor(seed: number) {
    const chance = new Chance(seed)
    const time = new VirtualTime()
    const machines = new Map<MemberId, ReplicaMachine>()
    const network = new SimulatedNetwork(time, chance, ({ message }) => {
      const machine = machines.get(message.to)
      machine?.later(0, () => machine.replica?.step(message as Message))
    })
    this.world = {
      ...{ time, chance, network, machines, leaders: new Map(), replies: new Map() },
      voters: chance.happens(0.7) ? [1, 2, 3] : [1, 2, 3, 4, 5],
      leaseReads: chance.happens(0.3),
      count: fault => {
        this.faults[fault] = (this.faults[fault] ?? 0) + 1
      },
      fail: error => {
        this.#failure ??= error
      },
    }
    for (const id of this.world.voters) machines.set(id, new ReplicaMachine(id, this.world))
    this.sessions = Array.from({ length: CLIENTS }, (_, at) => new ReplicaSession(this.world, at + 1))
    this.#calls = new TreeCalls('', chance)
  }

  /** Throws what goes wrong. A client rests for `restMs` between two calls, on average. */
  async play(faultsMs: number, restMs: number): Promise<void> {
    const { time, chance, machines, fail } = this.world
    const work = async (process: number): Promise<void> => {
      for (; time.nowMs < faultsMs; await time.sleep(chance.wait(restMs)))
        await this.#make(process, this.#calls.any())
    }
    for (const process of this.sessions.keys()) work(process).catch(fail)
    makeFaults(this.world, faultsMs)
    await this.#runFor(faultsMs + QUIET_MS)
    for (const [process, call] of ALL_LISTINGS.entries()) this.#make(process, call).catch(fail)
    await this.#runFor(LAST_READS_MS)
    const verdict = checkHistory(this.history.calls)
    if (verdict !== 'linearizable') throw new Violation('linearizability', `the history is ${verdict}`)
    if (new Set([...machines.values()].map(digestOf)).size > 1)
      throw new Violation('digest', 'the stores differ')
  }

  async #runFor(ms: number): Promise<void> {
    const { time } = this.world
    for (const endMs = time.nowMs + ms; time.runNext(endMs); ) {
      // Whatever promises the event has settled go on before the next one, so that the order is the seed's.
      await nextTurn()
      if (this.#failure !== undefined) throw this.#failure
    }
    if (this.history.calls.some(({ endMs }) => endMs === undefined))
      throw new Violation('liveness', 'a call was never answered')
  }

  async #make(process: number, call: TreeCall): Promise<void> {
    const { time } = this.world
    const session = this.sessions[process] as ReplicaSession
    const invoked = this.history.invoke(process, call, time.nowMs)
    this.history.ok(invoked, await this.#calls.answer(session, call), time.nowMs)
    invoked.place = session.index + (call.f === 'list' ? 0.5 : 0)
  }
}

/** Of a store that is sound. */
function digestOf({ id, replica }: ReplicaMachine): string {
  if (replica === undefined) throw new Violation('liveness', `member ${id} is down`)
  replica.commit()
  const [problem] = checkState(replica.state, false).problems
  if (problem !== undefined) throw new Violation('store', `member ${id}: ${problem}`)
  return stateHash(replica.state.db, 0)
}
