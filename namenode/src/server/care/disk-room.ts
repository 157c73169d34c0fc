/**
 * Full disks in a group. A follower stops taking commands before its disk is full, and still answers
 * heartbeats; a leader without room hands over to a member that has some; and while no majority has room,
 * writes are refused instead of left waiting.
 */
import { FsError } from '@hopbine/common/base/errors.ts'
import { memberRoom } from '@hopbine/common/protocol/replicas.ts'
import type { MemberId, Message } from '../../raft/messages.ts'
import { diskReserve } from '../disk-space.ts'
import type { Foundation, Parts } from '../parts.ts'
import type { Peers } from './peers.ts'

/** Share of the reserve that a follower keeps: less than a leader, so that removals still find a majority. */
const FOLLOWER_RESERVE = 1 / 8

export class DiskRoom {
  readonly #foundation: Foundation
  readonly #peers: Peers
  readonly #reserveBytes: number | undefined
  /** What the other voters said last; those that did not answer are absent. */
  readonly #others = new Map<MemberId, boolean>()
  readonly #asked = new Set<MemberId>()
  #isExhausted = false
  /** The whole reserve is free. */
  hasRoom = true

  constructor(foundation: Foundation, peers: Peers, reserveBytes: number | undefined) {
    this.#foundation = foundation
    this.#peers = peers
    this.#reserveBytes = reserveBytes
  }

  /** False: treat the message as lost. A new leader's first entry passes, since its reads wait for it. */
  takes(message: Message): boolean {
    return (
      !this.#isExhausted ||
      message.type !== 'append' ||
      message.entries.every(({ kind }) => kind !== 'command')
    )
  }

  async measure(): Promise<void> {
    const { free, reserveBytes } = await diskReserve(this.#foundation.folder, this.#reserveBytes)
    this.hasRoom = free >= reserveBytes
    this.#isExhausted = free < reserveBytes * FOLLOWER_RESERVE
  }

  /** The leader acts on what the others said last, and asks them again. */
  async lead({ replica, housekeeping, logger }: Parts): Promise<void> {
    const {
      configuration: { voters },
      leader,
      hasCaughtUp,
    } = replica.consensus
    const others = voters.filter(id => id !== leader)
    const full = others.filter(id => this.#others.get(id) === false)
    const roomy = others.filter(id => this.#others.get(id) === true)
    housekeeping.othersFull =
      full.length > 0 && roomy.length + 1 <= voters.length / 2
        ? `the disk is full at member ${full.join(' and ')}, and no majority has room: free some space`
        : ''
    const to = this.hasRoom || roomy.length <= voters.length / 2 ? undefined : roomy.find(hasCaughtUp)
    if (to !== undefined) {
      // Members on one disk fill at the same moment: what was said a second ago is not enough.
      await this.#ask(to)
      if (this.#others.get(to) && replica.handOver(to)) logger.warn({ to }, 'full-disk-hands-over')
    }
    await Promise.all(others.filter(id => !this.#asked.has(id)).map(id => this.#ask(id)))
  }

  /** What was heard in one leadership says nothing in the next. */
  follow(): void {
    this.#others.clear()
  }

  async #ask(id: MemberId): Promise<void> {
    this.#asked.add(id)
    const answer = await this.#peers.ask(id, memberRoom, {})
    this.#asked.delete(id)
    if (answer instanceof FsError) this.#others.delete(id)
    else this.#others.set(id, answer.hasRoom)
  }
}
