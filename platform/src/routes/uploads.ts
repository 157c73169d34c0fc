/** Resumable uploads by tus 1.0.0, with its extensions creation, expiration, checksum and termination. */
import { isUtf8 } from 'node:buffer'
import { FsError } from '@hopbine/common/base/errors.ts'
import { FILE_BYTES_MAX } from '@hopbine/common/base/limits.ts'
import { type TProperties, Type } from 'typebox'
import type { Checksum } from '../files/checksum.ts'
import { asTransfer, chunksOf, destinationOf, streamBodies, uploaderOf } from '../files/exchange.ts'
import { type Progress, ResumableUpload, type UploadTerms } from '../files/resumable-upload.ts'
import { policy } from '../plugins/policy.ts'
import { InProject, Name, NO_CONTENT, OneOf } from '../schemas/basics.ts'
import { SHA256_PATTERN } from '../schemas/files.ts'
import { API_PREFIX, type App } from '../services.ts'

const UPLOADS = '/projects/:project/uploads'
const VERSION = '1.0.0'
const BODY_TYPE = 'application/offset+octet-stream'
const ALGORITHMS = ['sha1', 'sha256', 'sha512']
const CAPABILITIES = {
  'tus-extension': 'creation,expiration,checksum,termination',
  'tus-checksum-algorithm': ALGORITHMS.join(','),
  'tus-max-size': FILE_BYTES_MAX,
}

const params = Type.Object({ project: Name, id: Type.String() })
const Bytes = Type.Integer({ minimum: 0, maximum: FILE_BYTES_MAX })
const Headers = <P extends TProperties>(own: P) => Type.Object({ 'tus-resumable': OneOf([VERSION]), ...own })

const DESCRIBE = {
  config: policy('describeUploads', 'upload', ['DATASET_CREATE']),
  schema: { summary: 'What this server supports of tus', params: InProject, response: NO_CONTENT },
}
const BEGIN = {
  config: policy('beginUpload', 'upload', ['DATASET_CREATE']),
  schema: {
    summary: 'Begin a resumable upload (tus); Location tells where its bytes go',
    params: InProject,
    headers: Headers({
      'upload-length': Bytes,
      'upload-metadata': Type.String({
        description:
          'Pairs `KEY BASE64`, with commas between: `path`, and optionally `overwrite` and `sha256`.',
        examples: [`path ${btoa('Resources/large.bin')}`],
      }),
    }),
    response: { 201: Type.Object({ id: Type.String() }) },
  },
}
const PROGRESS = {
  config: policy('getUpload', 'upload', ['DATASET_CREATE']),
  schema: {
    summary: 'How far an upload has come, as Upload-Offset',
    params,
    headers: Headers({}),
    response: NO_CONTENT,
  },
}
const APPEND = {
  config: policy('continueUpload', 'upload', ['DATASET_CREATE']),
  schema: {
    summary: 'Add the body at Upload-Offset; the file appears with its last byte',
    consumes: [BODY_TYPE],
    params,
    headers: Headers({
      'upload-offset': Bytes,
      'upload-checksum': Type.Optional(
        Type.String({ pattern: `^(${ALGORITHMS.join('|')}) [A-Za-z0-9+/]+=*$` }),
      ),
    }),
    response: NO_CONTENT,
  },
}
const CANCEL = {
  config: policy('cancelUpload', 'upload', ['DATASET_CREATE']),
  schema: { summary: 'Give an upload up', params, headers: Headers({}), response: NO_CONTENT },
}

export function uploadRoutes(app: App): void {
  streamBodies(app, BODY_TYPE)
  app.addHook('onRequest', async ({ headers, method }, reply) => {
    reply.headers({ 'tus-resumable': VERSION, 'tus-version': VERSION })
    if (method === 'OPTIONS' || (headers['tus-resumable'] ?? VERSION) === VERSION) return
    throw new FsError('PRECONDITION_FAILED', `this server speaks tus ${VERSION}`)
  })
  app.options(UPLOADS, DESCRIBE, async (_request, reply) => void reply.headers(CAPABILITIES))
  app.post(UPLOADS, BEGIN, async (request, reply) => {
    const terms = termsOf(request.headers['upload-metadata'], request.headers['upload-length'])
    const { location } = await destinationOf(request, terms.path, terms.overwrite)
    const id = await ResumableUpload.begin(uploaderOf(request), { ...terms, path: location.relative })
    reply.header('location', `${API_PREFIX}/projects/${request.project.name}/uploads/${id}`)
    return { id }
  })
  app.head(`${UPLOADS}/:id`, PROGRESS, async (request, reply) => {
    const upload = ResumableUpload.of(uploaderOf(request), request.params.id)
    reply.headers(headersOf(await asTransfer(request, () => upload.progress())))
    reply.headers({ 'upload-length': upload.terms.bytes, 'upload-metadata': metadataOf(upload.terms) })
  })
  app.patch(`${UPLOADS}/:id`, APPEND, async (request, reply) => {
    const { 'upload-offset': offset, 'upload-checksum': checksum } = request.headers
    const upload = ResumableUpload.of(uploaderOf(request), request.params.id)
    const append = () => upload.append(offset, chunksOf(request.raw), checksumOf(checksum))
    reply.headers(headersOf(await asTransfer(request, append)))
  })
  app.delete(`${UPLOADS}/:id`, CANCEL, request =>
    ResumableUpload.of(uploaderOf(request), request.params.id).cancel(),
  )
}

function termsOf(metadata: string, bytes: number): UploadTerms {
  const pairs = metadata.split(',').map(pair => pair.trim().split(' '))
  const [path, overwrite = 'false', sha256] = ['path', 'overwrite', 'sha256'].map(wanted => {
    const encoded = pairs.find(([key]) => key === wanted)?.[1]
    const value = encoded === undefined ? undefined : Buffer.from(encoded, 'base64')
    if (value !== undefined && !isUtf8(value)) throw badMetadata(`${wanted} in UTF-8`)
    return value?.toString()
  })
  if (path === undefined) throw badMetadata('a path, such as Resources/large.bin')
  if (overwrite !== 'true' && overwrite !== 'false') throw badMetadata('overwrite as true or false')
  if (sha256 !== undefined && !SHA256_PATTERN.test(sha256)) throw badMetadata('sha256 as sha256sum prints it')
  return { path, bytes, overwrite: overwrite === 'true', sha256 }
}

function metadataOf({ path, overwrite, sha256 }: UploadTerms): string {
  const given = Object.entries({ path, overwrite, sha256 }).filter(([, value]) => value)
  return given.map(([key, value]) => `${key} ${Buffer.from(String(value)).toString('base64')}`).join(',')
}

function badMetadata(needed: string): FsError {
  return new FsError('INVALID_ARGUMENT', `Upload-Metadata needs ${needed}, encoded in base64`)
}

function checksumOf(header: string | undefined): Checksum | undefined {
  const [algorithm, digest = ''] = header?.split(' ') ?? []
  return algorithm === undefined ? undefined : { algorithm, digest: Buffer.from(digest, 'base64') }
}

function headersOf({ offset, expiresMs }: Progress) {
  return { 'upload-offset': offset, 'upload-expires': new Date(expiresMs).toUTCString() }
}
