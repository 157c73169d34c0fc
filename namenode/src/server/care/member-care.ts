/**
 * What a namenode does about its own fitness, whether it leads or not: takes part in the state check, has
 * itself rebuilt, watches its disk, and says what is wrong with it.
 */
import { FsError, isFsError } from '@hopbine/common/base/errors.ts'
import type { Method } from '@hopbine/common/protocol/method.ts'
import {
  compareState,
  memberPriority,
  memberRoom,
  PRIORITY_MAX,
  rebuildState,
  stateDigest,
} from '@hopbine/common/protocol/replicas.ts'
import type { RequestHeader, ServerConnection } from '@hopbine/common/rpc/server-connection.ts'
import type { Reader } from '@hopbine/common/wire/reader.ts'
import { NOBODY } from '../../raft/messages.ts'
import type { Foundation, Parts } from '../parts.ts'
import { CatchUp } from './catch-up.ts'
import { DiskRoom } from './disk-room.ts'
import { MemberReads } from './member-reads.ts'
import { Peers } from './peers.ts'
import { CHECK_PACE, type CheckPace, StateCheck } from './state-check.ts'
import { StateDigests } from './state-digests.ts'
import { Succession } from './succession.ts'

export interface CareConfig {
  readonly electionPriority?: number | undefined
  readonly reserveBytes?: number
  /** How often the leader of a group compares the members' states. */
  readonly checkPace?: CheckPace
  readonly tls?: { readonly mode: string } | undefined
}

interface Serving {
  readonly leading: Parts | undefined
  notLeader(): FsError
}

/** Between two looks at this member, and at the others' disks, in milliseconds. */
const LOOK_MS = 200
const OTHERS_MS = 1_000
/** How long a member may take to reach a check, in milliseconds. */
const DIGEST_MS = 10_000
/** A member is ready if its state is no older than this, or becomes so within as long, in milliseconds. */
const READY_MS = 500
/** `application_id` of a store that differs: the mark outlives a restart, and goes with the file. */
const DIFFERS = 0x44494646

const TROUBLES = {
  'being-rebuilt': "Its state differs from the majority's: it serves nothing until it has the leader's.",
  'disk-stalled': 'Its disk does not finish a write: it does not lead until it does. Check the disk.',
  'disk-full': 'Its disk is nearly full: free some space.',
  'log-incomplete': 'Its log was damaged: it does not lead until a leader has sent the entries again.',
  'states-undecided': 'It found states that differ without a majority: run `hopbine admin verify`.',
} as const
export type Trouble = keyof typeof TROUBLES

export class MemberCare {
  readonly catchUp: CatchUp
  readonly reads: MemberReads
  readonly room: DiskRoom
  readonly check: StateCheck
  readonly succession: Succession
  readonly #priority: number
  readonly #foundation: Foundation
  readonly #door: Serving
  readonly #peers: Peers
  readonly #digests: StateDigests
  readonly #cancels: (() => void)[]
  #told: readonly Trouble[] = []
  #isStopped = false

