/** Names in datasets: looking, making, copying, moving and tagging. */
import { posix } from 'node:path'
import { Type } from 'typebox'
import { DERIVATIONS } from '../files/derive.ts'
import { destinationOf, entryAt, locationOf } from '../files/exchange.ts'
import { parsedTag, putTag, removeTag, tagsAt } from '../files/file-tags.ts'
import { inDataset } from '../files/location.ts'
import { entriesOf, firstOf, statusOf } from '../files/lookup.ts'
import { makeDirectory } from '../files/staging.ts'
import { policy } from '../plugins/policy.ts'
import { boundsOf, InProject, Items, Name, NO_CONTENT, Strict } from '../schemas/basics.ts'
import { AtPath, FileEntry, fileEntry, NAME_PAGING, NamePage, Overwrite, Path } from '../schemas/files.ts'
import type { App } from '../services.ts'

export const FILES = '/projects/:project/files'

const LIST = {
  config: policy('listFiles', 'file', ['DATASET_VIEW']),
  schema: {
    summary: 'The entries of a directory, in byte order of names',
    params: InProject,
    querystring: Type.Object({ path: Type.Optional(Path), ...NAME_PAGING }),
    response: { 200: NamePage(FileEntry) },
  },
}
const STAT = {
  config: policy('statFile', 'file', ['DATASET_VIEW']),
  schema: {
    summary: 'What is at a path',
    params: InProject,
    querystring: AtPath,
    response: { 200: FileEntry },
  },
}
const MKDIR = {
  config: policy('makeDirectory', 'file', ['DATASET_CREATE']),
  schema: {
    summary: 'Make a directory, and those above it that are missing',
    params: InProject,
    body: Strict({ path: Path }),
    response: { 201: FileEntry },
  },
}
const DERIVED = [
  ['copy', 'Copy a file or a tree, whole or not at all'],
  ['move', 'Move or rename a file or a tree within its project'],
  ['zip', 'Pack a file or a tree into a zip file'],
  ['unzip', 'Unpack a zip file into a new directory, whole or not at all'],
] as const

export function fileRoutes(app: App): void {
  app.get(FILES, LIST, async request => {
    const { path = '', after, ...bounds } = request.query
    const directory = locationOf(request, path)
    const { items, more } = await firstOf(entriesOf(request.fs, directory, after), boundsOf(bounds).max)
    return {
      items: items.map(entry => fileEntry(posix.join(directory.relative, entry.name), entry)),
      next: more ? items.at(-1)?.name : undefined,
    }
  })
  app.get(`${FILES}/stat`, STAT, async request => {
    const { relative, absolute } = locationOf(request, request.query.path)
    return fileEntry(relative, await statusOf(request.fs, absolute))
  })
  app.post(`${FILES}/mkdir`, MKDIR, async request => {
    const location = entryAt(request, request.body.path)
    return fileEntry(location.relative, await makeDirectory(request.fs, location))
  })
  for (const [name, summary] of DERIVED) {
    const { scopes, run } = DERIVATIONS[name]
    const body = Strict({ from: Path, to: Path, overwrite: Overwrite })
    const schema = { summary, params: InProject, body, response: { 201: FileEntry } }
    app.post(`${FILES}/${name}`, { config: policy(`${name}File`, 'file', scopes), schema }, async request => {
      const { from, to, overwrite } = request.body
      const destination = await destinationOf(request, to, overwrite)
      const status = await run(request, inDataset(locationOf(request, from)), destination)
      return fileEntry(destination.location.relative, status)
    })
  }
}

const ofTag = {
  params: Type.Object({ project: Name, name: Name }),
  querystring: AtPath,
  response: NO_CONTENT,
}
const TAGS = {
  config: policy('listFileTags', 'file', ['DATASET_VIEW']),
  schema: {
    summary: 'The tags of a file or a directory',
    params: InProject,
    querystring: AtPath,
    response: { 200: Items(Type.Object({ name: Type.String(), value: Type.Unknown() })) },
  },
}
const TAG = {
  config: policy('setFileTag', 'file', ['DATASET_CREATE']),
  schema: {
    summary: 'Set a tag to a value that its schema allows',
    ...ofTag,
    body: Strict({ value: Type.Unknown() }),
  },
}
const UNTAG = {
  config: policy('removeFileTag', 'file', ['DATASET_DELETE']),
  schema: { summary: 'Remove a tag', ...ofTag },
}

export function fileTagRoutes(app: App): void {
  app.get(`${FILES}/tags`, TAGS, async request => {
    const tags = await tagsAt(request, entryAt(request, request.query.path))
    return { items: tags.map(parsedTag) }
  })
  app.put(`${FILES}/tags/:name`, TAG, request =>
    putTag(request, entryAt(request, request.query.path), request.params.name, request.body.value),
  )
  app.delete(`${FILES}/tags/:name`, UNTAG, request =>
    removeTag(request, entryAt(request, request.query.path), request.params.name),
  )
}
