/** The bytes of files: download, preview, archives, and upload in one request. */
import { baseName } from '@hopbine/client/fs/paths.ts'
import { Type } from 'typebox'
import { sha256Of, verified } from '../files/checksum.ts'
import {
  asTransfer,
  auditRead,
  chunksOf,
  destinationOf,
  locationOf,
  openAudited,
  sendAttachment,
  sendFile,
  streamBodies,
} from '../files/exchange.ts'
import { inDataset } from '../files/location.ts'
import { pack } from '../files/pack.ts'
import { PREVIEW_BYTES_MAX, preview } from '../files/preview.ts'
import { putFile } from '../files/staging.ts'
import { sourceOfChunks } from '../files/transfer.ts'
import { policy } from '../plugins/policy.ts'
import { InProject, OneOf } from '../schemas/basics.ts'
import { AtPath, bytesOf, FileEntry, fileEntry, Overwrite, Path, SHA256_PATTERN } from '../schemas/files.ts'
import type { App } from '../services.ts'
import { FILES } from './files.ts'

const OCTETS = 'application/octet-stream'
const ARCHIVE_TYPES = { zip: 'application/zip', tar: 'application/x-tar' }

const DOWNLOAD = {
  config: policy('downloadFile', 'file', ['DATASET_VIEW']),
  schema: {
    summary: 'Download a file; takes Range, If-Range and If-None-Match',
    params: InProject,
    querystring: AtPath,
    response: {
      200: bytesOf('The file.', OCTETS),
      206: bytesOf('The range.', OCTETS),
      304: Type.Null({ description: 'It has not changed.' }),
    },
  },
}
const UPLOAD = {
  config: policy('uploadFile', 'file', ['DATASET_CREATE']),
  schema: {
    summary: 'Store the body as a file, whole or not at all',
    consumes: [OCTETS],
    params: InProject,
    querystring: Type.Object({
      path: Path,
      overwrite: Overwrite,
      sha256: Type.Optional(
        Type.String({ pattern: SHA256_PATTERN.source, description: 'What the body must hash to.' }),
      ),
    }),
    response: { 201: FileEntry },
  },
}
const PREVIEW = {
  config: policy('previewFile', 'file', ['DATASET_VIEW']),
  schema: {
    summary: 'The beginning or the end of a file, as text if it is text',
    params: InProject,
    querystring: Type.Object({
      path: Path,
      end: Type.Optional(OneOf(['head', 'tail'])),
      bytes: Type.Optional(Type.Integer({ minimum: 1, maximum: PREVIEW_BYTES_MAX })),
    }),
    response: {
      200: Type.Object({
        encoding: OneOf(['utf-8', 'base64']),
        content: Type.String(),
        size: Type.Integer(),
        isTruncated: Type.Boolean(),
      }),
    },
  },
}
const ARCHIVE = {
  config: policy('downloadArchive', 'file', ['DATASET_VIEW']),
  schema: {
    summary: 'Download a tree as zip (the default) or tar',
    params: InProject,
    querystring: Type.Object({ path: Path, format: Type.Optional(OneOf(['zip', 'tar'])) }),
    response: { 200: bytesOf('The archive.', ...Object.values(ARCHIVE_TYPES)) },
  },
}

export function fileContentRoutes(app: App): void {
  streamBodies(app, '*')
  app.get(`${FILES}/content`, DOWNLOAD, (request, reply) =>
    sendFile(request, reply, locationOf(request, request.query.path)),
  )
  app.put(`${FILES}/content`, UPLOAD, async request => {
    const { path, overwrite, sha256 } = request.query
    const destination = await destinationOf(request, path, overwrite)
    const content = verified(sourceOfChunks(chunksOf(request.raw)), sha256Of(sha256))
    const bytes = Number(request.headers['content-length'] ?? 0)
    const status = await asTransfer(request, () => putFile(request.fs, destination, content, bytes))
    return fileEntry(destination.location.relative, status)
  })
  app.get(`${FILES}/preview`, PREVIEW, async request => {
    const { path, end = 'head', bytes = PREVIEW_BYTES_MAX } = request.query
    return preview(await openAudited(request, 'preview', locationOf(request, path)), end, bytes)
  })
  app.get(`${FILES}/archive`, ARCHIVE, async (request, reply) => {
    const { path, format = 'zip' } = request.query
    const top = inDataset(locationOf(request, path))
    const archive = await pack(request.fs, top, format)
    await auditRead(request, 'download', top, `as ${format}`)
    reply.type(ARCHIVE_TYPES[format])
    await asTransfer(request, () => sendAttachment(reply, `${baseName(top.absolute)}.${format}`, archive))
  })
}
