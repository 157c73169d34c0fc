/** Questions to the filesystem that the file services share. */
import {
  type ErrorCode,
  type FileStatus,
  type FileSystem,
  FsError,
  isFsError,
} from '@hopbine/client/index.ts'
import { inodePath } from '@hopbine/common/protocol/inode-path.ts'
import { isHidden, type Location } from './location.ts'

/** Entries asked for at a time; a walk holds a page for each level of directories. */
const PAGE_ENTRIES = 256

/** What `work` answers, or undefined where it is refused with one of `codes`. */
export async function unless<T>(work: Promise<T>, ...codes: ErrorCode[]): Promise<T | undefined> {
  try {
    return await work
  } catch (error) {
    if (isFsError(error) && codes.includes(error.code)) return undefined
    throw error
  }
}

/** Of a symbolic link itself, not of its target. */
export function statusOf(fs: FileSystem, path: string): Promise<FileStatus> {
  return fs.getFileStatus(path, { followLast: false })
}

/** Undefined if nothing is there. */
export function find(fs: FileSystem, path: string): Promise<FileStatus | undefined> {
  return unless(statusOf(fs, path), 'NOT_FOUND')
}

/** Removes a file or a tree for good, if it is still there. */
export async function discard(fs: FileSystem, path: string): Promise<void> {
  await unless(fs.delete(path, { recursive: true }), 'NOT_FOUND')
}

/** Entries of a directory in byte order of names, without the service's own folders. */
export async function* entriesOf(
  fs: FileSystem,
  directory: Location,
  after = '',
): AsyncGenerator<FileStatus> {
  if (!(await fs.getFileStatus(directory.absolute)).isDirectory()) {
    throw new FsError('NOT_A_DIRECTORY', `${directory.relative} is not a directory`)
  }
  for await (const entry of fs.listStatus(directory.absolute, { after, pageMax: PAGE_ENTRIES })) {
    if (!isHidden(directory, entry.name)) yield entry
  }
}

export interface TreeEntry {
  /** Empty for the top of the tree, else `/NAME/…` from there. */
  readonly suffix: string
  readonly status: FileStatus
}

/**
 * The top, then all below it, each directory before its entries. It goes by inode, so a directory that is
 * swapped for a link meanwhile leads it nowhere else.
 */
export async function* walk(fs: FileSystem, top: Location): AsyncGenerator<TreeEntry> {
  async function* from(status: FileStatus, suffix: string): AsyncGenerator<TreeEntry> {
    yield { suffix, status }
    if (!status.isDirectory()) return
    for await (const entry of fs.listStatus(inodePath(status.id), { after: '', pageMax: PAGE_ENTRIES })) {
      if (suffix !== '' || !isHidden(top, entry.name)) yield* from(entry, `${suffix}/${entry.name}`)
    }
  }
  yield* from(await statusOf(fs, top.absolute), '')
}

/** The first `max` items, and whether there are more. */
export async function firstOf<T>(all: AsyncIterable<T>, max: number): Promise<{ items: T[]; more: boolean }> {
  const items: T[] = []
  for await (const item of all) {
    if (items.length === max) return { items, more: true }
    items.push(item)
  }
  return { items, more: false }
}
