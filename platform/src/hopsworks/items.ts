/** Files and datasets as Hopsworks shows them. */
import { baseName } from '@hopbine/client/fs/paths.ts'
import type { FileStatus, FileSystem } from '@hopbine/client/index.ts'
import { type Dataset, getDataset } from '@hopbine/common/protocol/datasets.ts'
import type { FastifyRequest } from 'fastify'
import { isDataset, type Location, wholeDataset } from '../files/location.ts'
import { find, statusOf } from '../files/lookup.ts'
import { timeOf } from './conventions.ts'

/** `publicDataset` of one that any project of the cluster may import. */
const SHARED_WITH_CLUSTER = 1

export function inodeItem(path: string, status: FileStatus) {
  const { id, size, owner, group, mode, mtime, atime, isOpen } = status
  const attributes = {
    id,
    name: baseName(path),
    path,
    dir: status.isDirectory(),
    size,
    owner,
    group,
    permission: [...'rwxrwxrwx'].map((letter, at) => (mode & (0o400 >> at) ? letter : '-')).join(''),
    modificationTime: timeOf(mtime.seconds),
    accessTime: timeOf(atime.seconds),
    underConstruction: isOpen,
  }
  // An archive is finished when its request is answered.
  return { attributes, zipState: 'NONE' }
}

export function nameOf({ name, project, share }: Dataset): string {
  return share === undefined ? name : `${project}::${name}`
}

export async function datasetItem(fs: FileSystem, dataset: Dataset) {
  const { id, name, path, share } = dataset
  const accepted = share?.isAccepted ?? true
  const status = accepted ? await find(fs, path) : undefined
  return {
    ...(status === undefined ? { attributes: { id, name, path, dir: true } } : inodeItem(path, status)),
    id,
    name: nameOf(dataset),
    datasetType: 'DATASET',
    description: dataset.description,
    permission: (share ?? dataset).permission,
    searchable: dataset.isSearchable,
    publicDataset: dataset.isPublic ? SHARED_WITH_CLUSTER : 0,
    shared: share !== undefined,
    sharedBy: share?.sharedBy,
    sharedWith: dataset.shareCount,
    accepted,
  }
}

/** How the namenode's methods name the dataset at a location. */
export function named({ project }: FastifyRequest, location: Location) {
  return { projectId: project.id, dataset: wholeDataset(location).name }
}

/** Only a dataset has `datasetType`: the client refuses to overwrite by that. */
export async function itemAt(request: FastifyRequest, location: Location) {
  const { fs } = request
  if (isDataset(location)) return datasetItem(fs, await fs.call(getDataset, named(request, location)))
  return inodeItem(location.absolute, await statusOf(fs, location.absolute))
}
