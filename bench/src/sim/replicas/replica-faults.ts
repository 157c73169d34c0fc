/** What befalls the machines of real replicas. Half of it is aimed at a leader. */

import type { MemberId } from '@hopbine/namenode/raft/messages.ts'
import { NO_NETWORK_FAULTS } from '../simulated-network.ts'
import type { ReplicaMachine, World } from './replica-machine.ts'

/** Returns what ends it, unless it ends by itself. */
type Fault = (world: World, victim: ReplicaMachine, forMs: number) => (() => void) | undefined

/** Mean time between two faults, and the longest that one lasts, in milliseconds. */
const BETWEEN_MS = 1200
const LASTS_MS_MAX = 3000

function cut(links: (victim: MemberId, other: MemberId) => [MemberId, MemberId][]): Fault {
  return ({ network, voters }, { id }) => {
    const all = voters.flatMap(other => links(id, other))
    for (const link of all) network.block(...link)
    return () => {
      for (const link of all) network.unblock(...link)
    }
  }
}

const isolate = cut((victim, other) => [
  [victim, other],
  [other, victim],
])

function slowDisk(syncMs: number): Fault {
  return (_, victim) => {
    victim.syncMs = syncMs
    return () => {
      victim.syncMs = 1
    }
  }
}

function failing(what: 'failSync' | 'failPrepare'): Fault {
  return (_, { disk }) => {
    disk[what] = new Error(what)
    return () => {
      disk[what] = undefined
    }
  }
}

const FAULTS: Readonly<Record<string, Fault>> = {
  kill: (_, victim) => void victim.crash('kill'),
  crash: (_, victim) => void victim.crash('power-cut'),
  'crash-all'({ machines }): undefined {
    for (const machine of machines.values()) machine.crash('power-cut')
  },
  pause: (_, victim, forMs) => void victim.pause(forMs),
  isolate,
  /** It wakes up cut off, and so takes reads after its successor's writes. */
  oversleep(world, victim, forMs) {
    victim.pause(forMs * 0.7)
    return isolate(world, victim, forMs)
  },
  mute: cut((victim, other) => [[victim, other]]),
  deafen: cut((victim, other) => [[other, victim]]),
  noise({ network }) {
    network.faults = { lost: 0.1, repeated: 0.1, late: 0.1 }
    return () => {
      network.faults = NO_NETWORK_FAULTS
    }
  },
  'slow-disk': slowDisk(60),
  'stuck-disk': slowDisk(1000),
  'full-disk': failing('failPrepare'),
  'failed-fsync': failing('failSync'),
  'hand-over': ({ chance, voters }, victim) =>
    void victim.later(0, () => victim.replica?.handOver(1 + chance.below(voters.length))),
}

/** Fault after fault, overlapping, until a moment of the simulated clock. */
export function makeFaults(world: World, untilMs: number): void {
  const { time, chance, machines } = world
  const strike = (): void => {
    const all = [...machines.values()]
    const leader = chance.happens(0.5) ? all.find(({ serves }) => serves) : undefined
    const [name, fault] = chance.oneOf(Object.entries(FAULTS)) as [string, Fault]
    const forMs = chance.between(0, LASTS_MS_MAX)
    const end = fault(world, leader ?? (chance.oneOf(all) as ReplicaMachine), forMs)
    if (end !== undefined) time.after(forMs, end)
    world.count(name)
  }
  for (let atMs = chance.wait(BETWEEN_MS); atMs < untilMs; atMs += chance.wait(BETWEEN_MS))
    time.after(atMs, strike)
}
