/**
 * Composition root of the namenode: opens the store and the log, replays, starts serving, and stops in order.
 * Nothing in this workspace imports it.
 */

import { randomBytes } from 'node:crypto'
import { mkdirSync, readFileSync, rmSync } from 'node:fs'
import { userInfo } from 'node:os'
import { join } from 'node:path'
import { FsError } from '@hopbine/common/base/errors.ts'
import { realHost } from '@hopbine/common/base/host-real.ts'
import { type LogFormat, type Logger, makeLogger } from '@hopbine/common/base/log.ts'
import { NodeCredentials } from '@hopbine/common/pki/credentials.ts'
import { Checkpointer } from '../replica/checkpointer.ts'
import { Replica } from '../replica/replica.ts'
import { openDatabase } from '../store/database.ts'
import { Tx } from '../store/tx.ts'
import { Backups } from './backups.ts'
import type { CheckPace } from './care/state-check.ts'
import { waitForSpace } from './disk-space.ts'
import { lockFolder } from './folder-lock.ts'
import { bringState, type GroupConfig, groupMemberOf } from './group/group-member.ts'
import { growIntoGroup } from './group/joining.ts'
import type { LeadershipConfig } from './leadership.ts'
import { firstStateOf, noteBegun, readMembership } from './membership.ts'
import { type LogConfig, openLog, promiseOf } from './mended-log.ts'
import { Metrics } from './metrics.ts'
import type { Foundation } from './parts.ts'
import { keepOpen, type OpenShard, type Ports, type Reopen } from './reopening.ts'
import { RunningNamenode, type TlsMode } from './running-namenode.ts'

export interface NamenodeConfig extends LeadershipConfig, GroupConfig, LogConfig {
  /** Where the operator's Unix socket goes; its folder must be closed to others. */
  readonly socketPath: string
  /** 0 takes a free port. */
  readonly port: number
  /** File with the token that TCP connections must show. */
  readonly tokenFile: string
  /** Absent: no TLS. */
  readonly tls?: TlsMode | undefined
  /** Absent: no metrics; 0: a free port. */
  readonly metricsPort?: number | undefined
  readonly logLevel: string
  readonly logFormat?: LogFormat
  /** SQLite page cache, in KiB. Default 98,304. */
  readonly cacheKiB?: number
  /** How long change events are kept, in seconds. Default one day. */
  readonly changeKeepSeconds?: number
  /** How long dropped blocks are kept for a restored backup, in seconds. Default one day. */
  readonly backupHoldSeconds?: number
  /** Log that a member of a group keeps for others that were away, in bytes. Default 1 GiB. */
  readonly keptLogBytes?: number
  /** How often the leader of a group compares the members' states. */
  readonly checkPace?: CheckPace
  /** Called when the process must stop at once. Default: exit with code 1. */
  readonly onFatal?: (error: Error) => void
}

export interface Namenode {
  readonly socketPath: string
  readonly host: string
  readonly port: number
  readonly metricsPort: number | undefined
  /** Answers what is in flight, commits, and closes. */
  stop(): Promise<void>
}

const ROOT_SHARD = 0
const CACHE_KIB = 96 * 1024
const DAY_SECONDS = 24 * 3600
/** Change events are dropped before their time when they take more, in bytes. */
const CHANGE_KEEP_BYTES = 2 * 1024 * 1024 * 1024

export async function startNamenode(config: NamenodeConfig): Promise<Namenode> {
  const folder = join(config.dataDir, `shard-${ROOT_SHARD}`)
  mkdirSync(folder, { recursive: true })
  const lock = lockFolder(config.dataDir)
  const logger = makeLogger('namenode', config.logLevel, config.logFormat)
  try {
    const open = (reopen: Reopen, { port, metricsPort }: Ports = config): Promise<OpenShard> =>
      startLocked({ ...config, port, metricsPort }, folder, logger, reopen)
    const shard = await keepOpen(open, fatalOf(config, logger))
    const stop = (): Promise<void> => shard.stop().then(() => lock.release())
    return { ...shard, socketPath: config.socketPath, host: config.host, stop }
  } catch (error) {
    lock.release()
    throw error
  }
}

