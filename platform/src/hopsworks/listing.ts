/** Looking at datasets and files: stat, listing, preview and download. */
import { extname } from 'node:path/posix'
import { type FileStatus, FsError } from '@hopbine/client/index.ts'
import { type Dataset, listDatasets } from '@hopbine/common/protocol/datasets.ts'
import type { FastifyRequest } from 'fastify'
import { Type } from 'typebox'
import { openAudited, sendFile } from '../files/exchange.ts'
import { isDataset, type Location, SERVICE_FOLDERS } from '../files/location.ts'
import { entriesOf, find, firstOf } from '../files/lookup.ts'
import { PREVIEW_BYTES_MAX, preview } from '../files/preview.ts'
import { Count, Name } from '../schemas/basics.ts'
import type { App } from '../services.ts'
import {
  chosen,
  collection,
  DATASET,
  pathOf,
  route,
  timeOf,
  WHOLE_LIST_MAX,
  WithPath,
  wholeList,
} from './conventions.ts'
import { datasetItem, inodeItem, itemAt, nameOf } from './items.ts'

const FILTERS_MAX = 16
const Query = Type.Partial(
  Type.Object({
    action: Name,
    mode: Name,
    offset: Count,
    limit: Count,
    sort_by: Name,
    filter_by: Type.Array(Type.String(), { maxItems: FILTERS_MAX }),
  }),
)
type Query = Type.Static<typeof Query>

type Value = string | number | boolean
/** What lists are sorted and filtered by. */
type Fields<T> = Readonly<Record<string, (item: T) => Value>>

const FILE_FIELDS: Fields<FileStatus> = {
  id: file => file.id,
  name: file => file.name,
  size: file => file.size,
  type: file => file.kindName,
  hdfs_user: file => file.owner,
  modification_time: file => timeOf(file.mtime.seconds),
  access_time: file => timeOf(file.atime.seconds),
  under_construction: file => file.isOpen,
}
const DATASET_FIELDS: Fields<Dataset> = {
  id: dataset => dataset.id,
  name: nameOf,
  size: dataset => dataset.bytes,
  searchable: dataset => dataset.isSearchable,
  public: dataset => dataset.isPublic,
  shared: dataset => dataset.share !== undefined,
  accepted: dataset => dataset.share?.isAccepted ?? true,
}
/** A filter is `FIELD:VALUE`, or has one of these behind the field's name. */
const COMPARISONS: Readonly<Record<string, (value: Value, wanted: string) => boolean>> = {
  eq: (value, wanted) => String(value) === wanted,
  neq: (value, wanted) => String(value) !== wanted,
  like: (value, wanted) => String(value).includes(wanted),
  lt: (value, wanted) => value < wanted,
  gt: (value, wanted) => value > wanted,
}

const DATASETS = route('listDatasets', 'file', ['DATASET_VIEW'], { querystring: Query })
const LOOK = route('getPath', 'file', ['DATASET_VIEW'], { params: WithPath, querystring: Query })
const DOWNLOAD = route('downloadFile', 'file', ['DATASET_VIEW'], { params: WithPath })

export function listingRoutes(app: App): void {
  app.get(DATASET, DATASETS, request => datasetsOf(request, request.query))
  app.get(`${DATASET}/*`, LOOK, async request => {
    const { params, query } = request
    const location = pathOf(request, params['*'])
    const looks: Record<string, () => Promise<unknown>> = {
      stat: () => itemAt(request, location),
      listing: () =>
        location.relative === '' ? datasetsOf(request, query) : filesOf(request, location, query),
      blob: () => blobOf(request, location, query),
    }
    return chosen(looks, 'action', query.action ?? 'stat')()
  })
  app.get(`${DATASET}/download/with_auth/*`, DOWNLOAD, (request, reply) =>
    sendFile(request, reply, pathOf(request, request.params['*'])),
  )
}

async function datasetsOf({ fs, project }: FastifyRequest, query: Query) {
  const all = await wholeList('id', bounds => fs.call(listDatasets, { projectId: project.id, ...bounds }))
  const { items, count } = selected(all, DATASET_FIELDS, query)
  return collection(await Promise.all(items.map(dataset => datasetItem(fs, dataset))), count)
}

async function filesOf(request: FastifyRequest, directory: Location, query: Query) {
  const { children } = await request.fs.getFileStatus(directory.absolute)
  const { items, count } =
    children > WHOLE_LIST_MAX
      ? await pageOfLarge(request, directory, children, query)
      : selected(await Array.fromAsync(entriesOf(request.fs, directory)), FILE_FIELDS, query)
  return collection(
    items.map(file => inodeItem(file.path, file)),
    count,
  )
}

/**
 * A directory too large to be sorted here comes in order of names, also for the client's default `ID:asc`.
 */
async function pageOfLarge({ fs }: FastifyRequest, directory: Location, children: number, query: Query) {
  const { offset = 0, limit, sort_by = 'name', filter_by } = query
  if (filter_by !== undefined || !/^(id|name)(:asc)?$/i.test(sort_by)) {
    throw new FsError(
      'INVALID_ARGUMENT',
      `over ${WHOLE_LIST_MAX} entries are listed only by NAME:asc, without a filter`,
    )
  }
  const entries = entriesOf(fs, directory)
  for (let skipped = 0; skipped < Math.min(offset, children); skipped++) await entries.next()
  const { items } = await firstOf(entries, Math.min(limit || WHOLE_LIST_MAX, WHOLE_LIST_MAX))
  const names = isDataset(directory) ? Object.values(SERVICE_FOLDERS) : []
  const hidden = await Promise.all(names.map(name => find(fs, `${directory.absolute}/${name}`)))
  return collection(items, children - hidden.filter(Boolean).length)
}

/** `count` is that of all that pass the filters. */
function selected<T>(all: readonly T[], fields: Fields<T>, query: Query) {
  const { offset = 0, limit, sort_by = 'name', filter_by = [] } = query
  const tests = filter_by.map(filter => {
    const [, field = '', how = 'eq', wanted = ''] = /^(\w+?)(?:_(neq|like|lt|gt))?:(.*)$/is.exec(filter) ?? []
    const read = chosen(fields, 'the field of filter_by', field)
    const holds = chosen(COMPARISONS, 'the comparison of filter_by', how)
    return (item: T) => holds(read(item), wanted)
  })
  const [field = '', order = 'asc'] = sort_by.split(':')
  const keyOf = chosen(fields, 'the field of sort_by', field)
  const sign = chosen({ asc: 1, desc: -1 }, 'the order of sort_by', order)
  const kept = all
    .filter(item => tests.every(passes => passes(item)))
    .map(item => ({ item, key: keyOf(item) }))
  kept.sort((a, b) => sign * (Number(a.key > b.key) - Number(a.key < b.key)))
  const page = kept.slice(offset, limit ? offset + limit : undefined).map(({ item }) => item)
  return collection(page, kept.length)
}

async function blobOf(request: FastifyRequest, location: Location, { mode = 'head' }: Query) {
  const end = chosen({ head: 'head', tail: 'tail' } as const, 'mode', mode)
  const file = await openAudited(request, 'preview', location)
  const { encoding, content, isTruncated } = await preview(file, end, PREVIEW_BYTES_MAX)
  if (encoding === 'base64' && isTruncated) {
    throw new FsError(
      'INVALID_ARGUMENT',
      `${location.relative} is not text and too large to show; download it`,
    )
  }
  const type = encoding === 'base64' ? 'image' : 'text'
  const extension = extname(location.absolute).slice(1)
  return { ...inodeItem(location.absolute, file.status), preview: { type, extension, content } }
}
