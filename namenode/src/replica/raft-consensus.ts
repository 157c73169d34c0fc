/**
 * Drives a Raft core with the log of this machine. Group commit without timers: what one event-loop turn
 * proposes leaves as one Ready, and while an fsync is in flight the next one gathers; only what other members
 * wait for does not.
 *
 * In a group of this member alone what its own disk has is committed, so the log is applied at start and the
 * core begins behind it. Who needs a snapshot fetches it beside this and starts again with it.
 */

import { assert } from '@hopbine/common/base/assert.ts'
import { FsError, isFsError } from '@hopbine/common/base/errors.ts'
import type { Timers } from '@hopbine/common/base/host.ts'
import type { Writer } from '@hopbine/common/wire/writer.ts'
import type { SegmentedLog } from '../log/segmented-log.ts'
import { makeConfiguration, membersOf } from '../raft/configuration.ts'
import type { MembershipChange } from '../raft/membership.ts'
import {
  type Entry,
  type InstallSnapshot,
  type LogEnd,
  type MemberId,
  type Message,
  NOBODY,
  type SnapshotFacts,
} from '../raft/messages.ts'
import { RaftCore } from '../raft/raft-core.ts'
import type { Ready } from '../raft/ready.ts'
import { DEFAULT_SETTINGS } from '../raft/settings.ts'
import type { Consensus, ConsensusEvents, ConsensusFacts } from './consensus.ts'
import { ProposalBatches } from './proposal-batches.ts'
import { type ReadIndexDone, ReadRequests } from './read-requests.ts'
import { ReadyWriter } from './ready-writer.ts'
import { configurationsOf, entryOf } from './stored-entries.ts'

const SELF: MemberId = 1
/** A leader asks so seldom whether members that needed a snapshot have it, in ticks. */
const SNAPSHOT_TICKS = 40
/** Members that catch up get so many entries in one turn of the event loop, so that clients come between. */
const BACKLOG_ENTRIES = 512
/** Followers wait at least nine ticks of 50 ms: this leaves room for clocks whose speeds differ by 20 %. */
const LEASE_MS = 350

export interface RaftConsensusOptions {
  /** Everything in it was applied. */
  readonly log: SegmentedLog
  /** Term of the last applied entry, which the log may have forgotten. */
  readonly appliedTerm: number
  /** Uniform in [0, 1). */
  readonly random: () => number
  readonly timers: Timers
  readonly events: ConsensusEvents
  /** Undefined for a group of this member alone. */
  readonly group?: GroupOptions
}

export interface GroupOptions {
  readonly self: MemberId
  /** The first voters; what the log says later counts more. */
  readonly voters: readonly MemberId[]
  /** Last entry that the store holds: all up to there is committed. */
  readonly appliedIndex: number
  /** Encodes the message before it returns: the bytes of entries are only lent. It may get lost. */
  send(message: Message): void
  /** What was sent is waited for: it should leave before this process does anything else. */
  flush?(): void
  /** Where the log ended before it was mended. */
  readonly promised?: LogEnd | undefined
  readonly leaseReads?: boolean | undefined
  /** See `Settings.priority`. */
  readonly priority?: number
  /** An entry that was sound cannot be read any more: the log must be opened again, which mends it. */
  onLogDamaged?(): void
}

export class RaftConsensus implements Consensus {
  readonly #log: SegmentedLog
  readonly #timers: Timers
  readonly #core: RaftCore
  readonly #events: ConsensusEvents
  readonly #batches: ProposalBatches
  readonly #writer: ReadyWriter
  #committed: number
  readonly #group: GroupOptions | undefined
  #wasLeader = false
  /** It leads, and has committed an entry of its own term. */
  #serves = false
  #isPlanned = false
  #hasReadBacklog = false
  #ticks = 0
  readonly #reads: ReadRequests
  /** Who waits for this member to lead. */
  #candidature: { resolve(): void; reject(error: Error): void } | undefined

