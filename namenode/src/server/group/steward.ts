/**
 * Looks after a namenode's place in its group. Every member keeps its lanes up to date and notices its own
 * removal; the leader also raises the cluster version, keeps addresses in the roster and steers the
 * configuration.
 */
import { FsError } from '@hopbine/common/base/errors.ts'
import type { Logger } from '@hopbine/common/base/log.ts'
import type { introduceMember, listNamenodes } from '@hopbine/common/protocol/members.ts'
import type { RequestOf, ResponseOf } from '@hopbine/common/protocol/method.ts'
import type { Members } from '../../cluster/members.ts'
import { nextStep } from '../../cluster/steering.ts'
import type { Transport } from '../../cluster/transport.ts'
import { noteMembers, raiseVersion } from '../../operations/group-members.ts'
import type { WriteOperation } from '../../operations/operation.ts'
import { commonVersion, isAllowed } from '../../raft/cluster-version.ts'
import { isVoter, membersOf } from '../../raft/configuration.ts'
import type { MemberId } from '../../raft/messages.ts'
import type { Replica } from '../../replica/replica.ts'

export interface StewardOptions {
  readonly logger: Logger
  readonly replica: Replica
  readonly members: Members
  readonly transport: Transport
  /** By which name others reach this member. */
  readonly host: string
  /** The newest cluster version that this member accepts. */
  readonly version: number
  /** This member leads and has applied what earlier leaders left. */
  serves(): boolean
  /** Members came, went or moved. */
  onChanged(): void
  onRemoved(): void
}

/** A hand-over refuses writes while it lasts, so one that failed is not tried again for so many ticks. */
const HAND_OVER_TICKS = 40

export class Steward {
  readonly #options: StewardOptions
  readonly #shard: number
  /** The members when they were last looked at, as text. */
  #seen = ''
  #isProposing = false
  #restTicks = 0
  #hasLeft = false

  constructor(options: StewardOptions) {
    this.#options = options
    this.#shard = options.replica.state.meta.shard
  }

  /** This namenode listens there now: it begins to take part. */
  start(port: number): void {
    const { members, transport, replica, host } = this.#options
    members.introduce({ id: members.self, host, port })
    const onGone = (id: MemberId): void => replica.noteGone(id)
    transport.attach(this.#shard, {
      members,
      onTick: () => this.#tick(),
      onGone,
      onRemoved: () => this.#leave(),
    })
  }

  /** A caller that is not trusted only learns whether it was removed. */
  introduced(
    { from, to }: RequestOf<typeof introduceMember>,
    isTrusted: boolean,
  ): ResponseOf<typeof introduceMember> {
    const { members, version } = this.#options
    const isMeant = isTrusted && to === members.self && from.id !== members.self
    if (isMeant) members.introduce(from)
    this.#noteMembers()
    const reached = isMeant ? members.others.filter(({ id }) => this.#versionOf(id) > 0) : []
    return { reached, version: isMeant ? version : 0, isRemoved: members.isRemoved(from.id) }
  }

  list(): ResponseOf<typeof listNamenodes> {
    const { members, replica } = this.#options
    const { present, version } = replica.state.roster
    const founders = members.all.map(member => ({ ...member, part: 'voter', replaces: 0, hasJoined: true }))
    const rows = present.length === 0 ? founders : present.map(row => ({ ...row, hasJoined: row.key !== '' }))
    return {
      clusterVersion: version,
      members: rows.map(row => ({
        ...row,
        ...members.find(row.id),
        votes: isVoter(replica.consensus.configuration, row.id),
        version: this.#versionOf(row.id),
      })),
    }
  }

  /** Throws BUSY while founders are missing in the roster: their numbers would be given out again. */
  requireRoster(): void {
    const { roster } = this.#options.replica.state
    if (roster.present.length > 0 || !isAllowed(noteMembers.method.since, roster.version)) return
    throw new FsError('BUSY', 'the group has not written down its founders yet')
  }

  #tick(): void {
    const { replica, members, serves } = this.#options
    replica.tick()
    this.#noteMembers()
    if (members.isRemoved(members.self)) return this.#leave()
    if (this.#restTicks > 0) this.#restTicks -= 1
    else if (serves() && !this.#isProposing && !replica.consensus.isChanging) this.#lead()
  }

  #leave(): void {
    if (this.#hasLeft) return
    this.#hasLeft = true
    this.#options.logger.warn({ member: this.#options.members.self }, 'removed-from-group')
    this.#options.onRemoved()
  }

  #noteMembers(): void {
    const { members, transport, onChanged } = this.#options
    const seen = JSON.stringify(members.all)
    if (seen === this.#seen) return
    this.#seen = seen
    transport.reroute()
    onChanged()
  }

  #lead(): void {
    const { replica, members } = this.#options
    const { roster } = replica.state
    const { configuration } = replica.consensus
    const version = commonVersion(configuration, id => this.#versionOf(id))
    if (version > roster.version) return this.#propose(raiseVersion, { version })
    if (!isAllowed(noteMembers.method.since, roster.version)) return
    const known = membersOf(configuration).flatMap(id => members.find(id) ?? [])
    if (known.length < membersOf(configuration).length) return
    const found = known.filter(({ id, host, port }) => {
      const row = roster.all.find(listed => listed.id === id)
      // An address at which nobody answers may be an old one from the command line.
      return row === undefined || (this.#versionOf(id) > 0 && (row.host !== host || row.port !== port))
    })
    if (found.length > 0) this.#propose(noteMembers, { found, left: [] })
    else this.#steer()
  }

  #steer(): void {
    const { replica, members, logger } = this.#options
    const { configuration, hasCaughtUp } = replica.consensus
    const isLevel = (id: MemberId): boolean =>
      id === members.self || (this.#versionOf(id) > 0 && hasCaughtUp(id))
    const step = nextStep({ leader: members.self, configuration, roster: replica.state.roster.all, isLevel })
    if (step?.kind === 'note-left') this.#propose(noteMembers, { found: [], left: step.left })
    if (step?.kind === 'hand-over' && replica.handOver(step.to)) this.#restTicks = HAND_OVER_TICKS
    if (step?.kind === 'change' && replica.changeMembership(step.change)) {
      logger.info({ ...step.change }, 'configuration-proposed')
    }
  }

  /** What fails is still to be done at the next tick, here or at the next leader. */
  #propose(operation: WriteOperation, body: object): void {
    const { replica, logger } = this.#options
    this.#isProposing = true
    replica
      .proposeOwn(operation, body)
      .then(
        () => logger.info({ ...body }, 'roster-changed'),
        ({ message }: Error) => logger.info({ message }, 'roster-not-changed'),
      )
      .finally(() => {
        this.#isProposing = false
      })
  }

  #versionOf(id: MemberId): number {
    const { members, transport, version } = this.#options
    return id === members.self ? version : transport.versionOf(this.#shard, id)
  }
}
