/** Files over HTTP: what the native routes and the compatible ones do alike with requests and replies. */

import type { Readable } from 'node:stream'
import { baseName } from '@hopbine/client/fs/paths.ts'
import { type FileHandle, type FileStatus, FsError, isFsError } from '@hopbine/client/index.ts'
import { recordAudit } from '@hopbine/common/protocol/audit.ts'
import { getDataset } from '@hopbine/common/protocol/datasets.ts'
import { create as contentDisposition } from 'content-disposition'
import type { FastifyReply, FastifyRequest } from 'fastify'
import { parse as parseRange } from 'range-parser'
import { requireScopes } from '../plugins/policy.ts'
import type { App } from '../services.ts'
import { dateOf } from './dates.ts'
import { belowDataset, type DatasetLocation, inDataset, type Location, locate } from './location.ts'
import type { Destination } from './staging.ts'
import { type Source, sinkOf, sourceOfFile } from './transfer.ts'
import type { Uploader } from './upload-folder.ts'

/** What `range-parser` answers for a range beyond the file. */
const UNSATISFIABLE = 2

export function locationOf(request: FastifyRequest, path: string): Location {
  return locate(request.project.name, path)
}

/** Where a file or a directory is to be made or removed. */
export function entryAt(request: FastifyRequest, path: string): DatasetLocation {
  return belowDataset(locationOf(request, path))
}

/** Replacing a file destroys one, so a key needs the scope for deleting. */
export async function destinationOf(
  request: FastifyRequest,
  path: string,
  overwrite = false,
): Promise<Destination> {
  if (overwrite) await requireScopes(request, 'DATASET_DELETE')
  return { location: entryAt(request, path), overwrite }
}

export function uploaderOf({ fs, caller, project }: FastifyRequest): Uploader {
  return { fs, userId: caller.account.id, projectId: project.id, project: project.name }
}

/** Runs work that holds buffers for as long as it takes; RATE_LIMITED or BUSY beyond the service's bounds. */
export function asTransfer<T>(request: FastifyRequest, work: () => Promise<T>): Promise<T> {
  return request.server.transfers.run(request.caller.account.id, work)
}

/** In this scope bodies of that type stay unread, for `chunksOf`; all others get 415. */
export function streamBodies(app: App, contentType: string): void {
  app.removeAllContentTypeParsers()
  app.addContentTypeParser(contentType, (_request, _body, done) => done(null))
  drainRefusedBodies(app)
}

/** Many clients read no answer before they have sent everything. */
export function drainRefusedBodies(app: App): void {
  app.addHook('onError', async ({ raw }) => void raw.unpipe().removeAllListeners('readable').resume())
}

/** INVALID_ARGUMENT if it breaks off. Leaving it early keeps the connection for the answer. */
export async function* chunksOf(body: Readable): AsyncGenerator<Uint8Array> {
  try {
    yield* body.iterator({ destroyOnReturn: false })
  } catch (cause) {
    throw new FsError('INVALID_ARGUMENT', 'the body of the request broke off', {}, { cause })
  }
}

/** The namenode audits changes by itself, but not what is read. The record goes to the dataset's owner. */
export async function auditRead(
  { fs, project }: FastifyRequest,
  action: string,
  location: Location,
  reason = '',
) {
  const { dataset, inside } = inDataset(location)
  const owned = dataset.isShared
    ? await fs.call(getDataset, { projectId: project.id, dataset: dataset.name })
    : { projectId: project.id, path: dataset.absolute }
  const object = [owned.path, ...inside].join('/')
  await fs.call(recordAudit, { projectId: owned.projectId, action, object, decision: 'allowed', reason })
}

/** Opens a file whose content is about to leave, and says so in the audit. */
export async function openAudited(
  request: FastifyRequest,
  action: string,
  location: Location,
): Promise<FileHandle> {
  const file = await request.fs.openFile(location.absolute)
  await auditRead(request, action, location)
  return file
}

/** Answers with a file, or with the one range of it that is asked for (RFC 9110, sections 13 and 14). */
export async function sendFile(
  request: FastifyRequest,
  reply: FastifyReply,
  location: Location,
): Promise<void> {
  const file = await openAudited(request, 'download', location)
  const { size } = file
  const etag = etagOf(file.status)
  const { range, 'if-range': ifRange = etag, 'if-none-match': known } = request.headers
  reply.headers({
    etag,
    'accept-ranges': 'bytes',
    'last-modified': dateOf(file.status.mtime.seconds).toUTCString(),
  })
  if (known === '*' || known?.includes(etag)) return reply.code(304).send()
  const asked = range?.startsWith('bytes=') && ifRange === etag ? parseRange(size, range) : undefined
  if (asked?.code === UNSATISFIABLE && asked.ranges.length === 0) {
    reply.header('content-range', `bytes */${size}`)
    throw new FsError('BAD_RANGE', `the file has ${size} bytes`)
  }
  const part = asked?.ranges.length === 1 ? asked.ranges[0] : undefined
  const { start, end: last } = part ?? { start: 0, end: size - 1 }
  await asTransfer(request, () => {
    if (part !== undefined) reply.code(206).header('content-range', `bytes ${start}-${last}/${size}`)
    reply.type('application/octet-stream').header('content-length', last + 1 - start)
    return sendAttachment(reply, baseName(location.absolute), sourceOfFile(file, start, last + 1))
  })
}

/**
 * A failure before the first byte is thrown. A later one cuts the connection, so that no client takes a part
 * for the whole.
 */
export async function sendAttachment(reply: FastifyReply, name: string, source: Source): Promise<void> {
  const { raw } = reply
  const write = sinkOf(raw, reply.request.socket)
  const begin = () => {
    if (raw.headersSent) return
    reply.header('content-disposition', contentDisposition(name)).hijack()
    for (const [header, value] of Object.entries(reply.getHeaders())) raw.setHeader(header, value ?? '')
    raw.writeHead(reply.statusCode)
  }
  try {
    if (reply.request.method !== 'HEAD') {
      await source(bytes => {
        begin()
        return write(bytes)
      })
    }
    begin()
    raw.end()
  } catch (error) {
    if (!raw.headersSent) throw error
    if (!isFsError(error, 'CANCELLED')) reply.log.warn({ err: error }, 'download-broken')
    raw.destroy()
  }
}

function etagOf({ id, generation, size, mtime }: FileStatus): string {
  return `"${[id, generation, size, mtime.seconds, mtime.nanos].map(part => part.toString(36)).join('-')}"`
}
