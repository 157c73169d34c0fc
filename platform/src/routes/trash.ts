/** Deleting files, and the trash of each dataset. */
import type { FastifyRequest } from 'fastify'
import { Type } from 'typebox'
import { entryAt, locationOf } from '../files/exchange.ts'
import { type DatasetRoot, wholeDataset } from '../files/location.ts'
import { firstOf } from '../files/lookup.ts'
import { listTrash, moveToTrash, purge, restore, type TrashItem, trashItem } from '../files/trash.ts'
import { policy } from '../plugins/policy.ts'
import { boundsOf, InProject, Maybe, Name, NO_CONTENT, Seconds, Strict } from '../schemas/basics.ts'
import { FileEntry, fileEntry, NAME_PAGING, NamePage, Path } from '../schemas/files.ts'
import type { App } from '../services.ts'
import { FILES } from './files.ts'

const TRASH = '/projects/:project/datasets/:dataset/trash'
const OfDataset = Type.Object({ project: Name, dataset: Name })
const OfItem = Type.Object({ ...OfDataset.properties, id: Name })
const Item = Type.Object(
  { id: Type.String(), deletedSeconds: Seconds, file: FileEntry },
  { title: 'TrashItem' },
)

const DELETE = {
  config: policy('deleteFile', 'file', ['DATASET_DELETE']),
  schema: {
    summary: "Move a file or a tree to its dataset's trash, or with `permanent` delete it for good",
    params: InProject,
    querystring: Type.Object({ path: Path, permanent: Type.Optional(Type.Boolean()) }),
    response: { 200: Type.Object({ trashId: Maybe(Type.String()) }) },
  },
}
const LIST = {
  config: policy('listTrash', 'trash', ['DATASET_VIEW']),
  schema: {
    summary: 'What was deleted in a dataset, oldest first; it is kept for at least 30 days',
    params: OfDataset,
    querystring: Type.Object(NAME_PAGING),
    response: { 200: NamePage(Item) },
  },
}
const RESTORE = {
  config: policy('restoreFile', 'trash', ['DATASET_CREATE']),
  schema: {
    summary: 'Put an item back where it was, or at `to`',
    params: OfItem,
    body: Strict({ to: Type.Optional(Path) }),
    response: { 201: FileEntry },
  },
}
const PURGE = {
  config: policy('purgeFile', 'trash', ['DATASET_DELETE']),
  schema: { summary: 'Delete an item for good', params: OfItem, response: NO_CONTENT },
}
const EMPTY = {
  config: policy('emptyTrash', 'trash', ['DATASET_DELETE']),
  schema: {
    summary: 'Delete all items for good, which frees their quota',
    params: OfDataset,
    response: NO_CONTENT,
  },
}

export function trashRoutes(app: App): void {
  app.delete(FILES, DELETE, async request => {
    const { fs, query } = request
    const location = entryAt(request, query.path)
    if (!query.permanent) return { trashId: (await moveToTrash(fs, location)).id }
    await fs.delete(location.absolute, { recursive: true })
    return {}
  })
  app.get(TRASH, LIST, async request => {
    const { after, ...bounds } = request.query
    const all = listTrash(request.fs, datasetOf(request, request.params.dataset), after)
    const { items, more } = await firstOf(all, boundsOf(bounds).max)
    return { items: items.map(shown), next: more ? items.at(-1)?.id : undefined }
  })
  app.post(`${TRASH}/:id/restore`, RESTORE, async request => {
    const { fs, params, body } = request
    const dataset = datasetOf(request, params.dataset)
    const item = await trashItem(fs, dataset, params.id)
    const to = entryAt(request, body.to ?? item.relative)
    return fileEntry(to.relative, await restore(fs, dataset, item, to))
  })
  app.delete(`${TRASH}/:id`, PURGE, async request => {
    const { fs, params } = request
    const dataset = datasetOf(request, params.dataset)
    await purge(fs, dataset, await trashItem(fs, dataset, params.id))
  })
  app.delete(TRASH, EMPTY, request => purge(request.fs, datasetOf(request, request.params.dataset)))
}

function datasetOf(request: FastifyRequest, name: string): DatasetRoot {
  return wholeDataset(locationOf(request, name))
}

function shown({ id, deletedMs, relative, status }: TrashItem) {
  return { id, deletedSeconds: Math.floor(deletedMs / 1000), file: fileEntry(relative, status) }
}
