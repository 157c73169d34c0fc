/**
 * Opens the log of a member of a group, and mends it if it is damaged: what is sound goes into a new log,
 * with a note of where the old one ended. Bound by that note the member gets the rest from its leader
 * (`HardState.promised`). The damaged log is kept beside the new one until the next mending.
 */

import { existsSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { FsError, isFsError } from '@hopbine/common/base/errors.ts'
import type { Logger } from '@hopbine/common/base/log.ts'
import { readIfThere, writeWhole } from '@hopbine/common/pki/pki-folder.ts'
import type { Members } from '../cluster/members.ts'
import { type LogDisk, realLogDisk } from '../log/log-disk.ts'
import { type Salvaged, salvage } from '../log/salvage.ts'
import { SegmentedLog } from '../log/segmented-log.ts'
import { syncPath } from '../log/sync-path.ts'
import { isOutdoneBy } from '../raft/member-state.ts'
import type { LogEnd } from '../raft/messages.ts'
import { decodeConfiguration, entryOf, frameOf } from '../replica/stored-entries.ts'
import type { Tx } from '../store/tx.ts'

export interface LogConfig {
  /** Default 32 MiB. */
  readonly logSegmentBytes?: number
  /** Default: the real disk. Tests put one between that stalls or fails. */
  readonly logDisk?: (folder: string) => LogDisk
}

interface Shard {
  readonly folder: string
  readonly state: Tx
  readonly logger: Logger
  /** Undefined for a namenode that is alone. */
  readonly members: Members | undefined
}

const [LOG, MENDED, DAMAGED] = ['log', 'log.mended', 'log.damaged']
const PROMISE = 'promised.json'

/** Throws CORRUPT, with what to do, for damage that cannot be mended. */
export async function openLog(config: LogConfig, shard: Shard): Promise<SegmentedLog> {
  finishMending(shard.folder)
  try {
    return await openAsItIs(config, shard)
  } catch (error) {
    if (!hasPeers(shard) || !isFsError(error, 'CORRUPT')) throw error
    shard.logger.error(error.details, 'log-damaged')
    await mend(config, shard)
    return openAsItIs(config, shard)
  }
}

/** Where the log ended before it was last mended; undefined if it never was. */
export function promiseOf(folder: string): LogEnd | undefined {
  const text = readIfThere(join(folder, LOG, PROMISE))
  return text === undefined ? undefined : (JSON.parse(text) as LogEnd)
}

/** Whether another member can lead, and so send what is lost here. */
function hasPeers({ members, state }: Shard): boolean {
  if (members === undefined) return false
  const stored = state.roster.configuration
  const { voters } = stored === undefined ? members : decodeConfiguration(stored.bytes)
  return voters.length !== 1 || voters[0] !== members.self
}

async function openAsItIs(
  { logSegmentBytes, logDisk = realLogDisk }: LogConfig,
  shard: Shard,
): Promise<SegmentedLog> {
  const { folder, logger } = shard
  const { meta } = shard.state
  const disk = logDisk(join(folder, LOG))
  if (hasPeers(shard) && meta.appliedIndexAtOpen > 0 && disk.list().every(name => !name.endsWith('.log'))) {
    throw new FsError('CORRUPT', 'the log is gone')
  }
  const log = new SegmentedLog(disk, logSegmentBytes)
  try {
    await log.open(meta.appliedIndexAtOpen, meta.appliedTermAtOpen)
  } catch (error) {
    await log.close()
    throw error
  }
  if (log.tornBytes > 0) logger.warn({ bytes: log.tornBytes }, 'torn-log-end-cut')
  if (log.letGo.length > 0) logger.warn({ segments: log.letGo }, 'damaged-log-let-go')
  return log
}

async function mend({ logSegmentBytes }: LogConfig, { folder, state, logger }: Shard): Promise<void> {
  const { appliedIndexAtOpen: index, appliedTermAtOpen: term } = state.meta
  const { vote, end, tail } = salvageOrRefuse(join(folder, LOG), { index, term })
  // The new log begins behind the store, so a power cut must not take the store back.
  state.db.pragma('wal_checkpoint(TRUNCATE)')
  for (const name of [MENDED, DAMAGED]) rmSync(join(folder, name), { recursive: true, force: true })
  const log = new SegmentedLog(realLogDisk(join(folder, MENDED)), logSegmentBytes)
  const { configuration } = state.roster
  await log.openBehindSnapshot(
    { firstIndex: index, term },
    configuration === undefined ? [] : [configuration],
  )
  log.appendVote(vote)
  for (const entry of tail) {
    const { bytes } = frameOf([entryOf(entry)])
    if (!log.fits(bytes.length)) await log.roll()
    log.append(bytes, 1, entry.term, entry.isConfiguration)
  }
  await promisify(log.sync.bind(log))()
  await log.close()
  const earlier = promiseOf(folder)
  const promised = earlier === undefined || isOutdoneBy(earlier, end.index, end.term) ? end : earlier
  writeWhole(join(folder, MENDED, PROMISE), JSON.stringify(promised))
  syncPath(join(folder, MENDED))
  renameSync(join(folder, LOG), join(folder, DAMAGED))
  finishMending(folder)
  logger.warn({ keptThrough: index + tail.length, endedAt: promised.index }, 'log-mended')
}

/** The old log is moved away only when the new one is whole; a crash may come before that has its name. */
function finishMending(folder: string): void {
  if (existsSync(join(folder, LOG)) || !existsSync(join(folder, MENDED))) return
  renameSync(join(folder, MENDED), join(folder, LOG))
  syncPath(folder)
}

function salvageOrRefuse(path: string, applied: LogEnd): Salvaged {
  try {
    return salvage(realLogDisk(path), applied)
  } catch (cause) {
    if (!isFsError(cause, 'CORRUPT')) throw cause
    const advice = 'check the disk, and bring the member back with `hopbine admin cluster replace`'
    throw new FsError(
      'CORRUPT',
      `the log in ${path} cannot be mended, ${cause.message}: ${advice}`,
      {},
      { cause },
    )
  }
}
