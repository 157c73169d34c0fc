/** Uploads by the protocol of flow.js: each chunk is a form, with its numbers ahead of its bytes. */
import { fastifyMultipart, type MultipartFile } from '@fastify/multipart'
import { checkedName } from '@hopbine/client/fs/paths.ts'
import { FsError } from '@hopbine/common/base/errors.ts'
import { FILE_BYTES_MAX, PATH_BYTES_MAX } from '@hopbine/common/base/limits.ts'
import type { FastifyRequest } from 'fastify'
import { Type } from 'typebox'
import { type Chunk, hasChunk, putChunk } from '../files/chunked-upload.ts'
import { asTransfer, chunksOf, drainRefusedBodies, uploaderOf } from '../files/exchange.ts'
import { belowDataset } from '../files/location.ts'
import { sourceOfChunks } from '../files/transfer.ts'
import type { App } from '../services.ts'
import { DATASET, needed, pathOf, route, WithPath } from './conventions.ts'

/** A field that is cut at its bound is too long for a path, and is refused as such. */
const FORM_LIMITS = { fields: 32, fieldSize: PATH_BYTES_MAX + 1, files: 1, fileSize: FILE_BYTES_MAX }

const TEST = route('testChunk', 'file', ['DATASET_CREATE'], {
  params: WithPath,
  querystring: Type.Record(Type.String(), Type.String()),
})
const UPLOAD = route('uploadChunk', 'file', ['DATASET_CREATE'], { params: WithPath })

export function flowRoutes(app: App): void {
  app.register(fastifyMultipart, { limits: FORM_LIMITS })
  drainRefusedBodies(app)
  app.get(`${DATASET}/upload/*`, TEST, async (request, reply) => {
    const chunk = chunkOf(request, request.query, request.params['*'])
    reply.code((await hasChunk(uploaderOf(request), chunk)) ? 200 : 204)
  })
  app.post(`${DATASET}/upload/*`, UPLOAD, request =>
    asTransfer(request, async () => {
      // The parser would wait for ever for a request that ended while it was being admitted.
      if (request.raw.destroyed) refuseForm()
      const form = (await request.file().catch(refuseForm)) ?? refuseForm()
      const chunk = chunkOf(request, fieldsOf(form), request.params['*'])
      await putChunk(uploaderOf(request), chunk, sourceOfChunks(chunksOf(form.file)))
      return { successMessage: 'The chunk is stored.' }
    }),
  )
}

function refuseForm(cause?: unknown): never {
  throw new FsError(
    'INVALID_ARGUMENT',
    'send a multipart form: the fields of flow.js, then one file',
    {},
    { cause },
  )
}

function fieldsOf({ fields }: MultipartFile): Record<string, string> {
  const parts = Object.values(fields).flat()
  return Object.fromEntries(
    parts.flatMap(part =>
      part?.type === 'field' && typeof part.value === 'string' ? [[part.fieldname, part.value]] : [],
    ),
  )
}

function chunkOf(request: FastifyRequest, fields: Record<string, string>, directory = ''): Chunk {
  const count = (field: string, minimum: number): number => {
    const digits = needed(fields, field)
    if (/^\d{1,15}$/.test(digits) && Number(digits) >= minimum) return Number(digits)
    throw new FsError('INVALID_ARGUMENT', `${field} must be a whole number from ${minimum} on`)
  }
  const name = checkedName(needed(fields, 'flowFilename'))
  const names = (fields.flowRelativePath || name).split('/').map(checkedName)
  return {
    location: belowDataset(pathOf(request, [directory, ...names].join('/'))),
    identifier: needed(fields, 'flowIdentifier'),
    totalBytes: count('flowTotalSize', 0),
    chunkBytes: count('flowChunkSize', 1),
    // The Python client counts no chunk for an empty file, and sends one.
    count: Math.max(count('flowTotalChunks', 0), 1),
    number: count('flowChunkNumber', 1),
  }
}
