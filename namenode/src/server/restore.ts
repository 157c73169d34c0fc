/**
 * Puts a backup in the place of a stopped namenode's state. The state that was there is kept beside it. Ids
 * and log indexes go on far behind those of the backup, so that nothing handed out since is ever handed out
 * again.
 */
import { chmodSync, copyFileSync, mkdirSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { FsError } from '@hopbine/common/base/errors.ts'
import { SEQUENCE_SPAN } from '@hopbine/common/base/ids.ts'
import { readIfThere, writeWhole } from '@hopbine/common/pki/pki-folder.ts'
import { PROTOCOL_VERSION } from '@hopbine/common/protocol/version.ts'
import Database from 'better-sqlite3'
import { syncPath } from '../log/sync-path.ts'
import { SCHEMA_VERSION } from '../store/schema.ts'
import { FOUNDER_KEY, ROSTER_SCHEMA, Roster } from '../store/tables/roster.ts'
import { lockFolder } from './folder-lock.ts'
import { readMembership, setAside, writeMembership } from './membership.ts'

/** How far ids and indexes jump: more than any cluster draws between two backups. */
const GAP = 2 ** 32
/** The same for numbers of members, where nothing tells which were given out after the backup. */
const MEMBER_GAP = 100
/** Says where the last restore jumped to. It lies beside the state, which may be lost by the next one. */
const JUMP_FILE = 'restored.json'

interface Counters {
  readonly index: number
  readonly sequence: number
}

export interface Restored {
  /** Log index that the backup stands for. */
  readonly index: number
  readonly files: number
  readonly directories: number
  /** Where the former state lies now; undefined if there was none. */
  readonly former: string | undefined
  /** The new numbers of a group's members, in the order of their folders. */
  readonly members: readonly number[]
}

/** The group that a backup is restored onto. */
export interface RestoredGroup {
  /** Folders of the other members: they are emptied, and fetch the state from the first at their start. */
  readonly others: readonly string[]
  /** The highest number that one of the members had. */
  readonly idMax: number
}

/** Throws INVALID_ARGUMENT for a file that is no sound backup, BUSY while a namenode runs on a folder. */
export function restoreBackup(dataDir: string, file: string, group?: RestoredGroup): Restored {
  const folders = [dataDir, ...(group?.others ?? [])]
  using locks = new DisposableStack()
  for (const folder of folders) {
    mkdirSync(folder, { recursive: true })
    locks.defer(lockFolder(folder).release)
  }
  const fresh = join(dataDir, 'shard-0.restoring')
  rmSync(fresh, { recursive: true, force: true })
  mkdirSync(fresh)
  const path = join(fresh, 'store.db')
  copyFileSync(file, path)
  // The copy has the mode of the backup, which may be read-only or open to all.
  chmodSync(path, 0o600)
  const facts = adopt(path, file, join(dataDir, JUMP_FILE))
  const idMax = group?.idMax ?? readMembership(dataDir)?.self ?? 0
  const members = renewRoster(path, idMax, group === undefined ? 0 : folders.length)
  syncPath(path)
  syncPath(fresh)
  const [former] = folders.map(folder => setAside(folder, `before-${facts.index}`))
  for (const [at, self] of members.entries()) {
    writeMembership(
      folders[at] as string,
      at === 0 ? { self, voters: [self] } : { self, voters: [], isNew: true },
    )
  }
  renameSync(fresh, join(dataDir, 'shard-0'))
  syncPath(dataDir)
  return { ...facts, former, members }
}

/**
 * All members of before are removed and the new ones get new numbers, so that a namenode which survived
 * somewhere with the old log is not listened to. They say where they listen when they start.
 */
function renewRoster(path: string, idMax: number, count: number): number[] {
  const db = new Database(path)
  try {
    db.exec(`${ROSTER_SCHEMA} DELETE FROM configuration; UPDATE namenode SET part = 'removed'`)
    const roster = new Roster(db)
    const blank = { host: '', port: 0, replaces: 0, key: FOUNDER_KEY }
    if (idMax >= roster.nextId) roster.put({ ...blank, id: idMax, part: 'removed' })
    if (count === 0 && roster.all.length > 0)
      roster.put({ ...blank, id: roster.nextId + MEMBER_GAP - 1, part: 'removed' })
    const ids = Array.from({ length: count }, (_, at) => roster.nextId + at)
    for (const id of ids) roster.put({ ...blank, id, part: 'voter' })
    roster.raiseVersion(PROTOCOL_VERSION)
    return ids
  } finally {
    db.close()
  }
}

/** Checks the copy and moves its counters on. */
function adopt(path: string, file: string, jumpFile: string): Omit<Restored, 'former' | 'members'> {
  const refuse = (why: string): FsError =>
    new FsError('INVALID_ARGUMENT', `${file} cannot be restored: ${why}`)
  const db = openCopy(path, refuse)
  try {
    const version = db.pragma('user_version', { simple: true }) as number
    if (version < 1 || version > SCHEMA_VERSION)
      throw refuse(`it is no Hopbine backup of a known format (${version})`)
    if (db.pragma('quick_check', { simple: true }) !== 'ok') throw refuse('its pages are damaged')
    const index = db.prepare<[], number>('SELECT applied_index FROM meta').pluck().get() ?? 0
    const next = db
      .prepare(
        `UPDATE meta SET applied_index = max(applied_index, :index) + :gap,
           next_sequence = max(next_sequence, :sequence) + :gap
         RETURNING applied_index AS "index", next_sequence AS sequence`,
      )
      .get({ ...lastJump(jumpFile), gap: GAP }) as Counters
    if (next.sequence + GAP > SEQUENCE_SPAN)
      throw refuse('earlier restores have used up the ids; restore an older backup onto an empty home')
    writeWhole(jumpFile, JSON.stringify(next))
    // What queues did after the backup is unknown here: none may go on as if nothing had happened.
    db.exec('DELETE FROM directory_lease; UPDATE lease_queue SET revoked = 1')
    const root = db
      .prepare<[], { files: number; directories: number }>(
        'SELECT files, directories FROM directory WHERE id = 1',
      )
      .get()
    return { index, files: root?.files ?? 0, directories: (root?.directories ?? 0) + 1 }
  } finally {
    db.close()
  }
}

/** Zeros before the first restore. Throws CORRUPT. */
function lastJump(path: string): Counters {
  const text = readIfThere(path)
  try {
    return text === undefined ? { index: 0, sequence: 0 } : (JSON.parse(text) as Counters)
  } catch (cause) {
    throw new FsError(
      'CORRUPT',
      `${path} is damaged: remove it, and restore the newest backup`,
      {},
      { cause },
    )
  }
}

function openCopy(path: string, refuse: (why: string) => FsError): Database.Database {
  const db = new Database(path)
  try {
    // A copy made by VACUUM INTO has no WAL; journal files beside it would be somebody else's.
    db.pragma('journal_mode = DELETE')
    db.prepare('SELECT applied_index FROM meta').get()
    return db
  } catch (error) {
    db.close()
    throw refuse((error as Error).message)
  }
}