async function startLocked(
  config: NamenodeConfig,
  folder: string,
  logger: Logger,
  reopen: Reopen,
): Promise<OpenShard> {
  const host = realHost()
  const databasePath = join(folder, 'store.db')
  const { token, credentials, tls } = await accessOf(config)
  const copies = join(folder, 'backups')
  // What an earlier process left there is of no use, and may be what fills the disk.
  rmSync(copies, { recursive: true, force: true })
  await waitForSpace(folder, logger)
  await bringState(config, { token, tls, folder, logger })
  const state = openState(config, databasePath)
  const member = groupMemberOf(config, { token, tls, folder, logger, state, timers: host.timers, reopen })
  const log = await openLog(config, {
    folder,
    state,
    logger,
    members: member?.members,
  })
  const onFatal = fatalOf(config, logger)
  let running: RunningNamenode | undefined
  const replica = new Replica({
    ...{ host, state, log, logger, onFatal },
    onApplied: () => running?.door.applied(),
    onLeading: () => running?.lead(),
    onDeposed: () => running?.follow(),
    onSnapshotNeeded: leader => member?.snapshots.need(leader),
    keptLogBytes: config.keptLogBytes,
    ...(member === undefined ? {} : { group: { ...member.group, promised: promiseOf(folder) } }),
  })
  const checkpointer = new Checkpointer({ replica, path: databasePath, host, logger, onFatal })
  const holdSeconds = config.backupHoldSeconds ?? DAY_SECONDS
  const serves = (): boolean => running?.door.leading !== undefined
  const foundation: Foundation = {
    ...{ host, logger, replica, checkpointer, token, credentials, folder },
    backups: new Backups(copies, checkpointer, host.timers, logger),
    metrics: new Metrics(),
    members: member?.members,
    snapshots: member?.snapshots,
    steward: member?.stewardOf({ replica, serves, onChanged: () => running?.announceGroup() }),
    growIntoGroup: () => growIntoGroup(config, replica, reopen, logger),
    startedMs: host.clock.monotonicMs(),
    droppableSince: () => host.clock.wall().seconds - holdSeconds,
  }
  running = new RunningNamenode(config, foundation, onFatal)
  const { port, metricsPort } = await running.listen()
  foundation.steward?.start(port)
  logger.info({ port, socket: config.socketPath, inodes: state.directories.count }, 'namenode-ready')
  const stop = async (): Promise<void> => {
    await running.stop()
    await member?.stop()
    await replica.stop()
    const isClean = await checkpointer.stop()
    await log.close()
    // Closing the last connection would copy a large WAL after all.
    if (isClean) state.db.close()
  }
  return { port, metricsPort, stop, release: () => state.db.close() }
}

/** How this namenode shows others who it is. */
async function accessOf(config: NamenodeConfig) {
  const token = readToken(config.tokenFile)
  const credentials = config.tls === undefined ? undefined : await NodeCredentials.load(config.tls.folder)
  return { token, credentials, tls: config.tls?.mode === 'on' ? credentials?.dialer('namenode') : undefined }
}

/** What happens when nothing may be trusted any more. */
function fatalOf(config: NamenodeConfig, logger: Logger): (error: Error) => void {
  return error => {
    logger.fatal({ message: error.message, stack: error.stack }, 'namenode-must-stop')
    if (config.onFatal === undefined) process.exit(1)
    config.onFatal(error)
  }
}

function openState(config: NamenodeConfig, databasePath: string): Tx {
  const { dataDir } = config
  const membership = readMembership(dataDir)
  const shared = membership === undefined ? undefined : firstStateOf(dataDir, membership, databasePath)
  const { username } = userInfo()
  const db = openDatabase(
    databasePath,
    { cacheKiB: config.cacheKiB ?? CACHE_KIB },
    shared ?? {
      shard: ROOT_SHARD,
      clusterId: randomBytes(8).toString('hex'),
      capabilityKey: randomBytes(32),
      owner: username,
      group: username,
      seconds: Math.floor(realHost().clock.wall().seconds),
    },
  )
  if (membership !== undefined) noteBegun(dataDir, membership)
  return new Tx(db, { seconds: config.changeKeepSeconds ?? DAY_SECONDS, bytes: CHANGE_KEEP_BYTES })
}

function readToken(path: string): string {
  const token = readFileSync(path, 'utf8').trim()
  if (token.length < 32)
    throw new FsError('INVALID_ARGUMENT', `${path} must hold a token of at least 32 characters`)
  return token
}
