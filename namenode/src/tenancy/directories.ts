/** The directories of projects and datasets, changed in the command that changes their rows. */
import { FsError } from '@hopbine/common/base/errors.ts'
import { ROOT_INODE } from '@hopbine/common/base/ids.ts'
import { PROJECTS_PATH } from '@hopbine/common/protocol/projects.ts'
import { KIND } from '@hopbine/common/protocol/types.ts'
import { addInode, dropEntry, moveEntry, type NewInode } from '../namespace/entries.ts'
import { PROJECTS_NAME, projectsSlot } from '../namespace/project-tree.ts'
import { leasedBelow, requireRoom } from '../namespace/quota.ts'
import { ENTRY_FLAG } from '../store/schema.ts'
import type { CommandContext, Tx } from '../store/tx.ts'

const kind = KIND.directory

/**
 * Slot of /Projects, which has room for so many names; the first project makes it under `id`. It may write,
 * so it is a command's last check.
 */
export function openProjects(tx: Tx, context: CommandContext, id: number, names: number): number {
  const known = projectsSlot(tx)
  if (known >= 0) {
    requireRoom(tx, known, names, 0)
    return known
  }
  const root = tx.directories.slotOf(ROOT_INODE)
  if (tx.leases.holderOf(ROOT_INODE) !== undefined)
    throw leasedBelow(tx, root, `${PROJECTS_PATH} is being made`)
  if (tx.entries.find(ROOT_INODE, PROJECTS_NAME) !== undefined) {
    throw new FsError(
      'NOT_PERMITTED',
      `${PROJECTS_PATH} was made by hand: an operator must move it away before the first project`,
    )
  }
  requireRoom(tx, root, names + 1, 0)
  const user = tx.identities.nameOf(tx.directories.ownerId[root] as number)
  return addDirectory(tx, { ...context, user, groups: [user] }, root, {
    id,
    name: PROJECTS_NAME,
    mode: 0o555,
    flags: ENTRY_FLAG.projects,
  })
}

/** Answers its slot. */
export function addDirectory(
  tx: Tx,
  context: CommandContext,
  parent: number,
  inode: Omit<NewInode, 'kind'>,
): number {
  const { id, parentId, name } = addInode(tx, context, parent, { ...inode, kind })
  tx.changed(context, { what: 'mkdir', inodeId: id, parentId, name, kind })
  return tx.directories.slotOf(id)
}

export function renameDirectory(tx: Tx, context: CommandContext, inodeId: number, name: string): void {
  const target = targetOf(tx, inodeId)
  if (name === target.name) return
  const { parentId } = target
  tx.changed(context, {
    what: 'rename',
    inodeId,
    parentId,
    name,
    oldParentId: parentId,
    oldName: target.name,
    kind,
  })
  moveEntry(tx, context, target, target.parent, name)
}

/** Files that are open in it go too: nobody has a right to them any more. */
export function dropDirectory(tx: Tx, context: CommandContext, inodeId: number): void {
  const target = targetOf(tx, inodeId)
  tx.changed(context, { what: 'remove', inodeId, parentId: target.parentId, name: target.name, kind })
  dropEntry(tx, context, target)
}

function targetOf({ directories }: Tx, id: number) {
  const slot = directories.slotOf(id)
  const parent = directories.parent[slot] as number
  return {
    slot,
    row: undefined,
    parent,
    parentId: directories.id[parent] as number,
    name: directories.nameOf(slot),
  }
}
