/**
 * Turns a path that came over HTTP into a path of the filesystem. Every path-carrying field goes through
 * here. It checks form only, and refuses what it does not like rather than repair it; rights are the
 * namenode's.
 */
import { checkedName, resolvePath } from '@hopbine/client/fs/paths.ts'
import { FsError } from '@hopbine/common/base/errors.ts'
import { PROJECTS_PATH, SHARED_DATASETS } from '@hopbine/common/protocol/projects.ts'

/** Folders at the top of a dataset that the service keeps for itself; no request names or lists them. */
export const SERVICE_FOLDERS = { staging: '.uploads', trash: '.trash' } as const

export interface DatasetRoot {
  /** `NAME`, or `OWNER::NAME` for another project's. */
  readonly name: string
  readonly isShared: boolean
  readonly absolute: string
  readonly relative: string
}

export interface Location {
  /** What the namenode is asked for. */
  readonly absolute: string
  /** From the project's directory on, as answers show it; empty for that directory. */
  readonly relative: string
  /** Undefined above the datasets. */
  readonly dataset: DatasetRoot | undefined
  /** The names below the dataset. */
  readonly inside: readonly string[]
}

/** A dataset, or something in one. */
export interface DatasetLocation extends Location {
  readonly dataset: DatasetRoot
}

/**
 * `path` is `DATASET/…`, `OWNER::DATASET/…` or `shared-datasets/OWNER/DATASET/…`, as seen from `project`.
 * INVALID_NAME for `.`, `..` and NUL; NAME_TOO_LONG.
 */
export function locate(project: string, path: string): Location {
  const given = path.split('/').filter(name => name !== '')
  const qualified = /^([^:]*)::(.*)$/s.exec(given[0] ?? '')?.slice(1)
  const names = qualified === undefined ? given : [SHARED_DATASETS, ...qualified, ...given.slice(1)]
  for (const name of names) checkedName(name)
  while (names[0] === SHARED_DATASETS && names[1] === project) names.splice(0, 2)
  const isShared = names[0] === SHARED_DATASETS
  const depth = isShared ? 3 : 1
  const inside = names.slice(depth)
  if (isServiceFolder(inside[0])) {
    throw new FsError('INVALID_NAME', `${inside[0]} is reserved at the top of a dataset; choose another name`)
  }
  const pathsOf = (parts: readonly string[]) => ({
    absolute: resolvePath(PROJECTS_PATH, [project, ...parts].join('/')),
    relative: parts.join('/'),
  })
  const top = names.slice(0, depth)
  const name = top.slice(isShared ? 1 : 0).join('::')
  return {
    ...pathsOf(names),
    inside,
    dataset: top.length < depth ? undefined : { name, isShared, ...pathsOf(top) },
  }
}

/** The location itself, if it is a dataset or lies in one; else INVALID_ARGUMENT. */
export function inDataset(location: Location): DatasetLocation {
  const { dataset, relative } = location
  if (dataset !== undefined) return { ...location, dataset }
  throw new FsError(
    'INVALID_ARGUMENT',
    `"${relative}" is in no dataset; give a path like Resources/notes.txt`,
  )
}

/** The location itself, if it lies below a dataset, where files come and go; else INVALID_ARGUMENT. */
export function belowDataset(location: Location): DatasetLocation {
  if (location.inside.length > 0) return inDataset(location)
  throw new FsError(
    'INVALID_ARGUMENT',
    `"${location.relative}" is not inside a dataset; give a path like Resources/notes.txt`,
  )
}

/** The dataset that the location is; INVALID_ARGUMENT for anything above or below one. */
export function wholeDataset({ dataset, inside, relative }: Location): DatasetRoot {
  if (dataset !== undefined && inside.length === 0) return dataset
  throw new FsError('INVALID_ARGUMENT', `this applies to a whole dataset, and "${relative}" is not one`)
}

export function isDataset(location: Location): boolean {
  return location.dataset !== undefined && location.inside.length === 0
}

/** Whether listings, copies and archives of `directory` leave out its entry `name`. */
export function isHidden(directory: Location, name: string): boolean {
  return isDataset(directory) && isServiceFolder(name)
}

function isServiceFolder(name: string | undefined): boolean {
  return name === SERVICE_FOLDERS.staging || name === SERVICE_FOLDERS.trash
}
