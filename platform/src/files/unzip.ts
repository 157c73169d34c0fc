/**
 * Unpacks a zip archive, whole or not at all. Nothing in an archive is trusted: names and declared sizes are
 * checked before the first byte is written, and no entry may give more than it declared.
 */
import { checkedName } from '@hopbine/client/fs/paths.ts'
import {
  type FileHandle,
  type FileStatus,
  type FileSystem,
  FsError,
  isFsError,
} from '@hopbine/client/index.ts'
import type { Entry, FileEntry } from '@zip.js/zip.js'
import type { DatasetLocation } from './location.ts'
import { requireZipEntries, UNIX_KIND } from './pack.ts'
import { type Destination, requireRoom, staged } from './staging.ts'
import { ofLength, type Source, store } from './transfer.ts'

/** An archive may unpack to so many times its size, also where there is no quota; more: INVALID_ARGUMENT. */
const EXPANSION_MAX = 200
/** What any archive may unpack to, however small it is. */
const HARMLESS_BYTES = 256 * 1024 * 1024
/** Names in the path of an entry; more: INVALID_ARGUMENT. */
const DEPTH_MAX = 64

interface Plan {
  /** As `/NAME/…`, each behind the one that holds it. */
  readonly directories: Set<string>
  /** With their declared sizes. The library's entries weigh 8 KB each, so they are read again, not kept. */
  readonly files: Map<string, number>
  bytes: number
}

/**
 * Makes the directory `to` of the archive's entries. If the archive holds just one file or directory, with
 * the name that `to` has, that becomes `to`: unpacking `a.zip` to `a` undoes packing `a`.
 */
export async function unzip(fs: FileSystem, from: DatasetLocation, to: Destination): Promise<FileStatus> {
  const archive = await fs.openFile(from.absolute)
  return staged(fs, to, async top => {
    const { directories, files, bytes } = await planOf(archive)
    await requireRoom(fs, to.location.dataset, bytes, directories.size + files.size)
    if (bytes > Math.max(HARMLESS_BYTES, archive.size * EXPANSION_MAX)) {
      throw refusal(`it would grow to over ${EXPANSION_MAX} times its size`)
    }
    const own = `/${to.location.inside.at(-1)}`
    const paths = [...directories, ...files.keys()]
    const isWrapped = paths.length > 0 && paths.every(path => `${path}/`.startsWith(`${own}/`))
    const placeOf = (path: string) => top + path.slice(isWrapped ? own.length : 0)
    if (!isWrapped) await fs.mkdir(top)
    for (const path of directories) await fs.mkdir(placeOf(path))
    for await (const entry of entriesOf(archive)) {
      if (entry.directory) continue
      const path = `/${namesOf(entry).join('/')}`
      if (files.get(path) !== entry.uncompressedSize) throw refusal('it was changed meanwhile')
      const mode = 0o666 | (modeOf(entry) & 0o111)
      await store(fs, placeOf(path), contentOf(entry), { mode, signal: to.signal })
    }
  })
}

async function* entriesOf(archive: FileHandle): AsyncGenerator<Entry> {
  const { zipReader } = await import('./zip-streams.ts')
  try {
    yield* zipReader(archive).getEntriesGenerator()
  } catch (error) {
    refuseDamaged(error as Error)
  }
}

async function planOf(archive: FileHandle): Promise<Plan> {
  const plan: Plan = { directories: new Set(), files: new Map(), bytes: 0 }
  for await (const entry of entriesOf(archive)) {
    addEntry(plan, entry)
    requireZipEntries(plan.directories.size + plan.files.size)
  }
  for (const path of plan.files.keys()) {
    if (plan.directories.has(path)) throw refusal(`${path.slice(1)} is both a file and a directory`)
  }
  return plan
}

/** Refuses an entry that could lead anywhere but below the destination. */
function namesOf(entry: Entry): string[] {
  const shown = JSON.stringify(entry.filename)
  if ((modeOf(entry) & UNIX_KIND.mask) === UNIX_KIND.symlink) throw refusal(`${shown} is a symbolic link`)
  // Some Windows programs separate names by backslashes.
  const names = entry.filename.split(/[/\\]/).filter(name => name !== '' && name !== '.')
  if (/^([/\\]|[a-z]:[/\\])/i.test(entry.filename) || names.includes('..')) {
    throw refusal(`${shown} leads out of the destination`)
  }
  if (names.length > DEPTH_MAX) throw refusal(`an entry lies over ${DEPTH_MAX} directories deep`)
  return names.map(checkedName)
}

function addEntry(plan: Plan, entry: Entry): void {
  const names = namesOf(entry)
  let path = ''
  for (const [index, name] of names.entries()) {
    path += `/${name}`
    if (entry.directory || index < names.length - 1) plan.directories.add(path)
  }
  if (entry.directory) return
  if (path === '' || plan.files.has(path)) throw refusal(`"${entry.filename}" has no name of its own`)
  plan.files.set(path, entry.uncompressedSize)
  plan.bytes += entry.uncompressedSize
}

function modeOf(entry: Entry): number {
  return entry.externalFileAttributes >>> 16
}

function contentOf(entry: FileEntry): Source {
  const inflate: Source = async sink => {
    await entry.getData(new WritableStream({ write: sink })).catch(refuseDamaged)
  }
  return ofLength(inflate, entry.uncompressedSize, `the entry "${entry.filename}"`)
}

function refusal(why: string, cause?: Error): FsError {
  return new FsError('INVALID_ARGUMENT', `the archive was not unpacked: ${why}`, {}, { cause })
}

/** What the library throws is about the archive; what our own files throw through it stays as it is. */
function refuseDamaged(error: Error): never {
  throw isFsError(error) ? error : refusal(`it is not a sound zip file (${error.message})`, error)
}
