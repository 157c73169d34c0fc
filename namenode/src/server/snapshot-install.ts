/**
 * Puts a store that was fetched from the leader in the place of this member's own, before the shard is
 * opened. The vote stays, and so does a log that leads through the snapshot: the member forgets nothing that
 * it promised. A crash at any moment leaves what the next start goes on from.
 */
import { existsSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { isFsError } from '@hopbine/common/base/errors.ts'
import type { Logger } from '@hopbine/common/base/log.ts'
import { readIfThere } from '@hopbine/common/pki/pki-folder.ts'
import { realLogDisk } from '../log/log-disk.ts'
import { firstIndexOf } from '../log/segment.ts'
import { SegmentedLog } from '../log/segmented-log.ts'
import { syncPath } from '../log/sync-path.ts'
import type { SnapshotFacts } from '../raft/messages.ts'
import type { SnapshotOffer } from '../raft/snapshot-transfer.ts'
import { encodeConfiguration } from '../replica/stored-entries.ts'

/** What is being fetched, below the folder of the shard. `complete` is there once the checksum was right. */
export function incomingPaths(shard: string): Record<'folder' | 'store' | 'offer' | 'complete', string> {
  const folder = join(shard, 'incoming')
  const inside = (name: string): string => join(folder, name)
  return { folder, store: inside('store.db'), offer: inside('offer.json'), complete: inside('complete') }
}

/** Which image the staging file is a part of. */
export function stagedOffer(folder: string): SnapshotOffer | undefined {
  const text = readIfThere(incomingPaths(folder).offer)
  return text === undefined ? undefined : (JSON.parse(text) as SnapshotOffer)
}

/** Does nothing unless a whole image was fetched; a part of one stays, to be resumed. */
export async function installFetched(folder: string, logger: Logger, segmentBytes?: number): Promise<void> {
  const incoming = incomingPaths(folder)
  if (!existsSync(incoming.complete)) return
  const snapshot = stagedOffer(folder)?.snapshot
  if (snapshot !== undefined && (await fitLog(folder, snapshot, segmentBytes))) {
    replaceStore(folder)
    logger.info({ index: snapshot.index, term: snapshot.term }, 'snapshot-installed')
  } else logger.info({}, 'snapshot-dropped')
  // First, or a crash could leave the mark without the image that was dropped.
  rmSync(incoming.complete)
  syncPath(incoming.folder)
  rmSync(incoming.folder, { recursive: true })
  syncPath(folder)
}

/**
 * Makes the log go on behind the snapshot. False if it cannot: a log that is damaged or gone is left, with
 * its old store, to `openLog`, which mends it or refuses to go on without the vote.
 */
async function fitLog(
  folder: string,
  { index, term, configuration }: SnapshotFacts,
  segmentBytes?: number,
): Promise<boolean> {
  const disk = realLogDisk(join(folder, 'log'))
  const first = disk.list().find(name => name.endsWith('.log'))
  if (first === undefined && existsSync(join(folder, 'store.db'))) return false
  // The member caught up by another leader's log meanwhile, and has cut its own behind the snapshot.
  if (first !== undefined && firstIndexOf(first) > index + 1) return false
  const log = new SegmentedLog(disk, segmentBytes)
  try {
    await log.openBehindSnapshot({ firstIndex: index, term }, [
      { index, bytes: encodeConfiguration(configuration) },
    ])
    return true
  } catch (error) {
    if (isFsError(error, 'CORRUPT')) return false
    throw error
  } finally {
    await log.close()
  }
}

function replaceStore(folder: string): void {
  const fetched = incomingPaths(folder).store
  if (!existsSync(fetched)) return
  const store = join(folder, 'store.db')
  for (const ending of ['-wal', '-shm']) rmSync(`${store}${ending}`, { force: true })
  // The new file must never be found beside the old WAL.
  syncPath(folder)
  renameSync(fetched, store)
  syncPath(folder)
}
