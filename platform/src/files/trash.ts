/**
 * The trash of a dataset. It lies inside the dataset, so what was deleted stays under the same rights and the
 * same quota. An item is `.trash/ID/` with the whole former path below it, as in Hadoop's trash; the id tells
 * when it was deleted and how many names that path has.
 */
import { randomBytes } from 'node:crypto'
import { parentPath } from '@hopbine/client/fs/paths.ts'
import { type FileStatus, type FileSystem, FsError, isFsError } from '@hopbine/client/index.ts'
import type { DatasetLocation, DatasetRoot } from './location.ts'
import { discard, find, statusOf, unless } from './lookup.ts'
import { folderPath, hasFolder, publish, requireRight, useFolder } from './staging.ts'

const ID_PATTERN = /^(\d{13})-([1-9]\d{0,3})-[0-9a-f]{12}$/

export interface TrashItem {
  readonly id: string
  /** Where it was, from the project's directory on. */
  readonly relative: string
  readonly deletedMs: number
  readonly status: FileStatus
}

export async function moveToTrash(fs: FileSystem, location: DatasetLocation): Promise<TrashItem> {
  const { dataset, inside, absolute, relative } = location
  await requireRight(fs, dataset, 'write')
  const status = await statusOf(fs, absolute)
  const deletedMs = Date.now()
  const id = `${deletedMs}-${inside.length}-${randomBytes(6).toString('hex')}`
  try {
    const path = [await useFolder(fs, dataset, 'trash'), id, ...inside].join('/')
    await fs.mkdirs(parentPath(path))
    await fs.rename(absolute, path)
  } catch (error) {
    if (!isFsError(error, 'NAME_QUOTA_EXCEEDED') && !isFsError(error, 'NAME_TOO_LONG')) throw error
    throw new FsError(error.code, `${relative} does not fit into the trash; delete it with permanent=true`)
  }
  return { id, relative, deletedMs, status }
}

/** Oldest first, from behind the id `after`. */
export async function* listTrash(
  fs: FileSystem,
  dataset: DatasetRoot,
  after = '',
): AsyncGenerator<TrashItem> {
  await statusOf(fs, dataset.absolute)
  if (!(await hasFolder(fs, dataset, 'trash'))) return
  for await (const folder of fs.listStatus(folderPath(dataset, 'trash'), { after })) {
    const item = await unless(itemIn(fs, dataset, folder), 'NOT_FOUND')
    if (item !== undefined) yield item
  }
}

/** NOT_FOUND unless this dataset's trash has it. */
export async function trashItem(fs: FileSystem, dataset: DatasetRoot, id: string): Promise<TrashItem> {
  const isPossible = ID_PATTERN.test(id) && (await hasFolder(fs, dataset, 'trash'))
  const folder = isPossible ? await find(fs, `${folderPath(dataset, 'trash')}/${id}`) : undefined
  const item = folder && (await itemIn(fs, dataset, folder))
  if (item !== undefined) return item
  throw new FsError('NOT_FOUND', `the trash of ${dataset.name} has no such item`)
}

/** ALREADY_EXISTS if the name is taken: restoring never replaces anything. */
export async function restore(fs: FileSystem, dataset: DatasetRoot, item: TrashItem, to: DatasetLocation) {
  const status = await publish(fs, item.status.path, { location: to, overwrite: false })
  await purge(fs, dataset, item)
  return status
}

/** Removes one item for good, or all of them. */
export async function purge(fs: FileSystem, dataset: DatasetRoot, item?: TrashItem): Promise<void> {
  await requireRight(fs, dataset, 'write')
  const trash = folderPath(dataset, 'trash')
  await discard(fs, item === undefined ? trash : `${trash}/${item.id}`)
}

/** Undefined for what the service did not put there, or only began to. */
async function itemIn(fs: FileSystem, dataset: DatasetRoot, folder: FileStatus) {
  const [id, deletedMs, depth] = ID_PATTERN.exec(folder.name) ?? []
  if (id === undefined) return undefined
  let status = folder
  for (let level = 0; level < Number(depth); level++) {
    if (!status.isDirectory()) return undefined
    const first = await fs.listStatus(status.path, { after: '', pageMax: 1 }).next()
    if (first.done) return undefined
    status = first.value
  }
  const relative = dataset.relative + status.path.slice(folder.path.length)
  return { id, relative, deletedMs: Number(deletedMs), status }
}
