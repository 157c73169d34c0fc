/** Datasets as requests name them and as answers show them. */
import { FsError } from '@hopbine/common/base/errors.ts'
import type { Dataset, Share } from '@hopbine/common/protocol/datasets.ts'
import type { Role } from '@hopbine/common/protocol/projects.ts'
import type { Principal } from '@hopbine/common/rpc/principal.ts'
import { Refusal } from '../namespace/refusal.ts'
import type { DatasetRow, ShareRow } from '../store/tenancy/dataset-tables.ts'
import type { CommandContext, Tx } from '../store/tx.ts'
import { audit } from './audit.ts'
import { missing, requireRole } from './authority.ts'
import { addDirectory } from './directories.ts'

interface Named {
  readonly projectId: number
  /** `NAME` or `OWNER::NAME`. */
  readonly dataset: string
}

/** One that the project owns, was offered, or could import, for a member with at least this role. */
export function requireDataset(
  tx: Tx,
  who: Principal,
  { projectId, dataset }: Named,
  least: Role,
): DatasetRow {
  requireRole(tx, who, projectId, least)
  const { projects, datasets, shares } = tx.tenancy
  const cut = dataset.indexOf('::')
  const ownerId = cut < 0 ? projectId : (projects.byName.get(dataset.slice(0, cut))?.id ?? 0)
  const row = datasets.byName.get(ownerId, cut < 0 ? dataset : dataset.slice(cut + 2))
  if (row !== undefined && (ownerId === projectId || row.isPublic || shares.find.get(row.id, projectId)))
    return row
  throw missing('dataset', `the project has no dataset ${dataset}`)
}

export function requireOwnDataset(tx: Tx, who: Principal, named: Named, least: Role = 'owner'): DatasetRow {
  const row = requireDataset(tx, who, named, least)
  if (row.projectId !== named.projectId)
    throw refusalOver(tx, row, 'only the project that owns a dataset may do this')
  return row
}

export function requireShareable(tx: Tx, row: DatasetRow): void {
  if (!row.isSandboxed) return
  const reason = 'a dataset cannot be sandboxed and also shared or public'
  throw refusalOver(tx, row, reason, new FsError('NOT_PERMITTED', `${row.name}: ${reason}`))
}

function refusalOver(tx: Tx, row: DatasetRow, reason: string, told?: FsError): Refusal {
  return new Refusal({ projectId: row.projectId, object: pathOf(tx, row), reason }, told)
}

/** A record in the audit of the dataset's project, and in that of the other side of a share. */
export function auditDataset(
  tx: Tx,
  context: CommandContext,
  row: DatasetRow,
  entry: { action: string; reason?: string; targetId?: number },
): void {
  for (const projectId of [row.projectId, entry.targetId]) {
    if (projectId !== undefined) audit(tx, context, { ...entry, projectId, object: pathOf(tx, row) })
  }
}

/** Directory and row, under a name that is free. */
export function addDataset(
  tx: Tx,
  context: CommandContext,
  given: Pick<DatasetRow, 'id' | 'projectId' | 'name'> & Partial<DatasetRow>,
): DatasetRow {
  const row: DatasetRow = { ...DATASET_DEFAULTS, createdSeconds: context.seconds, ...given }
  addDirectory(tx, context, tx.directories.slotOf(row.projectId), { id: row.id, name: row.name, mode: 0o770 })
  tx.tenancy.datasets.insert.run(row)
  return row
}

export const DATASET_DEFAULTS = {
  kind: 'directory',
  description: '',
  permission: 'EDITABLE_BY_OWNERS',
  isSearchable: 0,
  isSandboxed: 0,
  isPublic: 0,
  holdsCode: 0,
  hasLinks: 0,
} as const

/** As seen from a project. */
export function datasetView(tx: Tx, row: DatasetRow, projectId: number): Dataset {
  const { directories, tenancy } = tx
  const slot = directories.slotOf(row.id)
  const share = tenancy.shares.find.get(row.id, projectId)
  return {
    ...row,
    project: directories.nameOf(directories.slotOf(row.projectId)),
    path: directories.pathOf(slot),
    isSearchable: row.isSearchable === 1,
    isSandboxed: row.isSandboxed === 1,
    isPublic: row.isPublic === 1,
    holdsCode: row.holdsCode === 1,
    files: directories.files[slot] as number,
    bytes: directories.bytes[slot] as number,
    shareCount: row.projectId === projectId ? tenancy.shares.targets.all(row.id).length : 0,
    share: share && shareView(share),
  }
}

export function shareView(row: ShareRow): Share {
  return { ...row, isAccepted: row.isAccepted === 1 }
}

function pathOf({ directories }: Tx, { id }: DatasetRow): string {
  return directories.pathOf(directories.slotOf(id))
}
