/**
 * A simulated machine that runs the namenode's own replica: its driver of Raft, its log on a disk in memory,
 * SQLite and the operations. SQLite does its own I/O, so the store lives in memory, and what it serialised at
 * the last checkpoint is what a crash leaves.
 */

import type { Host, WallTime } from '@hopbine/common/base/host.ts'
import { makeLogger } from '@hopbine/common/base/log.ts'
import { tellMember } from '@hopbine/common/protocol/raft.ts'
import { Reader } from '@hopbine/common/wire/reader.ts'
import { Writer } from '@hopbine/common/wire/writer.ts'
import { messageOf, wireMessage } from '@hopbine/namenode/cluster/wire-message.ts'
import { SegmentedLog } from '@hopbine/namenode/log/segmented-log.ts'
import type { MemberId, Message, SnapshotFacts } from '@hopbine/namenode/raft/messages.ts'
import { Replica } from '@hopbine/namenode/replica/replica.ts'
import { encodeConfiguration } from '@hopbine/namenode/replica/stored-entries.ts'
import { openDatabase } from '@hopbine/namenode/store/database.ts'
import { Tx } from '@hopbine/namenode/store/tx.ts'
import { MemoryLogDisk } from '@hopbine/namenode/testing/memory-log-disk.ts'
import { FIRST_STATE, openImage } from '@hopbine/namenode/testing/test-replica.ts'
import type { Chance } from '../chance.ts'
import { TICK_MS } from '../simulated-member.ts'
import type { SimulatedNetwork } from '../simulated-network.ts'
import { Violation } from '../violation.ts'
import type { VirtualTime } from '../virtual-time.ts'

export interface World {
  readonly time: VirtualTime
  readonly chance: Chance
  readonly network: SimulatedNetwork
  readonly machines: Map<MemberId, ReplicaMachine>
  readonly voters: readonly MemberId[]
  readonly leaseReads: boolean
  /** Who led each term. */
  readonly leaders: Map<number, MemberId>
  /** What the entry of each index answered where it was applied first. */
  readonly replies: Map<number, string>
  count(fault: string): void
  /** Ends the run. */
  fail(error: Error): void
}

/** Small, so that a run rolls and cuts its logs many times. */
const SEGMENT_BYTES = 4096
const TURN_MS = 0.05
const CHECKPOINT_MS = 3000
/** Mean time that a machine stays down, in milliseconds. */
const DOWN_MS = 1000
const CHANGES_KEPT = { seconds: 86_400, bytes: 2 ** 30 }
const logger = makeLogger('sim', 'silent')

export class ReplicaMachine {
  readonly id: MemberId
  readonly #world: World
  disk = new MemoryLogDisk()
  /** Mean time of an fsync, in milliseconds. */
  syncMs = 1
  /** Undefined while it is down. */
  replica: Replica | undefined
  /** It leads, and has applied what earlier leaders left. */
  serves = false
  #image: Buffer | undefined
  /** Counts its lives, so that what an earlier one planned is not done. */
  #life = 0
  #pausedUntilMs = 0
  /** Where the log ended when the last sync that is over began. */
  #syncedIndex = 0

  constructor(id: MemberId, world: World) {
    this.id = id
    this.#world = world
    this.#startAfter(0)
  }

