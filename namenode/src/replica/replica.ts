/**
 * One replica of one shard: proposes commands, applies them when they are committed, answers, commits SQLite
 * by time, and replays the log at start. It knows no sockets and no methods.
 */

import { FsError } from '@hopbine/common/base/errors.ts'
import type { Host } from '@hopbine/common/base/host.ts'
import { LeaseClock } from '@hopbine/common/base/lease-clock.ts'
import type { Logger } from '@hopbine/common/base/log.ts'
import { decodeFailure } from '@hopbine/common/rpc/connection.ts'
import type { Principal } from '@hopbine/common/rpc/principal.ts'
import { Reader } from '@hopbine/common/wire/reader.ts'
import type { LogEntry } from '../log/segment.ts'
import type { SegmentedLog } from '../log/segmented-log.ts'
import type { WriteOperation } from '../operations/operation.ts'
import { isAllowed } from '../raft/cluster-version.ts'
import type { MembershipChange } from '../raft/membership.ts'
import type { MemberId, Message } from '../raft/messages.ts'
import type { Reply } from '../store/sessions.ts'
import type { Tx } from '../store/tx.ts'
import { type Command, decodeCommand, type Envelope, encodeCommand } from './command.ts'
import type { ConsensusFacts } from './consensus.ts'
import { type GroupOptions, RaftConsensus } from './raft-consensus.ts'
import type { ReadIndexDone } from './read-requests.ts'
import { StateMachine } from './state-machine.ts'

/** An open SQLite transaction is committed after so long, in milliseconds. */
const COMMIT_MS = 100
/** Followers take longer, and so write their hot pages less often; a restart has their log. */
const FOLLOWER_COMMIT_MS = 1_000
/** Commands waiting for their commit; more are refused with BUSY. */
const PENDING_MAX = 65_536
const GROUP_LOG_BYTES = 1024 * 1024 * 1024
/** So many times as much is kept while a snapshot is on its way. */
const SNAPSHOT_LOG_FACTOR = 4
/** Bytes of entries that are read at once to be applied. */
const APPLY_BYTES = 1024 * 1024
/** Bytes of such commands; more are refused with BUSY. */
const PENDING_BYTES_MAX = 128 * 1024 * 1024

interface Pending {
  readonly index: number
  readonly term: number
  readonly command: Command
  done(reply: Reply, index: number): void
  refused(error: FsError): void
}

export interface ReplicaOptions {
  readonly host: Host
  readonly state: Tx
  readonly log: SegmentedLog
  readonly logger: Logger
  /** Called when the process must stop because its disk or its state cannot be trusted. */
  readonly onFatal: (error: Error) => void
  /** Called after each batch of applied commands: answers may leave now. */
  readonly onApplied: () => void
  /** This replica leads and has applied what earlier leaders left: it may serve. */
  readonly onLeading?: () => void
  /** It leads no more; what was proposed here has been refused. */
  readonly onDeposed?: () => void
  /** Only the leader's state can bring what is missing here. */
  readonly onSnapshotNeeded?: (leader: MemberId) => void
  /** Log that a member of a group keeps for others that were away, in bytes. Default 1 GiB. */
  readonly keptLogBytes?: number | undefined
  /** The other members; undefined for a replica of its own. */
  readonly group?: Omit<GroupOptions, 'appliedIndex'>
}

export class Replica {
  readonly machine: StateMachine
  readonly log: SegmentedLog
  readonly #options: ReplicaOptions
  readonly #consensus: RaftConsensus
  #pending: Pending[] = []
  #cancelCommit: (() => void) | undefined
  #lastEnvelope: Envelope | undefined
  #stopped = false
  #isRetired = false
  #moreLogUntilMs = 0
  /** Goes on while the machine sleeps, as leases and bounds of staleness need it. */
  readonly clock: LeaseClock
  /** Starts a measurement and returns what ends it. One proposal at a time is measured. */
  timeProposal: (() => () => void) | undefined
  #timed: { readonly index: number; end(): void } | undefined

