/** Changing datasets and files: one address for each, and `?action=` says what is to be done. */
import { baseName, parentPath } from '@hopbine/client/fs/paths.ts'
import { FsError } from '@hopbine/common/base/errors.ts'
import type { Scope } from '@hopbine/common/protocol/credentials.ts'
import * as rpc from '@hopbine/common/protocol/datasets.ts'
import type { Method } from '@hopbine/common/protocol/method.ts'
import type { FastifyRequest } from 'fastify'
import { Type } from 'typebox'
import { DERIVATIONS, type Derivation } from '../files/derive.ts'
import { belowDataset, inDataset, isDataset, type Location, wholeDataset } from '../files/location.ts'
import { makeDirectory } from '../files/staging.ts'
import { requireScopes } from '../plugins/policy.ts'
import { Description, Name, OneOf } from '../schemas/basics.ts'
import { Path } from '../schemas/files.ts'
import type { App } from '../services.ts'
import { chosen, DATASET, needed, pathOf, route, WithPath } from './conventions.ts'
import { itemAt, named } from './items.ts'

const Permission = OneOf(rpc.PERMISSIONS)
const Query = Type.Partial(
  Type.Object({
    action: Name,
    type: OneOf(['DATASET']),
    destination_path: Path,
    target_project: Name,
    description: Description,
    searchable: Type.Boolean(),
    generate_readme: Type.Boolean(),
    permission: Permission,
    permissions: Permission,
  }),
)
type Query = Type.Static<typeof Query>
type Action = (request: FastifyRequest, location: Location, query: Query) => Promise<unknown>

/** What a key needs to change who may use a dataset, as in the native API. */
const MANAGING: readonly Scope[] = ['PROJECT']

const POSTS: Readonly<Record<string, Action>> = {
  create,
  copy: deriving(DERIVATIONS.copy, (_from, query) => needed(query, 'destination_path')),
  move: deriving(DERIVATIONS.move, (_from, query) => needed(query, 'destination_path')),
  zip: deriving(DERIVATIONS.zip, (from, query) => `${besides(from, query)}.zip`),
  unzip: deriving(DERIVATIONS.unzip, (from, query) => besides(from, query).replace(/(?<=[^/])\.[^./]*$/, '')),
  share: managing(rpc.shareDataset, (dataset, query) => ({
    ...dataset,
    target: needed(query, 'target_project'),
    permission: query.permission ?? 'READ_ONLY',
  })),
  accept: managing(rpc.acceptShare, dataset => dataset),
  reject: managing(rpc.rejectShare, dataset => dataset),
  publish: managing(rpc.updateDataset, dataset => ({ ...dataset, isPublic: true })),
  unpublish: managing(rpc.updateDataset, dataset => ({ ...dataset, isPublic: false })),
  // Here `target_project` is the owner, where the path does not name it.
  import: managing(rpc.acceptShare, ({ projectId, dataset }, query) => ({
    projectId,
    dataset: dataset.includes('::') ? dataset : `${needed(query, 'target_project')}::${dataset}`,
  })),
  unshare_all: managing(rpc.unshareDataset, dataset => dataset),
}
const PUTS: Readonly<Record<string, Action>> = {
  description: managing(rpc.updateDataset, (dataset, query) => ({
    ...dataset,
    description: needed(query, 'description'),
  })),
  permission: managing(rpc.updateDataset, (dataset, query) => ({
    ...dataset,
    permission: needed(query, 'permissions'),
  })),
  share_permission: managing(rpc.shareDataset, (dataset, query) => ({
    ...dataset,
    target: needed(query, 'target_project'),
    permission: needed(query, 'permissions'),
  })),
}
const DELETES: Readonly<Record<string, Action>> = {
  delete: remove,
  corrupted: removeCorrupted,
  unshare: managing(rpc.unshareDataset, (dataset, query) => ({
    ...dataset,
    target: needed(query, 'target_project'),
  })),
}

const schema = { params: WithPath, querystring: Query }

export function datasetRoutes(app: App): void {
  app.post(`${DATASET}/*`, route('postPath', 'file', ['DATASET_CREATE'], schema), async (request, reply) => {
    const location = pathOf(request, request.params['*'])
    const action = chosen(POSTS, 'action', request.query.action ?? 'create')
    await action(request, location, request.query)
    reply.code(action === create ? 201 : 204)
    return action === create ? itemAt(request, location) : undefined
  })
  app.put(`${DATASET}/*`, route('putPath', 'file', ['DATASET_CREATE'], schema), async request => {
    const location = pathOf(request, request.params['*'])
    await chosen(PUTS, 'action', request.query.action ?? 'description')(request, location, request.query)
    return itemAt(request, location)
  })
  app.delete(
    `${DATASET}/*`,
    route('deletePath', 'file', ['DATASET_DELETE'], schema),
    async (request, reply) => {
      const location = pathOf(request, request.params['*'])
      await chosen(DELETES, 'action', request.query.action ?? 'delete')(request, location, request.query)
      reply.code(204)
    },
  )
}

/** An action that is one call about a whole dataset. */
function managing<Req, Res>(
  method: Method<Req, Res>,
  requestOf: (dataset: ReturnType<typeof named>, query: Query) => NoInfer<Req>,
): Action {
  return async (request, location, query) => {
    await requireScopes(request, ...MANAGING)
    return request.fs.call(method, requestOf(named(request, location), query))
  }
}

function deriving({ scopes, run }: Derivation, targetOf: (from: Location, query: Query) => string): Action {
  return async (request, from, query) => {
    await requireScopes(request, ...scopes)
    const location = belowDataset(pathOf(request, targetOf(from, query)))
    return run(request, inDataset(from), { location, overwrite: false })
  }
}

/** The same name in the directory `destination_path`, or where it is. */
function besides({ absolute }: Location, query: Query): string {
  return `${query.destination_path ?? parentPath(absolute)}/${baseName(absolute)}`
}

async function create(request: FastifyRequest, location: Location, query: Query): Promise<unknown> {
  const { fs } = request
  if (!isDataset(location)) return makeDirectory(fs, belowDataset(location))
  const { projectId, dataset: name } = named(request, location)
  const { description = '', searchable: isSearchable, permission } = query
  const settings = { projectId, name, description, isSearchable }
  if (!query.generate_readme) return fs.call(rpc.createDataset, { ...settings, permission })
  // The permission comes last, since nobody writes into a dataset that is READ_ONLY.
  const { path } = await fs.call(rpc.createDataset, settings)
  await fs.writeFile(`${path}/README.md`, `# ${name}\n\n${description}\n`)
  return fs.call(rpc.updateDataset, { projectId, dataset: name, permission })
}

/**
 * For good, as in Hopsworks, whose clients could not empty a trash. Another project's dataset is given up.
 */
async function remove(request: FastifyRequest, location: Location, query: Query): Promise<unknown> {
  if (!isDataset(location)) return request.fs.delete(belowDataset(location).absolute, { recursive: true })
  if (wholeDataset(location).isShared) return chosen(POSTS, 'action', 'reject')(request, location, query)
  return request.fs.call(rpc.deleteDataset, named(request, location))
}

/** Clients clear the remains of a failed upload with this, so it must never take a file that has content. */
async function removeCorrupted({ fs }: FastifyRequest, location: Location): Promise<unknown> {
  const { absolute, relative } = belowDataset(location)
  if ((await fs.getFileStatus(absolute)).size === 0) return fs.delete(absolute, { only: 'file' })
  throw new FsError('INVALID_ARGUMENT', `${relative} is not empty; delete it without an action`)
}
