/**
 * Whatever the service makes (an upload, a copy, an unpacked archive) grows in the dataset's staging folder,
 * under the caller's rights and the project's quota, and gets its name by one rename. So nobody sees half
 * of it, and a file that it replaces stays whole until then.
 */
import { randomUUID } from 'node:crypto'
import { parentPath } from '@hopbine/client/fs/paths.ts'
import { type FileStatus, type FileSystem, FsError } from '@hopbine/client/index.ts'
import { access, getXattr } from '@hopbine/common/protocol/metadata.ts'
import { WRITE } from '@hopbine/common/rules/permission.ts'
import { type DatasetLocation, type DatasetRoot, SERVICE_FOLDERS } from './location.ts'
import { discard, find, statusOf, unless } from './lookup.ts'
import { type Source, store } from './transfer.ts'

/** What was not touched for so long goes when its folder is next used, in milliseconds. */
export const KEEP_MS = { staging: 24 * 3_600_000, trash: 30 * 24 * 3_600_000 } as const
/** Entries that one use of a folder looks at for their age. */
const SWEPT_MAX = 32

type ServiceFolder = keyof typeof SERVICE_FOLDERS

export interface Destination {
  readonly location: DatasetLocation
  /** Replace a file of that name; otherwise ALREADY_EXISTS. */
  readonly overwrite: boolean
  /** Aborted when nobody waits for the result any more. */
  readonly signal?: AbortSignal
}

/** Asks the namenode before work begins, so that a refusal comes first and costs nothing. */
export async function requireRight(fs: FileSystem, dataset: DatasetRoot, right: 'read' | 'write') {
  const path = dataset.absolute
  if (right === 'write') await fs.call(access, { path, wanted: WRITE })
  // Reading a directory means listing it, which any member may; its attributes are guarded like content.
  else await unless(fs.call(getXattr, { path, name: 'user.any' }), 'NO_ATTRIBUTE')
}

/** Refuses early what cannot fit. The namenode keeps the quota whatever this says. */
export async function requireRoom(fs: FileSystem, dataset: DatasetRoot, bytes: number, names = 1) {
  // A project does not learn how much room another has.
  if (dataset.isShared) return
  const project = await fs.getContentSummary(parentPath(dataset.absolute))
  for (const [code, unit, needed, quota, used] of [
    ['SPACE_QUOTA_EXCEEDED', 'bytes', bytes, project.spaceQuota, project.diskBytes],
    ['NAME_QUOTA_EXCEEDED', 'names', names, project.nameQuota, project.files + project.directories],
  ] as const) {
    const left = quota === undefined ? Number.POSITIVE_INFINITY : Math.max(quota - used, 0)
    if (needed <= left) continue
    throw new FsError(
      code,
      `this needs ${needed} ${unit} and ${left} are left; empty the trash or ask for more quota`,
    )
  }
}

export function folderPath(dataset: DatasetRoot, which: ServiceFolder): string {
  return `${dataset.absolute}/${SERVICE_FOLDERS[which]}`
}

/** Whether the dataset has that folder; NOT_A_DIRECTORY if somebody put a link or a file in its place. */
export async function hasFolder(fs: FileSystem, dataset: DatasetRoot, which: ServiceFolder) {
  const found = await find(fs, folderPath(dataset, which))
  if (found === undefined || found.isDirectory()) return found !== undefined
  throw new FsError('NOT_A_DIRECTORY', `${found.path} is not a directory; remove it with hopbine fs -rm`)
}

/** Makes the folder if it is missing, drops what has expired in it, and answers its path. */
export async function useFolder(fs: FileSystem, dataset: DatasetRoot, which: ServiceFolder) {
  const path = folderPath(dataset, which)
  if (!(await hasFolder(fs, dataset, which))) await fs.mkdirs(path)
  let seen = 0
  for await (const entry of fs.listStatus(path, { after: '', pageMax: SWEPT_MAX })) {
    if (entry.mtimeMs + KEEP_MS[which] < Date.now()) await discard(fs, entry.path)
    if (++seen === SWEPT_MAX) break
  }
  return path
}

/** Checks that something could be published there now, and answers the staging folder. */
export async function prepare(fs: FileSystem, { location, overwrite }: Destination): Promise<string> {
  const { dataset, absolute, relative } = location
  await requireRight(fs, dataset, 'write')
  const existing = await find(fs, absolute)
  if (existing !== undefined && !overwrite) {
    throw new FsError('ALREADY_EXISTS', `${relative} exists; choose another name or replace it`)
  }
  if (existing?.isDirectory()) throw new FsError('IS_A_DIRECTORY', `${relative} is a directory`)
  return useFolder(fs, dataset, 'staging')
}

/** Moves what is at `path` to its destination, and makes the directories above that are missing. */
export async function publish(fs: FileSystem, path: string, { location, overwrite }: Destination) {
  const status = await statusOf(fs, path)
  const parent = parentPath(location.absolute)
  if (location.inside.length > 1 && !(await fs.exists(parent))) await fs.mkdirs(parent)
  await fs.rename(path, location.absolute, { existing: overwrite ? 'replace' : 'refuse' })
  return status
}

/** Publishes what `build` makes at the path that it is given; after a failure nothing is left. */
export async function staged(
  fs: FileSystem,
  destination: Destination,
  build: (path: string) => Promise<unknown>,
): Promise<FileStatus> {
  const path = `${await prepare(fs, destination)}/${randomUUID()}`
  return discardOnFailure(fs, path, async () => {
    await build(path)
    return publish(fs, path, destination)
  })
}

/** If `path` cannot be removed either (the right to it may be gone), it is left to expire. */
export async function discardOnFailure<T>(fs: FileSystem, path: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work()
  } catch (error) {
    await Promise.allSettled([discard(fs, path)])
    throw error
  }
}

/** Makes or replaces one file, whole or not at all. `bytes` is its size, where that is known ahead. */
export function putFile(fs: FileSystem, destination: Destination, source: Source, bytes = 0) {
  return staged(fs, destination, async path => {
    await requireRoom(fs, destination.location.dataset, bytes)
    await store(fs, path, source, { signal: destination.signal })
  })
}

/** With those above it; fine if it exists. A dataset that the caller does not see is NOT_FOUND. */
export async function makeDirectory(fs: FileSystem, location: DatasetLocation): Promise<FileStatus> {
  await requireRight(fs, location.dataset, 'write')
  return fs.mkdirs(location.absolute)
}
