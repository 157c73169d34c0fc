/**
 * A file or a tree as a zip or tar stream, made while it is sent. Symbolic links are stored, not followed.
 */
import { baseName } from '@hopbine/client/fs/paths.ts'
import { type FileStatus, type FileSystem, FsError } from '@hopbine/client/index.ts'
import { inodePath } from '@hopbine/common/protocol/inode-path.ts'
import { dateOf } from './dates.ts'
import type { DatasetLocation } from './location.ts'
import { statusOf, walk } from './lookup.ts'
import { requireRight } from './staging.ts'
import { type Sink, type Source, sourceOfFile } from './transfer.ts'

/** Entries of a zip archive, whose directory is held in memory; more: INVALID_ARGUMENT. Tar has no bound. */
export const ZIP_ENTRIES_MAX = 20_000
/** The writer holds 6 KB for each entry, so few archives of more entries than this are made at a time. */
const SMALL_ZIP_ENTRIES_MAX = 1000
const LARGE_ZIPS_MAX = 2
const TAR_BLOCK_BYTES = 512
/** The bits of `st_mode` that tell the kind (inode(7)). */
export const UNIX_KIND = { mask: 0o170000, file: 0o100000, directory: 0o040000, symlink: 0o120000 } as const
const TAR_TYPES = { file: 'File', directory: 'Directory', symlink: 'SymbolicLink' } as const

let largeZips = 0

interface Member {
  /** Ends with `/` for a directory. Has no backslash, with which it could lead anywhere on Windows. */
  readonly name: string
  readonly kind: keyof typeof TAR_TYPES
  readonly mode: number
  readonly status: FileStatus
}

/** Refuses before the first byte where it can. Entries begin with the last name of `top`. */
export async function pack(fs: FileSystem, top: DatasetLocation, format: 'zip' | 'tar'): Promise<Source> {
  await requireRight(fs, top.dataset, 'read')
  const status = await statusOf(fs, top.absolute)
  if (format === 'tar') return sink => writeTar(fs, membersOf(fs, top), sink)
  const totals = status.isDirectory()
    ? await fs.getContentSummary(top.absolute)
    : { files: 1, directories: 0 }
  const count = totals.files + totals.directories
  requireZipEntries(count)
  if (count <= SMALL_ZIP_ENTRIES_MAX) return sink => writeZip(fs, membersOf(fs, top), sink, count)
  return async sink => {
    if (largeZips >= LARGE_ZIPS_MAX) {
      throw new FsError('RATE_LIMITED', 'other large zip archives are being made; try later, or ask for tar')
    }
    largeZips += 1
    await writeZip(fs, membersOf(fs, top), sink, count).finally(() => largeZips--)
  }
}

export function requireZipEntries(count: number): void {
  if (count <= ZIP_ENTRIES_MAX) return
  throw new FsError(
    'INVALID_ARGUMENT',
    `the service handles zip archives of up to ${ZIP_ENTRIES_MAX} names; use tar or a mount for more`,
  )
}

async function* membersOf(fs: FileSystem, top: DatasetLocation): AsyncGenerator<Member> {
  for await (const { suffix, status } of walk(fs, top)) {
    const kind = status.kindName
    if (kind !== 'file' && kind !== 'directory' && kind !== 'symlink') continue
    const name = `${baseName(top.absolute)}${suffix}${kind === 'directory' ? '/' : ''}`.replaceAll('\\', '_')
    // Of the permission bits in a dataset only this means anything elsewhere.
    const isExecutable = kind !== 'file' || (status.mode & 0o100) !== 0
    yield { name, kind, status, mode: isExecutable ? 0o755 : 0o644 }
  }
}

async function writeTar(fs: FileSystem, members: AsyncIterable<Member>, sink: Sink): Promise<void> {
  const { Header, Pax } = await import('tar')
  for await (const { name, kind, mode, status } of members) {
    const file = kind === 'file' ? await fs.openFile(inodePath(status.id)) : undefined
    const size = file?.size ?? 0
    const link = kind === 'symlink' ? { linkpath: status.target } : {}
    const fields = { path: name, size, mtime: dateOf(status.mtime.seconds), ...link }
    const block = Buffer.alloc(TAR_BLOCK_BYTES)
    const needsPax = new Header({ ...fields, mode, uid: 0, gid: 0, type: TAR_TYPES[kind] }).encode(block)
    if (needsPax) await sink(new Pax(fields).encode())
    await sink(block)
    if (file !== undefined) await sourceOfFile(file, 0, size)(sink)
    if (size % TAR_BLOCK_BYTES > 0) await sink(Buffer.alloc(TAR_BLOCK_BYTES - (size % TAR_BLOCK_BYTES)))
  }
  await sink(Buffer.alloc(2 * TAR_BLOCK_BYTES))
}

async function writeZip(
  fs: FileSystem,
  members: AsyncIterable<Member>,
  sink: Sink,
  expected: number,
): Promise<void> {
  const { zipWriter, FileReader, textReader } = await import('./zip-streams.ts')
  const zip = zipWriter(sink)
  let count = 0
  for await (const { name, kind, mode, status } of members) {
    if (++count > expected + SMALL_ZIP_ENTRIES_MAX)
      throw new FsError('STALE', 'the tree keeps growing; try again when it is complete')
    const options = { lastModDate: dateOf(status.mtime.seconds), unixMode: UNIX_KIND[kind] | mode }
    if (kind === 'directory') await zip.add(name, undefined, { ...options, directory: true })
    else if (kind === 'symlink') await zip.add(name, textReader(status.target), options)
    else await zip.add(name, new FileReader(await fs.openFile(inodePath(status.id))), options)
  }
  await zip.close()
}
