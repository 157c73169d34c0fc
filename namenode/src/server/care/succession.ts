/**
 * Who should lead next. An election only favours a high priority, since the longer log wins it; so the leader
 * asks the voters for theirs, and hands over to one that outranks it and is fit to lead.
 */
import { FsError } from '@hopbine/common/base/errors.ts'
import { memberPriority } from '@hopbine/common/protocol/replicas.ts'
import type { MemberId } from '../../raft/messages.ts'
import type { Foundation } from '../parts.ts'
import type { Peers } from './peers.ts'

/** Writes wait during a hand-over: looks before the first one of a leadership, and after one that failed. */
const SETTLE_LOOKS = 2
const REST_LOOKS = 30

export class Succession {
  readonly #foundation: Foundation
  readonly #peers: Peers
  readonly #priority: number
  /** Of the other voters that answered last time and were fit. */
  readonly #priorities = new Map<MemberId, number>()
  readonly #asked = new Set<MemberId>()
  #restLooks = SETTLE_LOOKS

  constructor(foundation: Foundation, peers: Peers, priority: number) {
    this.#foundation = foundation
    this.#peers = peers
    this.#priority = priority
  }

  /** The best of the other voters: one that follows closely, then by priority, then by its log. */
  get successor(): MemberId | undefined {
    const { configuration, leader, matchedOf } = this.#foundation.replica.consensus
    const rankOf = (id: MemberId): number => (this.#isReady(id) ? (this.#priorities.get(id) ?? 0) : -1)
    return configuration.voters
      .filter(id => id !== leader)
      .sort((a, b) => rankOf(b) - rankOf(a) || matchedOf(b) - matchedOf(a))[0]
  }

  /** One look of the leader: acts on what the others said last, and asks them again. */
  async lead(): Promise<void> {
    const { replica, logger } = this.#foundation
    const { configuration, leader, isChanging } = replica.consensus
    const to = this.successor
    if (this.#restLooks > 0) this.#restLooks -= 1
    else if (to !== undefined && !isChanging && this.#outranks(to) && replica.handOver(to)) {
      this.#restLooks = REST_LOOKS
      logger.info({ to }, 'priority-hands-over')
    }
    await Promise.all(configuration.voters.filter(id => id !== leader).map(id => this.#ask(id)))
  }

  /** What was heard in one leadership says nothing in the next. */
  follow(): void {
    this.#priorities.clear()
    this.#restLooks = SETTLE_LOOKS
  }

  #outranks(id: MemberId): boolean {
    return this.#isReady(id) && (this.#priorities.get(id) ?? 0) > this.#priority
  }

  /** In a quiet group a dead member has the whole log too, so it must also be reached. */
  #isReady(id: MemberId): boolean {
    const { replica, steward } = this.#foundation
    const listed = steward?.list().members.find(member => member.id === id)
    return listed?.part === 'voter' && listed.version > 0 && replica.consensus.hasCaughtUp(id)
  }

  async #ask(id: MemberId): Promise<void> {
    // Silent since the look before.
    if (this.#asked.has(id)) return void this.#priorities.delete(id)
    this.#asked.add(id)
    const answer = await this.#peers.ask(id, memberPriority, {})
    this.#asked.delete(id)
    if (answer instanceof FsError || !answer.isFit) this.#priorities.delete(id)
    else this.#priorities.set(id, answer.priority)
  }
}