  constructor(options: ReplicaOptions) {
    this.#options = options
    this.log = options.log
    this.clock = LeaseClock.of(options.host.clock)
    this.machine = new StateMachine(options.state)
    const { group } = options
    // Of several members none knows at start how far the others have what its log holds.
    if (group === undefined) this.#replay()
    this.#consensus = new RaftConsensus({
      log: options.log,
      appliedTerm: this.machine.appliedTerm,
      random: () => options.host.random.fraction(),
      timers: options.host.timers,
      events: {
        onCommitted: index => this.#onCommitted(index),
        onRefused: (from, error) => this.#onRefused(from, error),
        onLeading: () => options.onLeading?.(),
        onDeposed: leader => this.#onDeposed(leader),
        onSnapshotNeeded: leader => options.onSnapshotNeeded?.(leader),
        onWaiting: ({ message }) => options.logger.warn({ message }, 'log-waits-for-room'),
        onFailed: error => this.#fatal(error),
      },
      ...(group === undefined ? {} : { group: { ...group, appliedIndex: this.machine.appliedIndex } }),
    })
  }

  /** Begins a term; when its first entry is applied, everything before it is, and this replica may serve. */
  async beginTerm(): Promise<void> {
    await this.#consensus.lead()
  }

  get state(): Tx {
    return this.#options.state
  }

  get term(): number {
    return this.#consensus.term
  }

  get isLeader(): boolean {
    return this.#consensus.isLeader
  }

  /** NOBODY while it is not known. */
  get leader(): MemberId {
    return this.#consensus.leader
  }

  get consensus(): ConsensusFacts {
    return this.#consensus.facts
  }

  /**
   * Calls back with true when it is certain that this member led after this call. Whatever was read before
   * the call is then no older than anything that was acknowledged.
   */
  confirmLeading(done: (isConfirmed: boolean) => void): void {
    if (this.isLeader) this.readIndex(index => done(index !== undefined))
    else done(false)
  }

  /** See `RaftConsensus.readIndex`. */
  readIndex(done: ReadIndexDone): void {
    this.#consensus.readIndex(this.clock.nowMs, done)
  }

  get isRetired(): boolean {
    return this.#isRetired
  }

  /** Its state is wrong: from now on it applies nothing and does not lead, but stores entries and votes. */
  retire(): void {
    this.#isRetired = true
    this.#consensus.retire()
  }

  /** Asks another voter to lead. False if that cannot be. */
  handOver(to: MemberId): boolean {
    return this.#consensus.handOver(to)
  }

  /** Begins a change of membership. False if that cannot be now. */
  changeMembership(change: MembershipChange): boolean {
    return this.#consensus.changeMembership(change)
  }

  /** A tick has passed; in a group they come from the transport. */
  tick(): void {
    if (!this.#stopped) this.#consensus.tick(this.clock.nowMs)
  }

  /** Takes a message of another member. */
  step(message: Message): void {
    if (!this.#stopped) this.#consensus.step(message)
  }

  /** The connection to another member broke: if it led, somebody else should soon. */
  noteGone(id: MemberId): void {
    if (!this.#stopped) this.#consensus.noteGone(id)
  }

  /** Commands proposed and not yet applied. */
  get pending(): number {
    return this.#pending.length
  }

  /** Whether a session's write is among them. It looks at each. */
  isPending(clientId: string, sequence: number): boolean {
    return this.#pending.some(
      ({ command: { envelope } }) => envelope.sequence === sequence && envelope.clientId === clientId,
    )
  }

  /**
   * Puts a command into the log; `done` gets the answer when it is committed and applied. Throws BUSY,
   * FRAME_TOO_LARGE, and VERSION_MISMATCH for a command that not all members know.
   */
  propose(
    command: Command,
    done: (reply: Reply, index: number) => void,
    refused: (error: FsError) => void,
  ): void {
    if (this.#stopped) throw new FsError('UNAVAILABLE', 'the replica has stopped')
    const { name, since } = command.operation.method
    if (this.#options.group !== undefined && !isAllowed(since, this.state.roster.version)) {
      throw new FsError('VERSION_MISMATCH', `${name} needs cluster version ${since}: upgrade all namenodes`)
    }
    if (this.#pending.length >= PENDING_MAX || this.#consensus.pendingBytes >= PENDING_BYTES_MAX) {
      throw new FsError('BUSY', `${this.#pending.length} writes are waiting`)
    }
    const index = this.#consensus.propose(writer => encodeCommand(writer, command))
    this.#pending.push({ index, term: this.term, command, done, refused })
    if (this.timeProposal !== undefined) this.#timed ??= { index, end: this.timeProposal() }
  }

  /** Proposes a command of the leader's own and waits for its answer. */
  proposeOwn<Res>(operation: WriteOperation, body: unknown, onBehalfOf?: Principal): Promise<Res> {
    const { seconds, nanos } = this.#options.host.clock.wall()
    const envelope: Envelope = { ...OWN, ...onBehalfOf, seconds, nanos }
    return new Promise((resolve, reject) => {
      const done = ({ failed, payload }: Reply): void => {
        const reader = new Reader(Buffer.from(payload))
        if (failed) reject(decodeFailure(reader))
        else resolve(operation.method.response.decode(reader) as Res)
      }
      this.propose({ operation, envelope, body }, done, reject)
    })
  }

  /**
   * The store holds everything up to this entry durably: the log may forget it, as far as nobody needs it.
   */
  cutLog(index: number): void {
    const { group, keptLogBytes = GROUP_LOG_BYTES } = this.#options
    const factor = this.clock.nowMs < this.#moreLogUntilMs ? SNAPSHOT_LOG_FACTOR : 1
    this.log.removeThrough(index, group === undefined ? 0 : keptLogBytes * factor)
    if (group !== undefined) this.#consensus.compact(this.log.base.firstIndex)
  }

  /** For so many milliseconds: a snapshot is useless once the log behind it is gone. */
  keepMoreLog(ms: number): void {
    this.#moreLogUntilMs = this.clock.nowMs + ms
  }

  /** Commits the open SQLite transaction now. */
  commit(): void {
    this.#cancelCommit?.()
    this.#cancelCommit = undefined
    this.machine.commit()
  }

  /** Waits for what was proposed, commits and closes. */
  async stop(): Promise<void> {
    await this.#consensus.idle()
    this.#stopped = true
    this.commit()
  }

  /**
   * Applies what the log has beyond the store: every entry there was durable, so with one voter committed.
   */
  #replay(): void {
    const from = this.machine.appliedIndex + 1
    for (const entry of this.log.read(from)) this.#applyStored(entry)
    this.machine.commit()
    const replayed = this.machine.appliedIndex + 1 - from
    if (replayed > 0) this.#options.logger.info({ entries: replayed }, 'log-replayed')
  }

  #onCommitted(index: number): void {
    if (this.#stopped || this.#isRetired) return
    try {
      let count = 0
      for (const pending of this.#pending) {
        if (pending.index > index) break
        this.#applyUnasked(pending.index - 1)
        pending.done(this.machine.apply(pending.index, pending.term, pending.command), pending.index)
        count += 1
      }
      this.#pending = this.#pending.slice(count)
      this.#applyUnasked(index)
    } catch (error) {
      return this.#fatal(error as Error)
    }
    this.#options.onApplied()
    if (this.#timed !== undefined && this.#timed.index <= index) {
      this.#timed.end()
      this.#timed = undefined
    }
    if (this.machine.hasOpenTransaction) {
      const afterMs = this.isLeader ? COMMIT_MS : FOLLOWER_COMMIT_MS
      this.#cancelCommit ??= this.#options.host.timers.after(afterMs, () => this.#commitByTime())
    }
  }

  /** Entries that were not proposed here, or whose proposers know nothing of them any more. */
  #applyUnasked(through: number): void {
    while (this.machine.appliedIndex < through) {
      for (const entry of this.log.readSome(this.machine.appliedIndex + 1, through, APPLY_BYTES)) {
        this.#applyStored(entry)
      }
    }
  }

  #applyStored({ index, term, isConfiguration, bytes }: LogEntry): void {
    if (isConfiguration) this.machine.applyConfiguration(index, term, bytes)
    else if (bytes.length === 0) this.machine.applyNothing(index, term)
    else {
      const command = decodeCommand(bytes, this.#lastEnvelope)
      this.#lastEnvelope = command.envelope
      this.machine.apply(index, term, command)
    }
  }

  #commitByTime(): void {
    this.#cancelCommit = undefined
    try {
      this.machine.commit()
    } catch (error) {
      this.#fatal(error as Error)
    }
  }

  /** What was proposed may still be committed: who asks the new leader again gets the one answer. */
  #onDeposed(leader: MemberId): void {
    const pending = this.#pending
    this.#pending = []
    this.#timed = undefined
    for (const { refused } of pending) {
      refused(new FsError('NOT_LEADER', 'this node leads no more', { leader }))
    }
    this.#options.onApplied()
    this.#options.onDeposed?.()
  }

  #onRefused(from: number, error: FsError): void {
    const refused = this.#pending.filter(pending => pending.index >= from)
    this.#pending = this.#pending.filter(pending => pending.index < from)
    for (const pending of refused) pending.refused(error)
    this.#options.onApplied()
  }

  #fatal(error: Error): void {
    this.#stopped = true
    this.#options.onFatal(error)
  }
}

const OWN = {
  user: 'hopbine',
  groups: ['hopbine'],
  superuser: true,
  clientId: '',
  sequence: 0,
  behind: 0,
} as const