  constructor(config: CareConfig, foundation: Foundation, door: Serving) {
    const { replica, host, members, token, credentials } = foundation
    const peers = new Peers(
      members,
      token,
      config.tls?.mode === 'on' ? credentials?.dialer('namenode') : undefined,
    )
    this.#foundation = foundation
    this.#door = door
    this.#peers = peers
    this.#digests = new StateDigests(replica.machine)
    this.catchUp = new CatchUp(replica, host.timers)
    this.reads = new MemberReads(foundation, this.catchUp, () => door.notLeader())
    this.room = new DiskRoom(foundation, peers, config.reserveBytes)
    this.#priority = config.electionPriority ?? PRIORITY_MAX
    this.succession = new Succession(foundation, peers, this.#priority)
    this.check = new StateCheck({
      foundation,
      peers,
      digests: this.#digests,
      pace: config.checkPace ?? CHECK_PACE,
      onDiffers: (index, what) => this.#retire(index, what),
    })
    this.#cancels = [host.timers.every(members === undefined ? OTHERS_MS : LOOK_MS, () => this.#look())]
    if (members === undefined) return
    this.#cancels.push(host.timers.every(OTHERS_MS, () => this.#lookAtOthers()))
    if (replica.state.db.pragma('application_id', { simple: true }) === DIFFERS) replica.retire()
  }

  /** Every trouble that a member can have, and whether this one has it. */
  get troubles(): Record<Trouble, boolean> {
    const { isRetired, isLeader, consensus } = this.#foundation.replica
    return {
      'being-rebuilt': isRetired,
      'disk-stalled': consensus.isDiskStalled,
      'disk-full': !this.room.hasRoom,
      'log-incomplete': consensus.hasLostEntries,
      'states-undecided': isLeader && this.check.undecided !== undefined,
    }
  }

  /** For operators; none while all is well. */
  get sentences(): string[] {
    return this.#present.map(trouble => TROUBLES[trouble])
  }

  /** Why callers should not be sent here; '' if they may. */
  async hindrance(): Promise<string> {
    const { replica, members } = this.#foundation
    if (replica.isRetired) return TROUBLES['being-rebuilt']
    if (this.troubles['disk-stalled']) return TROUBLES['disk-stalled']
    if (replica.leader === NOBODY) return 'It knows no leader: a majority must run and reach one another.'
    const isFresh =
      members === undefined ||
      (await this.catchUp.until({ atLeastIndex: 0, maxStalenessMs: READY_MS }, READY_MS))
    return isFresh ? '' : 'It is behind the leader, or cut off from the majority.'
  }

  /** False for a method that is not about replicas. */
  dispatch(connection: ServerConnection, header: RequestHeader, payload: Reader): boolean {
    if (header.method < stateDigest.id || header.method > memberPriority.id) return false
    const serves = <Req, Res>(method: Method<Req, Res>, answer: (request: Req) => Promise<Res>): boolean => {
      if (header.method !== method.id) return false
      if (!header.principal.superuser) throw new FsError('NOT_PERMITTED', `${method.name} is for superusers`)
      answer(method.request.decode(payload))
        .then(
          response => connection.respondAtOnce(header, method.response, response),
          (error: Error) =>
            connection.fail(header, isFsError(error) ? error : new FsError('INTERNAL', error.message)),
        )
        .finally(() => connection.flush())
      return true
    }
    return (
      serves(memberPriority, async () => ({ priority: this.#priority, isFit: this.#present.length === 0 })) ||
      serves(memberRoom, async () => {
        await this.room.measure()
        return { hasRoom: this.room.hasRoom }
      }) ||
      serves(stateDigest, async ({ index }) => {
        if (this.#foundation.replica.isRetired) throw new FsError('UNAVAILABLE', 'it is being rebuilt')
        await this.catchUp.until({ atLeastIndex: index }, DIGEST_MS)
        return this.#digests.at(index)
      }) ||
      serves(rebuildState, async ({ index, what }) => {
        if (this.#foundation.members === undefined) throw new FsError('INVALID_ARGUMENT', 'there is no group')
        // Throws if the verdict is about a store that has been replaced since.
        this.#digests.at(index)
        this.#retire(index, what)
        return {}
      }) ||
      serves(compareState, async ({ from, without }) => {
        if (this.#door.leading === undefined) throw this.#door.notLeader()
        const { readOnlyReason } = this.#door.leading.housekeeping
        if (readOnlyReason !== '') throw new FsError('NO_SPACE', readOnlyReason)
        return this.check.compare({ table: from.table, after: Buffer.from(from.after) }, without)
      })
    )
  }

  stop(): void {
    this.#isStopped = true
    for (const cancel of this.#cancels) cancel()
    this.catchUp.stop()
    this.#peers.close()
  }

  get #present(): Trouble[] {
    return Object.entries(this.troubles).flatMap(([trouble, isSo]) => (isSo ? [trouble as Trouble] : []))
  }

  #retire(index: number, what: string): void {
    const { replica, logger } = this.#foundation
    if (this.#isStopped || replica.isRetired) return
    logger.error({ index, what }, 'own-state-differs')
    replica.retire()
    replica.commit()
    replica.state.db.pragma(`application_id = ${DIFFERS}`)
  }

  #look(): void {
    const { logger, members } = this.#foundation
    const present = this.#present
    for (const trouble of present) {
      if (!this.#told.includes(trouble)) logger.error({ message: TROUBLES[trouble] }, trouble)
    }
    for (const trouble of this.#told) if (!present.includes(trouble)) logger.info({ trouble }, 'trouble-over')
    this.#told = present
    this.#guard('free-space-unknown', this.room.measure())
    const mayWrite = this.#door.leading?.housekeeping.readOnlyReason === ''
    if (members !== undefined && mayWrite) this.#guard('state-not-checked', this.check.look())
  }

  #lookAtOthers(): void {
    const { replica, snapshots } = this.#foundation
    if (replica.isRetired && replica.leader !== NOBODY) snapshots?.need(replica.leader)
    const { leading } = this.#door
    if (leading === undefined) {
      this.room.follow()
      this.succession.follow()
    } else {
      this.#guard('free-space-unknown', this.room.lead(leading))
      this.#guard('priorities-unknown', this.succession.lead())
    }
  }

  /** What fails is tried again at a later look. */
  #guard(event: string, work: Promise<void>): void {
    work.catch(({ message }: Error) => this.#foundation.logger.warn({ message }, event))
  }
}
