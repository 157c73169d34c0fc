/**
 * A person in a project, for the time of one call: what they see of the tree, and what they may do there.
 * Everything is read from members, datasets and shares as they are now. What they may not see answers
 * exactly like what is not there.
 */

import { FsError } from '@hopbine/common/base/errors.ts'
import { ROOT_INODE } from '@hopbine/common/base/ids.ts'
import { PROJECT_DEPTH_MAX, SYMLINK_HOPS_MAX } from '@hopbine/common/base/limits.ts'
import { type Role, SHARED_DATASETS } from '@hopbine/common/protocol/projects.ts'
import type { Person } from '@hopbine/common/protocol/session.ts'
import { type FileStatus, KIND } from '@hopbine/common/protocol/types.ts'
import { READ, WRITE } from '@hopbine/common/rules/permission.ts'
import { ENTRY_FLAG } from '../store/schema.ts'
import type { EntryRow } from '../store/tables/entry-table.ts'
import type { Tx } from '../store/tx.ts'
import { type Standing, whyNotRead, whyNotWrite } from './dataset-rights.ts'
import {
  datasetAbove,
  datasetOfInode,
  isPlatformDirectory,
  PLATFORM_ONLY,
  projectSlotOf,
  projectsSlot,
} from './project-tree.ts'
import { Refusal } from './refusal.ts'

/** A call walks two paths, or one twice. */
const HOPS_PER_CALL_MAX = 2 * SYMLINK_HOPS_MAX
const READ_BITS = 0o444
const WRITE_BITS = 0o222
const NOT_SHARED = 'it is not shared with the project in use'

export class Tenant {
  readonly #tx: Tx
  readonly #person: Person
  /** Undefined for somebody who is no active member: they see nothing. */
  readonly #role: Role | undefined
  /** Most calls ask about one dataset, several times. */
  #last: Standing | undefined
  #hops = 0

  constructor(tx: Tx, person: Person) {
    this.#tx = tx
    this.#person = person
    this.#role = tx.tenancy.members.activeRole.get(person.projectId, person.userId)
  }

