/**
 * Datasets, their tags, and shares. A dataset's id is the inode of `/Projects/PROJECT/NAME`. A request names
 * the project in use and a dataset as seen from there: `NAME`, or `OWNER::NAME` for another project's.
 * Members look; only Data Owners change anything.
 */
import { flag, int, list, nothing, oneOf, optional, record, text, type ValueOf } from '../wire/codec.ts'
import { type Method, method } from './method.ts'
import { ifVersions, paging } from './projects.ts'

/** Who may write: nobody, Data Owners, or Data Owners and the programs of Data Scientists. */
export const PERMISSIONS = ['READ_ONLY', 'EDITABLE_BY_OWNERS', 'EDITABLE'] as const
export type Permission = (typeof PERMISSIONS)[number]
const permission = oneOf(PERMISSIONS)

/** Only directories can be made so far. */
export const DATASET_KINDS = ['directory', 'topic', 'database', 'feature-store', 'models'] as const

export const share = record({
  /** The project that it is shared with. */
  projectId: int,
  project: text,
  permission,
  /** A share gives no right until a Data Owner of that project has accepted it. */
  isAccepted: flag,
  sharedBy: text,
  seconds: int,
})
export type Share = ValueOf<typeof share>

export const dataset = record({
  id: int,
  name: text,
  /** The project that owns it. */
  projectId: int,
  project: text,
  path: text,
  kind: oneOf(DATASET_KINDS),
  description: text,
  permission,
  isSearchable: flag,
  /** Read only by programs that the platform runs; never shared. */
  isSandboxed: flag,
  /** Any project may import it, read-only. */
  isPublic: flag,
  /** Resources and Jupyter: where Data Scientists keep their code. */
  holdsCode: flag,
  createdSeconds: int,
  files: int,
  bytes: int,
  /** Number of projects that it is shared with; 0 when seen from one of them. */
  shareCount: int,
  /** Present for another project's dataset. */
  share: optional(share),
})
export type Dataset = ValueOf<typeof dataset>

const named = { projectId: int, dataset: text }
const settings = {
  description: optional(text),
  permission: optional(permission),
  isSearchable: optional(flag),
  isSandboxed: optional(flag),
}

/**
 * The name has up to 88 letters, digits, `_`, `.` and `-`, without `__`. By default it is EDITABLE_BY_OWNERS
 * and neither searchable nor sandboxed.
 */
export const createDataset = method(
  420,
  'createDataset',
  'write',
  2,
  record({ projectId: int, name: text, ...settings }),
  dataset,
)
export const getDataset = method(421, 'getDataset', 'read', 2, record(named), dataset)
/** The project's own, and those shared with it, accepted or not. */
export const listDatasets = method(
  422,
  'listDatasets',
  'read',
  2,
  record({ projectId: int, ...paging }),
  record({ items: list(dataset), more: flag }),
)
/**
 * What is absent stays. When it stops being public, its imports end. NOT_PERMITTED for a dataset that would
 * be sandboxed and also shared or public.
 */
export const updateDataset = method(
  423,
  'updateDataset',
  'write',
  2,
  record({ ...named, name: optional(text), ...settings, isPublic: optional(flag), ifVersions }),
  dataset,
)
/** It vanishes at once with its shares; its files are reclaimed behind. */
export const deleteDataset = method(
  424,
  'deleteDataset',
  'write',
  2,
  record({ ...named, ifVersions }),
  nothing,
)

/** Offers it to the project named `target`, or changes the permission of the share that is there. */
export const shareDataset = method(
  430,
  'shareDataset',
  'write',
  2,
  record({ ...named, target: text, permission }),
  share,
)
/** Ends the share with `target`; absent: all of them. */
export const unshareDataset = method(
  431,
  'unshareDataset',
  'write',
  2,
  record({ ...named, target: optional(text) }),
  nothing,
)
/** Accepts `OWNER::NAME` that was offered, or imports it if it is public. */
export const acceptShare = method(432, 'acceptShare', 'write', 2, record(named), dataset)
/** Declines `OWNER::NAME`, or gives it up after it was accepted. */
export const rejectShare = method(433, 'rejectShare', 'write', 2, record(named), nothing)
/** Of one of the project's own datasets, in order of `projectId`. */
export const listShares = method(
  434,
  'listShares',
  'read',
  2,
  record({ ...named, ...paging }),
  record({ items: list(share), more: flag }),
)

/** Of a tag's value, and of a schema. */
export const TAG_CHARACTERS_MAX = 16_384
/** `schema` is a JSON Schema as text; the door that takes a tag checks the value against it. */
export const tagSchema = record({ name: text, schema: text })
/** Administrators only; a schema never changes. */
export const createTagSchema = method(440, 'createTagSchema', 'write', 2, tagSchema, nothing)
/** Administrators only. NOT_EMPTY while a dataset has such a tag. */
export const deleteTagSchema = method(441, 'deleteTagSchema', 'write', 2, record({ name: text }), nothing)
export const listTagSchemas = method(
  442,
  'listTagSchemas',
  'read',
  2,
  nothing,
  record({ items: list(tagSchema) }),
)
/** `value` is JSON; absent: the tag is removed. NOT_FOUND without a schema of that name. */
export const setTag = method(
  443,
  'setTag',
  'write',
  2,
  record({ ...named, name: text, value: optional(text) }),
  nothing,
)
export const listTags = method(
  444,
  'listTags',
  'read',
  2,
  record(named),
  record({ items: list(record({ name: text, value: text })) }),
)

export const DATASET_METHODS: readonly Method<unknown, unknown>[] = [
  createDataset,
  getDataset,
  listDatasets,
  updateDataset,
  deleteDataset,
  shareDataset,
  unshareDataset,
  acceptShare,
  rejectShare,
  listShares,
  createTagSchema,
  deleteTagSchema,
  listTagSchemas,
  setTag,
  listTags,
]