  constructor({ log, appliedTerm, random, timers, events, group }: RaftConsensusOptions) {
    this.#group = group
    this.#log = log
    this.#timers = timers
    this.#batches = new ProposalBatches(log.segmentBytes)
    this.#events = events
    this.#reads = new ReadRequests(random())
    const { lastIndex, lastTerm, vote } = log
    // A log without a vote is that of a restored backup.
    const term = Math.max(vote?.term ?? 0, lastTerm, appliedTerm)
    const isOfTerm = vote?.term === term
    const hardState = { term, vote: isOfTerm ? vote.vote : NOBODY, commit: group?.appliedIndex ?? lastIndex }
    this.#committed = hardState.commit
    this.#writer = new ReadyWriter({
      log,
      timers,
      batches: this.#batches,
      vote: hardState,
      waitsForRoom: group !== undefined,
      onSaved: ready => this.#finish(ready),
      onIdle: refusal => this.#onSaved(refusal),
      onWaiting: error => events.onWaiting?.(error),
      onFailed: error => events.onFailed(error),
    })
    this.#core = new RaftCore({
      id: group?.self ?? SELF,
      settings: {
        ...DEFAULT_SETTINGS,
        priority: group?.priority ?? 1,
        leaseMs: group?.leaseReads ? LEASE_MS : 0,
      },
      hardState: group?.promised === undefined ? hardState : { ...hardState, promised: group.promised },
      log:
        group === undefined
          ? { baseIndex: lastIndex, baseTerm: Math.max(lastTerm, appliedTerm), runs: [], lastIndex }
          : { baseIndex: log.base.firstIndex, baseTerm: log.base.term, runs: log.termStarts, lastIndex },
      configurations:
        group === undefined
          ? [{ index: lastIndex, configuration: makeConfiguration([SELF]) }]
          : configurationsOf(log, group.voters, group.appliedIndex),
      reader: { read: (from, to, bytesMax) => this.#readEntries(from, to, bytesMax) },
      random,
    })
  }

  get term(): number {
    return this.#core.term
  }

  get pending(): number {
    return this.#core.lastIndex - this.#committed
  }

  get pendingBytes(): number {
    return this.#batches.pendingBytes
  }

  /** Begins the next term as its leader. Resolves when all entries of earlier terms are committed. */
  lead(): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#candidature = { resolve, reject }
      this.#core.campaign()
      this.#plan()
    })
  }

  /** Throws BUSY if too much waits, NOT_LEADER if this member does not lead. */
  propose(encode: (writer: Writer) => void): number {
    const index = this.#core.lastIndex + 1
    const entry = this.#batches.add(index, this.#core.term, encode)
    const result = this.#core.propose(entry)
    if (typeof result !== 'number') {
      this.#batches.remove(entry)
      throw new FsError(result === 'full' ? 'BUSY' : 'NOT_LEADER', `the proposal was refused: ${result}`, {
        leader: this.leader,
      })
    }
    this.#plan()
    return index
  }

  /** NOBODY while it is not known. */
  get leader(): MemberId {
    return this.#core.leader
  }

  get isLeader(): boolean {
    return this.#core.role === 'leader'
  }

  /**
   * The log begins behind this entry now. A member that needs what went is told that only a snapshot helps.
   */
  compact(index: number): void {
    this.#core.compact(index)
  }

  /** Takes a message of another member. A snapshot that is needed here is the driver's to fetch first. */
  step(message: Message): void {
    if (message.type === 'snapshot' && this.#needs(message)) {
      return this.#events.onSnapshotNeeded?.(message.from)
    }
    this.#core.step(message)
    this.#noteStep()
  }

  /** Another member is known to be gone. */
  noteGone(id: MemberId): void {
    this.#core.noteGone(id)
  }

  /** Time passed: one tick, at `nowMs` on a clock that never goes back. */
  tick(nowMs: number): void {
    this.#reads.tick()
    this.#core.tick(nowMs)
    this.#askAfterSnapshots()
    this.#noteStep()
  }

  /**
   * Calls back with an index that covers everything acknowledged before this call (thesis 6.4); a member that
   * does not lead asks the leader. `nowMs` is on the clock of `tick`.
   */
  readIndex(nowMs: number, done: ReadIndexDone): void {
    const token = this.#reads.add(done, this.isLeader)
    if (this.#core.read(token, nowMs) !== undefined) return this.#reads.settle(token, undefined)
    this.#plan(true)
  }

  /** See `RaftCore.retire`. */
  retire(): void {
    this.#core.retire()
    this.#noteStep()
  }

  /** Asks another voter to lead. False if that cannot be. */
  handOver(to: MemberId): boolean {
    const isBegun = this.#core.handOver(to)
    if (isBegun) this.#plan(true)
    return isBegun
  }

  /** Begins a change of membership. False if that cannot be now. */
  changeMembership(change: MembershipChange): boolean {
    this.#plan(true)
    return typeof this.#core.changeMembership(change) === 'number'
  }

  /** What operators want to know. */
  get facts(): ConsensusFacts {
    const { role, term, leader, lastIndex, committed, configuration, isChanging } = this.#core
    const matchedOf = (id: MemberId): number =>
      id === this.#group?.self ? this.#log.lastIndex : (this.#core.matchedOf(id) ?? -1)
    const hasCaughtUp = (id: MemberId): boolean => this.#core.hasCaughtUp(id)
    const describe = (index: number): SnapshotFacts | undefined =>
      this.#core.termAt(index) === undefined ? undefined : this.#core.describe(index)
    return {
      role,
      term,
      leader,
      lastIndex,
      committed,
      configuration,
      matchedOf,
      isChanging,
      isDiskStalled: this.#core.isDiskStalled,
      hasLostEntries: this.#core.hasLostEntries,
      hasCaughtUp,
      describe,
    }
  }

  /** Whether the log here neither reaches to the snapshot nor holds its entry. */
  #needs({ term, snapshot }: InstallSnapshot): boolean {
    if (term < this.#core.term) return false
    return snapshot.index > this.#core.committed && this.#core.termAt(snapshot.index) !== snapshot.term
  }

  /** Members that fetch a snapshot come back by themselves: whether one has is asked now and then. */
  #askAfterSnapshots(): void {
    this.#ticks += 1
    if (!this.isLeader || this.#ticks % SNAPSHOT_TICKS !== 0) return
    for (const id of membersOf(this.#core.configuration)) this.#core.reportSnapshot(id, false)
  }

  #noteStep(): void {
    this.#noteRole()
    // A follower applies when it has answered and its disk is at work: the leader waits only for those.
    if (this.isLeader) this.#tellCommitted()
    this.#plan(true)
  }

  #noteRole(): void {
    const { isLeader } = this
    const wasLeader = this.#wasLeader
    this.#wasLeader = isLeader
    if (!wasLeader || isLeader) return
    this.#serves = false
    this.#reads.dropAll()
    this.#events.onDeposed?.(this.leader)
  }

  /** Resolves when nothing is in flight any more, but what waits for room: that was never promised. */
  async idle(): Promise<void> {
    while (this.#writer.isBusy || this.#hasUnsaved) {
      if (this.#writer.giveUpWaiting()) return
      await new Promise(resolve => setImmediate(resolve))
    }
  }

  get #hasUnsaved(): boolean {
    return this.#core.lastIndex > this.#log.lastIndex
  }

  /**
   * A Ready is taken at the end of this event-loop turn, with everything that the turn proposed. While the
   * disk is busy, proposals gather; what others wait for does not.
   */
  #plan(isUrgent = false): void {
    if (this.#isPlanned || (this.#writer.isBusy && !isUrgent)) return
    this.#isPlanned = true
    this.#timers.soon(() => {
      this.#isPlanned = false
      this.#takeReady()
      this.#tellCommitted()
    })
  }

  #takeReady(): void {
    this.#hasReadBacklog = false
    const ready = this.#core.ready()
    if (ready === undefined) return
    assert(ready.snapshot === undefined, 'a snapshot that is needed is fetched before it is stepped')
    this.#send(ready.messages)
    for (const { token, index } of ready.reads) this.#reads.settle(token, index)
    for (const token of ready.droppedReads) this.#reads.settle(token, undefined)
    if (ready.mustSync || this.#writer.isBusy) this.#writer.save(ready)
    else this.#finish(ready)
  }

  #send(messages: readonly Message[]): void {
    const { appliable } = this.#core
    for (const message of messages) {
      // No follower may show a reader what this leader, whose own disk lags, has not applied.
      const isAhead = 'commit' in message && message.commit > appliable
      this.#group?.send(isAhead ? { ...message, commit: appliable } : message)
    }
    if (messages.length > 0) this.#group?.flush?.()
  }

  /** What the log forgot, or cannot read, only a snapshot can bring. */
  #readEntries(from: number, to: number, bytesMax: number): Entry[] | undefined {
    const last = Math.min(to, from + BACKLOG_ENTRIES - 1)
    if (last < to && this.#hasReadBacklog) return void this.#plan(true)
    this.#hasReadBacklog ||= last < to
    try {
      return from < this.#log.firstIndex ? undefined : this.#log.readSome(from, last, bytesMax).map(entryOf)
    } catch (error) {
      if (!isFsError(error, 'CORRUPT') || this.#group?.onLogDamaged === undefined) throw error
      this.#group.onLogDamaged()
      return undefined
    }
  }

  #onSaved(refusal: FsError | undefined): void {
    if (refusal !== undefined) this.#refuse(refusal)
    // Not before the end of this turn: what the applied batch made room for comes along, and a third of the
    // fsyncs of a mixed load is saved.
    if (this.#hasUnsaved || this.#group !== undefined) this.#plan()
  }

  /** What the Ready asked for is on the disk. */
  #finish(ready: Ready): void {
    this.#send(ready.promises)
    this.#core.advance(ready)
    this.#noteRole()
    this.#tellCommitted()
  }

  #tellCommitted(): void {
    const { appliable, term } = this.#core
    if (appliable <= this.#committed) return
    this.#committed = appliable
    this.#events.onCommitted(appliable)
    if (this.#serves || !this.isLeader || this.#core.termAt(appliable) !== term) return
    this.#serves = true
    this.#candidature?.resolve()
    this.#candidature = undefined
    this.#events.onLeading?.()
  }

  /** No room for a new segment: nothing of what is left was written, so all of it is refused. */
  #refuse(error: FsError): void {
    const first = this.#core.withdrawUnsaved()
    this.#batches.drop()
    this.#candidature?.reject(error)
    this.#candidature = undefined
    this.#events.onRefused(first, error)
  }
}
