/** In a project each dataset has a trash of its own, the same one that the REST service uses. */
import type { FileSystem } from '@hopbine/client/index.ts'
import { PROJECTS_PATH, SHARED_DATASETS } from '@hopbine/common/protocol/projects.ts'
import { inDataset, locate, SERVICE_FOLDERS } from '@hopbine/platform/files/location.ts'
import { moveToTrash } from '@hopbine/platform/files/trash.ts'

/**
 * Answers where the path lies now. Undefined where removing is left to the namenode: it refuses anything
 * that is not inside a dataset, and what is in a trash goes for good.
 */
export async function moveToDatasetTrash(fs: FileSystem, path: string): Promise<string | undefined> {
  if (!path.startsWith(`${PROJECTS_PATH}/`)) return undefined
  const [project = '', ...names] = path.split('/').slice(2)
  const first = names[names[0] === SHARED_DATASETS ? 3 : 1]
  if (first === undefined || first === SERVICE_FOLDERS.trash) return undefined
  const location = inDataset(locate(project, names.join('/')))
  const { id } = await moveToTrash(fs, location)
  return [location.dataset.absolute, SERVICE_FOLDERS.trash, id, ...location.inside].join('/')
}
