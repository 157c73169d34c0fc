/** What is done to a leader. After each of these the others are a majority that can talk, and must go on. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { PartedGroup } from './parted-group.ts'

/** Resolves when the fault is in force, to what ends it. */
type Fault = (group: PartedGroup, leader: number) => Promise<() => Promise<void>>
type Link = readonly [from: number, to: number]

const linksOf = (senders: number[], receivers: number[]): Link[] =>
  senders.flatMap(from => receivers.map((to): Link => [from, to]))
const bothWays = (one: number[], other: number[]): Link[] => [...linksOf(one, other), ...linksOf(other, one)]

function partition(links: (leader: number, others: number[]) => Link[]): Fault {
  return async ({ network, members }, leader) => {
    const others = members.numbers.filter(member => member !== leader)
    await network.cut(links(leader, others))
    return () => network.heal()
  }
}

const isolate = partition((leader, others) => bothWays([leader], others))
/** How long a leader that woke up stays cut off, in milliseconds. */
const ALONE_MS = 500

export const FAULTS: Readonly<Record<string, Fault>> = {
  async kill(group, leader) {
    await group.processOf(leader).end('SIGKILL')
    return () => group.start(leader)
  },
  async stop(group, leader) {
    group.processOf(leader).signal('SIGSTOP')
    return async () => group.processOf(leader).signal('SIGCONT')
  },
  isolate,
  /**
   * It is stopped, and wakes up cut off: only then does it take reads after its successor's writes. One that
   * is merely stopped hears of the successor first, and one that is merely cut off gives up in time.
   */
  async oversleep(group, leader) {
    group.processOf(leader).signal('SIGSTOP')
    const heal = await isolate(group, leader)
    return async () => {
      group.processOf(leader).signal('SIGCONT')
      await sleep(ALONE_MS)
      await heal()
    }
  },
  /** It hears the others, and nobody hears it. */
  mute: partition((leader, others) => linksOf([leader], others)),
  /** Its heartbeats arrive, and no answer does. */
  deafen: partition((leader, others) => linksOf(others, [leader])),
  /** Two sides, the leader on the smaller one: of three members it is alone there. */
  split: partition((leader, others) => {
    const companions = Math.floor(others.length / 2) - 1
    return bothWays([leader, ...others.slice(0, companions)], others.slice(companions))
  }),
}