  /**
   * Does something after a delay, or when a pause is over; never in a later life. Returns what cancels it.
   */
  later(delayMs: number, body: () => void): () => void {
    const { time } = this.#world
    let life = this.#life
    const run = (): void => {
      if (life !== this.#life) return
      if (time.nowMs < this.#pausedUntilMs) time.after(this.#pausedUntilMs - time.nowMs + TURN_MS, run)
      else body()
    }
    time.after(delayMs, run)
    return () => {
      life = -1
    }
  }

  pause(forMs: number): void {
    this.#pausedUntilMs = this.#world.time.nowMs + forMs
  }

  /** A killed process leaves what it wrote in the page cache; a power cut keeps only some sectors of that. */
  crash(how: 'kill' | 'power-cut'): void {
    if (this.replica === undefined) return
    const { chance } = this.#world
    this.#end()
    if (how === 'power-cut') this.disk = this.disk.crash(() => chance.happens(0.5))
    this.#startAfter(chance.wait(DOWN_MS))
  }

  #end(): void {
    this.#life += 1
    this.replica?.state.db.close()
    this.replica = undefined
    this.serves = false
  }

  #startAfter(delayMs: number, snapshot?: SnapshotFacts): void {
    this.later(delayMs, () => void this.#start(snapshot).catch(this.#world.fail))
  }

  async #start(snapshot: SnapshotFacts | undefined): Promise<void> {
    const { voters, leaseReads, network } = this.#world
    const db = this.#image
      ? openImage(this.#image)
      : openDatabase(':memory:', { cacheKiB: 1024 }, FIRST_STATE)
    const state = new Tx(db, CHANGES_KEPT)
    const host = this.#host()
    const replica = new Replica({
      ...{ host, state, logger, log: await this.#openLog(state, snapshot), keptLogBytes: 0 },
      onFatal: error => this.#fatal(error),
      onApplied: () => undefined,
      onLeading: () => this.#lead(replica.term),
      onDeposed: () => {
        this.serves = false
      },
      onSnapshotNeeded: leader => this.later(0, () => this.#fetchSnapshot(leader)),
      group: {
        self: this.id,
        voters,
        leaseReads,
        send: message => {
          this.#checkPromise(message)
          network.send({ message: throughWire(message) })
        },
      },
    })
    replica.machine.afterCommand = (index, _, { payload }) => this.#compare(index, payload)
    host.timers.every(TICK_MS, () => replica.tick())
    host.timers.every(CHECKPOINT_MS, () => {
      this.#image = imageOf(replica)
      replica.cutLog(replica.machine.committedIndex)
    })
    this.replica = replica
  }

  async #openLog({ meta }: Tx, snapshot: SnapshotFacts | undefined): Promise<SegmentedLog> {
    // Nobody starts a namenode on a disk that is known to fail.
    this.disk.failSync = undefined
    this.disk.failPrepare = undefined
    this.disk.schedule = body => this.later(this.#world.chance.wait(this.syncMs), body)
    const log = new SegmentedLog(this.disk, SEGMENT_BYTES)
    if (snapshot === undefined) await log.open(meta.appliedIndexAtOpen, meta.appliedTermAtOpen)
    else {
      const { index, term, configuration } = snapshot
      await log.openBehindSnapshot({ firstIndex: index, term }, [
        { index, bytes: encodeConfiguration(configuration) },
      ])
    }
    this.#syncedIndex = log.lastIndex
    log.timeSync = () => {
      const { lastIndex } = log
      return () => {
        this.#syncedIndex = lastIndex
      }
    }
    return log
  }

  /** What a leader of an earlier term is told may have been replaced by the same write. */
  #checkPromise(message: Message): void {
    if (message.type !== 'append-response' || !message.accepted || message.term !== this.replica?.term) return
    if (message.index <= this.#syncedIndex) return
    const what = `member ${this.id} acknowledged entry ${message.index} with ${this.#syncedIndex} synced`
    this.#world.fail(new Violation('promise before fsync', what))
  }

  #host(): Host {
    const { time, chance } = this.#world
    const every = (periodMs: number, body: () => void): (() => void) => {
      const again = (): void => {
        cancel = this.later(periodMs, again)
        body()
      }
      let cancel = this.later(chance.between(0, periodMs), again)
      return () => cancel()
    }
    return {
      clock: { monotonicMs: () => time.nowMs, wall: () => wallAt(time.nowMs) },
      random: {
        fraction: () => chance.fraction(),
        bytes: length => Buffer.from(Array.from({ length }, () => chance.below(256))),
      },
      timers: {
        every,
        after: (delayMs, body) => this.later(delayMs, body),
        soon: body => void this.later(TURN_MS, body),
      },
    }
  }

  #fatal(error: Error): void {
    if (error === this.disk.failSync) this.crash(this.#world.chance.happens(0.5) ? 'kill' : 'power-cut')
    else this.#world.fail(error)
  }

  #lead(term: number): void {
    const { leaders, fail } = this.#world
    if (leaders.has(term)) fail(new Violation('election safety', `term ${term} was won twice`))
    leaders.set(term, this.id)
    this.serves = true
  }

  #compare(index: number, payload: Uint8Array): void {
    const { replies } = this.#world
    const reply = Buffer.from(payload).toString('latin1')
    if ((replies.get(index) ?? reply) !== reply) {
      throw new Violation('state machine safety', `entry ${index} has another answer at member ${this.id}`)
    }
    replies.set(index, reply)
  }

  /** In one step: the transfer itself is in the simulation of the core. */
  #fetchSnapshot(leader: MemberId): void {
    const source = this.#world.machines.get(leader)?.replica
    const snapshot = source?.consensus.describe(source.machine.appliedIndex)
    if (source === undefined || snapshot === undefined) return
    this.#end()
    this.#image = imageOf(source)
    this.#world.count('snapshot')
    this.#startAfter(0, snapshot)
  }
}

export function wallAt(nowMs: number): WallTime {
  return { seconds: FIRST_STATE.seconds + Math.floor(nowMs / 1000), nanos: Math.floor((nowMs % 1000) * 1e6) }
}

function imageOf(replica: Replica): Buffer {
  replica.commit()
  return replica.state.db.serialize()
}

const writer = new Writer()

function throughWire(message: Message): Message {
  writer.reset()
  tellMember.request.encode(writer, { message: wireMessage(message) })
  return messageOf(tellMember.request.decode(new Reader(writer.copy())).message)
}
