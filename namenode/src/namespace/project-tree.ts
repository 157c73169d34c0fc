/**
 * The shape of /Projects: projects directly in it, datasets directly in those. Calls about files change none
 * of these three levels, so no row of the platform ever loses its directory.
 */
import { FsError } from '@hopbine/common/base/errors.ts'
import { ROOT_INODE } from '@hopbine/common/base/ids.ts'
import { PROJECTS_PATH } from '@hopbine/common/protocol/projects.ts'
import { KIND } from '@hopbine/common/protocol/types.ts'
import { WRITE } from '@hopbine/common/rules/permission.ts'
import { ENTRY_FLAG, PLATFORM_FLAGS } from '../store/schema.ts'
import type { EntryRow } from '../store/tables/entry-table.ts'
import type { Tx } from '../store/tx.ts'
import { Refusal } from './refusal.ts'

export const PROJECTS_NAME = PROJECTS_PATH.slice(1)
export const PLATFORM_ONLY =
  'projects and datasets are made, renamed and removed with `hopbine project` and `hopbine dataset`'

/** Slot of /Projects; -1 before the first project. */
export function projectsSlot({ directories }: Tx): number {
  const slot = directories.find(directories.slotOf(ROOT_INODE), PROJECTS_NAME)
  return slot >= 0 && (directories.flags[slot] as number) & ENTRY_FLAG.projects ? slot : -1
}

/** Whether it is /Projects or the directory of a project. */
export function isPlatformDirectory(tx: Tx, slot: number): boolean {
  return ((tx.directories.flags[slot] as number) & PLATFORM_FLAGS) !== 0
}

/** Id of the dataset that a directory is or lies in; 0: none, or one that was deleted. */
export function datasetAbove(tx: Tx, slot: number): number {
  const { id, parent, flags } = tx.directories
  for (let at = slot, up = parent[at] as number; up >= 0; at = up, up = parent[at] as number) {
    if ((flags[up] as number) & ENTRY_FLAG.project)
      return isPlatformDirectory(tx, parent[up] as number) ? (id[at] as number) : 0
  }
  return 0
}

/** The same for any inode. All its names lie in one dataset, but some may be in a tree that was removed. */
export function datasetOfInode(tx: Tx, row: EntryRow): number {
  if (row.flags & ENTRY_FLAG.ofDataset) return tx.tenancy.orphans.datasetOf.get(row.id) ?? 0
  const above = (id: number): number => datasetAbove(tx, tx.directories.slotOf(id))
  const found = above(row.kind === KIND.directory ? row.id : row.parentId)
  if (found !== 0 || row.nlink <= 1) return found
  return (
    tx.entries
      .linksOf(row.id)
      .map(link => above(link.parentId))
      .find(id => id !== 0) ?? 0
  )
}

/** Slot of the project that a dataset belongs to. */
export function projectSlotOf({ directories }: Tx, datasetId: number): number {
  return directories.parent[directories.slotOf(datasetId)] as number
}

/** For a directory that is about to lose its name. */
export function requireNotPlatforms(tx: Tx, slot: number): void {
  if (!isPlatformDirectory(tx, slot)) return
  throw new FsError('NOT_PERMITTED', `${tx.directories.pathOf(slot)}: ${PLATFORM_ONLY}`)
}

/**
 * At a platform directory, for whoever is no person: operators see names of projects, and enter by breaking
 * glass.
 */
export function requireOutsiderAccess(tx: Tx, superuser: boolean, slot: number, wanted: number): void {
  const project = tx.tenancy.projects.byId.get(tx.directories.id[slot] as number)
  const isOpen = superuser && project?.openUntil !== 0
  if (isOpen && (wanted & WRITE) === 0) return
  const reason = isOpen
    ? PLATFORM_ONLY
    : 'only members enter projects: use --project, or in an emergency `hopbine admin break-glass`'
  throw new Refusal({ projectId: project?.id ?? 0, object: tx.directories.pathOf(slot), reason })
}
