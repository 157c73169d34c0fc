/** Puts together what a namenode has only as a member of a group. */
import { FsError } from '@hopbine/common/base/errors.ts'
import type { Timers } from '@hopbine/common/base/host.ts'
import { PRIORITY_MAX } from '@hopbine/common/protocol/replicas.ts'
import { PROTOCOL_VERSION } from '@hopbine/common/protocol/version.ts'
import { type ListedMember, type Member, Members } from '../../cluster/members.ts'
import { Transport } from '../../cluster/transport.ts'
import { type Message, NOBODY } from '../../raft/messages.ts'
import type { Tx } from '../../store/tx.ts'
import { noteBegun, readMembership, writeMembership } from '../membership.ts'
import type { Reopen } from '../reopening.ts'
import { SnapshotFetch, type SnapshotFetchOptions } from '../snapshot-fetch.ts'
import { installFetched } from '../snapshot-install.ts'
import { Steward, type StewardOptions } from './steward.ts'

export interface GroupConfig {
  /** Folder of the shard's log and store; made if missing. It says which member the namenode is, if any. */
  readonly dataDir: string
  readonly host: string
  /** Where members listen. Founders need it until the roster has them; later it helps if all have moved. */
  readonly members?: readonly Member[]
  /** By which name or address others reach this namenode. Default: as `members` says, else `host`. */
  readonly advertisedHost?: string | undefined
  /** Keeps the cluster version from rising above this, so that the program of before can be started again. */
  readonly holdVersion?: number | undefined
  /** As leader it answers reads without asking the others while its lease lasts, if all members say so. */
  readonly leaseReads?: boolean
  /** From 1 to `PRIORITY_MAX`, the default: a member leads only while no fit one has a higher priority. */
  readonly electionPriority?: number | undefined
  /** Default 32 MiB. */
  readonly logSegmentBytes?: number
  /** Called when this member was removed from its group: the namenode should be stopped. */
  readonly onRemoved?: () => void
}

type Access = Omit<SnapshotFetchOptions, 'members'>

/** Undefined for a namenode that is alone. Throws INVALID_ARGUMENT or VERSION_MISMATCH. */
export function groupMemberOf(
  config: GroupConfig,
  shard: Access & { state: Tx; timers: Timers; reopen: Reopen },
) {
  const { state, logger, reopen } = shard
  const members = membersOf(config, () => state.roster.all)
  if (members === undefined) return undefined
  const { self, voters } = members
  const version = acceptedVersion(config, state.roster.version)
  const host = advertisedHost(config, self)
  const transport = new Transport({ ...shard, clusterId: state.meta.clusterId })
  const snapshots = new SnapshotFetch({ ...shard, members, onFetched: reopen })
  const onRemoved = (): void => noteRemoved(config)
  return {
    members,
    snapshots,
    group: {
      self,
      voters,
      leaseReads: config.leaseReads,
      priority: (config.electionPriority ?? PRIORITY_MAX) / PRIORITY_MAX,
      onLogDamaged: reopen,
      send: (message: Message) => transport.send(state.meta.shard, message),
      flush: () => transport.flush(),
    },
    stewardOf: (serving: Pick<StewardOptions, 'replica' | 'serves' | 'onChanged'>) =>
      new Steward({ ...serving, logger, members, transport, version, host, onRemoved }),
    async stop(): Promise<void> {
      transport.close()
      await snapshots.stop()
    },
  }
}

function membersOf(
  { dataDir, members: given }: GroupConfig,
  roster: () => readonly ListedMember[],
): Members | undefined {
  const membership = readMembership(dataDir)
  if (given === undefined && membership === undefined) return undefined
  if (membership === undefined) {
    throw new FsError(
      'INVALID_ARGUMENT',
      `${dataDir} does not say which member of the group it is: its state is gone, or it never was one; ` +
        'bring it back with `hopbine admin cluster replace`',
    )
  }
  const { self, voters, seeds = [], isRemoved, first } = membership
  const what = `${dataDir} belongs to member ${self} of a group`
  if (isRemoved) throw new FsError('INVALID_ARGUMENT', `${what}, which was removed: empty it to join again`)
  if (first !== undefined && !voters.every(voter => given?.some(({ id }) => id === voter))) {
    throw new FsError('INVALID_ARGUMENT', `${what}: say where all members are`)
  }
  return new Members({ self, voters, given: given ?? [], seeds, roster })
}

/** Installs a snapshot that waits. A newcomer has no state yet, so it fetches one first. */
export async function bringState(config: GroupConfig, access: Access): Promise<void> {
  const members = membersOf(config, () => [])
  const membership = readMembership(config.dataDir)
  if (members === undefined || membership === undefined) return
  await installFetched(access.folder, access.logger, config.logSegmentBytes)
  if (!membership.isNew) return
  await new SnapshotFetch({ ...access, members }).fetch(NOBODY)
  await installFetched(access.folder, access.logger, config.logSegmentBytes)
  noteBegun(config.dataDir, membership)
}

/** By which name others reach a member. Throws INVALID_ARGUMENT if nobody could. */
export function advertisedHost(config: GroupConfig, self: number): string {
  const host = config.advertisedHost ?? config.members?.find(({ id }) => id === self)?.host ?? config.host
  if (host !== '0.0.0.0' && host !== '::') return host
  throw new FsError(
    'INVALID_ARGUMENT',
    `a member that listens on ${host} must be started with --advertised-host`,
  )
}

/** The newest cluster version that this member accepts. Throws VERSION_MISMATCH if the cluster is beyond. */
export function acceptedVersion(
  { holdVersion = PROTOCOL_VERSION }: GroupConfig,
  clusterVersion: number,
): number {
  const version = Math.min(holdVersion, PROTOCOL_VERSION)
  if (version >= clusterVersion) return version
  const what = `the cluster is at version ${clusterVersion}, and this namenode accepts up to ${version}`
  throw new FsError('VERSION_MISMATCH', `${what}: start the newer program, without --hold-version`)
}

/** From now on the folder refuses to start. */
function noteRemoved({ dataDir, onRemoved }: GroupConfig): void {
  const membership = readMembership(dataDir)
  if (membership !== undefined) writeMembership(dataDir, { ...membership, isRemoved: true })
  onRemoved?.()
}