  /**
   * One step of a walk. Answers the directory that the name is an alias of, else -1; throws NOT_FOUND for a
   * name above the datasets that leads to none of theirs.
   */
  step(parent: number, name: string): number {
    const { directories } = this.#tx
    if (directories.id[parent] === this.#person.projectId)
      return name === SHARED_DATASETS ? projectsSlot(this.#tx) : -1
    if (!this.#isAboveDatasets(parent)) return -1
    const slot = directories.find(parent, name)
    if (slot >= 0 && this.#seesDirectory(slot)) return -1
    const told = new FsError('NOT_FOUND', `${name}: no such file or directory`, { path: name })
    throw slot < 0 ? told : this.#hidden(slot, told)
  }

  /**
   * Else a link that a Data Scientist planted would turn a Data Owner's copy or upload to another dataset.
   */
  requireLinkStays(from: number, parent: number, name: string): void {
    const { directories } = this.#tx
    const datasetId = datasetAbove(this.#tx, from)
    const directory = name === '' ? -1 : directories.find(parent, name)
    if (datasetAbove(this.#tx, directory < 0 ? parent : directory) === datasetId) return
    const reason = 'a symbolic link in it leads out of its dataset'
    throw new Refusal({ projectId: this.#auditedIn(datasetId), object: directories.pathOf(from), reason })
  }

  /** For calls that name an inode by its id. Throws STALE. */
  requireSeen(inodeId: number): void {
    if (this.sees(inodeId)) return
    const told = new FsError('STALE', `inode ${inodeId} is gone`)
    const row = this.#tx.entries.findId(inodeId)
    const datasetId = row === undefined ? 0 : datasetOfInode(this.#tx, row)
    throw datasetId === 0 ? told : this.#hidden(this.#tx.directories.slotOf(datasetId), told)
  }

  /** Slot of the project in use. */
  requireProject(): number {
    if (this.#role === undefined) throw new FsError('NOT_FOUND', this.#whyHidden())
    return this.#tx.directories.slotOf(this.#person.projectId)
  }

  sees(inodeId: number): boolean {
    const slot = this.#tx.directories.findId(inodeId)
    if (slot >= 0) return this.#seesDirectory(slot)
    const row = this.#tx.entries.findId(inodeId)
    return row !== undefined && this.#standing(datasetOfInode(this.#tx, row)) !== undefined
  }

  /** Whoever has reached a directory may list and search it. */
  requireDirectory(slot: number, wanted: number): void {
    if ((wanted & WRITE) === 0) return
    this.require(datasetAbove(this.#tx, slot), WRITE, () => this.#tx.directories.pathOf(slot))
    this.requireShallow(slot, 0)
  }

  /** Each change costs its depth, on every replica. `more`: levels that are about to be made below. */
  requireShallow(slot: number, more: number): void {
    const { parent } = this.#tx.directories
    for (let at = slot, depth = more; at >= 0; at = parent[at] as number, depth++) {
      if (depth >= PROJECT_DEPTH_MAX)
        throw new FsError('NAME_TOO_LONG', `a path in a project has at most ${PROJECT_DEPTH_MAX} names`)
    }
  }

  /** Counts a symbolic link that is followed; links within the targets of links share the bound. */
  countHop(): void {
    this.#hops += 1
    if (this.#hops > HOPS_PER_CALL_MAX) throw new FsError('SYMLINK_LOOP')
  }

  /** READ stands for content and extended attributes, WRITE for any change. */
  requireInode(row: EntryRow, wanted: number): void {
    const { directories } = this.#tx
    this.require(datasetOfInode(this.#tx, row), wanted, () => {
      if (row.kind === KIND.directory) return directories.pathOf(directories.slotOf(row.id))
      const parent = directories.slotOf(row.parentId)
      const isSeen = this.#seesDirectory(parent)
      return isSeen ? `${directories.pathOf(parent)}/${row.name}` : `inode ${row.id}`
    })
  }

  require(datasetId: number, wanted: number, objectOf: () => string): void {
    const reason = this.#whyNot(datasetId, wanted)
    if (reason !== undefined)
      throw new Refusal({ projectId: this.#auditedIn(datasetId), object: objectOf(), reason })
  }

  /** Whether the dataset belongs to the project in use. */
  isOwn(datasetId: number): boolean {
    return this.#standing(datasetId)?.dataset.projectId === this.#person.projectId
  }

  may(row: EntryRow, wanted: number): boolean {
    return this.#whyNot(datasetOfInode(this.#tx, row), wanted) === undefined
  }

  /** Whether they see only a part of what is in this directory. */
  seesPartOf(slot: number): boolean {
    return this.#isAboveDatasets(slot) && this.#tx.directories.id[slot] !== this.#person.projectId
  }

  /** That part, as slots. */
  partOf(slot: number): number[] {
    if (this.#role === undefined) return []
    const { directories, tenancy } = this.#tx
    const { projectId } = this.#person
    const id = directories.id[slot] as number
    if (id === ROOT_INODE) return [projectsSlot(this.#tx)]
    const ids =
      slot === projectsSlot(this.#tx)
        ? [projectId, ...tenancy.shares.owners.all(projectId)]
        : tenancy.shares.acceptedOf.all(projectId, id)
    return ids.map(child => directories.slotOf(child))
  }

  /** Attributes whose mode bits promise no more than they may do, and that count nothing hidden. */
  view(status: FileStatus, row: EntryRow | undefined): FileStatus {
    const slot = this.#tx.directories.findId(status.id)
    const datasetId = row === undefined ? datasetAbove(this.#tx, slot) : datasetOfInode(this.#tx, row)
    let { mode } = status
    if (this.#whyNot(datasetId, WRITE) !== undefined) mode &= ~WRITE_BITS
    if (slot < 0 && this.#whyNot(datasetId, READ) !== undefined) mode &= ~READ_BITS
    if (slot < 0 || !this.seesPartOf(slot)) return { ...status, mode }
    const children = this.partOf(slot).length
    return { ...status, mode, children, nlink: 2 + children }
  }

  #whyNot(datasetId: number, wanted: number): string | undefined {
    if (datasetId === 0)
      return wanted & (READ | WRITE) ? `it lies in no dataset; ${PLATFORM_ONLY}` : undefined
    const standing = this.#standing(datasetId)
    if (standing === undefined) return this.#whyHidden()
    return (
      (wanted & READ ? whyNotRead(standing) : undefined) ??
      (wanted & WRITE ? whyNotWrite(standing) : undefined)
    )
  }

  #standing(datasetId: number): Standing | undefined {
    if (this.#last?.dataset.id === datasetId) return this.#last
    const { datasets, shares } = this.#tx.tenancy
    const { projectId, managed } = this.#person
    const dataset = datasets.byId.get(datasetId)
    if (dataset === undefined || this.#role === undefined) return undefined
    const isOwn = dataset.projectId === projectId
    const share = isOwn ? undefined : shares.find.get(datasetId, projectId)
    if (!isOwn && !share?.isAccepted) return undefined
    this.#last = { role: this.#role, managed, dataset, shared: share?.permission }
    return this.#last
  }

  #isAboveDatasets(slot: number): boolean {
    return isPlatformDirectory(this.#tx, slot) || this.#tx.directories.id[slot] === ROOT_INODE
  }

  #seesDirectory(slot: number): boolean {
    const { directories, tenancy } = this.#tx
    if (!this.#isAboveDatasets(slot)) return this.#standing(datasetAbove(this.#tx, slot)) !== undefined
    if (((directories.flags[slot] as number) & ENTRY_FLAG.project) === 0) return true
    if (this.#role === undefined) return false
    const id = directories.id[slot] as number
    return (
      id === this.#person.projectId || tenancy.shares.acceptedOf.get(this.#person.projectId, id) !== undefined
    )
  }

  /** Never in the audit of the project in use, whose Data Owners would learn from it what exists. */
  #hidden(slot: number, told: FsError): Refusal {
    const { directories } = this.#tx
    const project = [slot, directories.parent[slot] as number].find(at => isPlatformDirectory(this.#tx, at))
    const projectId = project === undefined ? 0 : (directories.id[project] as number)
    return new Refusal({ projectId, object: directories.pathOf(slot), reason: this.#whyHidden() }, told)
  }

  #whyHidden(): string {
    return this.#role === undefined ? 'the caller is no member of the project in use' : NOT_SHARED
  }

  #auditedIn(datasetId: number): number {
    return datasetId === 0
      ? this.#person.projectId
      : (this.#tx.directories.id[projectSlotOf(this.#tx, datasetId)] as number)
  }
}
