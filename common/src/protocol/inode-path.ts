/** Paths that begin at an inode instead of the root: `/.reserved/.inodes/ID[/NAME…]`. */

export const INODE_PREFIX = '/.reserved/.inodes/'

/** Where such a path leads: an inode, or a name in it. */
export interface InodePath {
  readonly id: number
  /** '' for the inode itself. */
  readonly name: string
}

/** A mount takes most paths apart right after it has put them together. */
let lastPath = ''
let lastParts: InodePath | undefined

/** The path of an inode whatever its names are, which survives renames. */
export function inodePath(id: number): string {
  return childPath(id, '')
}

/** The path of one name, without a slash, in a directory. */
export function childPath(id: number, name: string): string {
  lastParts = { id, name }
  lastPath = name === '' ? `${INODE_PREFIX}${id}` : `${INODE_PREFIX}${id}/${name}`
  return lastPath
}

/** The parts of `/.reserved/.inodes/ID` or `/.reserved/.inodes/ID/NAME`; undefined for any other path. */
export function parseInodePath(path: string): InodePath | undefined {
  if (path === lastPath) return lastParts
  if (!path.startsWith(INODE_PREFIX)) return undefined
  const end = path.indexOf('/', INODE_PREFIX.length)
  const id = Number(path.slice(INODE_PREFIX.length, end < 0 ? undefined : end))
  const name = end < 0 ? '' : path.slice(end + 1)
  return Number.isSafeInteger(id) && !name.includes('/') ? { id, name } : undefined
}
