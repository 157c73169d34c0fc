/**
 * The sandbox rule: what somebody who sees a dataset may do with the bytes in it. Each function answers why
 * not, or undefined. Mode bits and ACLs play no part.
 */
import type { Permission } from '@hopbine/common/protocol/datasets.ts'
import type { Role } from '@hopbine/common/protocol/projects.ts'
import type { DatasetRow } from '../store/tenancy/dataset-tables.ts'

export interface Standing {
  readonly role: Role
  /** A program that the platform runs: what it reads has no way out. */
  readonly managed: boolean
  readonly dataset: DatasetRow
  /** Permission of the share; undefined for a dataset of the project in use. */
  readonly shared: Permission | undefined
}

export function whyNotRead({ role, managed, dataset, shared }: Standing): string | undefined {
  if (role === 'observer') return 'an Observer sees names only'
  if (managed) return undefined
  if (dataset.isSandboxed) return 'a sandboxed dataset is read only by programs that the platform runs'
  if (role === 'owner' || (dataset.holdsCode && shared === undefined)) return undefined
  return 'a Data Scientist may not take data out of a project; ask a Data Owner'
}

export function whyNotWrite({ role, managed, dataset, shared }: Standing): string | undefined {
  if (role === 'observer') return 'an Observer changes nothing'
  if (dataset.permission === 'READ_ONLY') return 'the dataset is read-only'
  if (shared === 'READ_ONLY') return 'the dataset is shared read-only'
  if (role === 'owner') return undefined
  if ((shared ?? dataset.permission) !== 'EDITABLE') return 'only Data Owners may change this dataset'
  // What a program left among the code could be downloaded from there.
  if (managed)
    return dataset.holdsCode ? "a Data Scientist's program may not write where code is kept" : undefined
  return dataset.holdsCode && shared === undefined
    ? undefined
    : 'a Data Scientist uploads to Resources and Jupyter only'
}
