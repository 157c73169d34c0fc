/**
 * Uploads that go on where they broke off, as the tus protocol has them. The id holds the upload's terms, so
 * nothing about it is stored where another writer of the dataset could change it. It is no credential: it
 * leads to a folder only for the person who began the upload.
 */
import { randomBytes } from 'node:crypto'
import { FsError, isFsError } from '@hopbine/common/base/errors.ts'
import { type Checksum, sha256Of, verified } from './checksum.ts'
import { belowDataset, locate } from './location.ts'
import { find, statusOf } from './lookup.ts'
import { type Destination, discardOnFailure, KEEP_MS, prepare, requireRight, requireRoom } from './staging.ts'
import { type Source, sourceOfFile } from './transfer.ts'
import { type Uploader, UploadFolder } from './upload-folder.ts'

/** A long request saves its progress after so many bytes: what a crash of the service can cost. */
const PART_BYTES = 64 * 1024 * 1024
/** INODE.USER.NONCE.SIZE.OVERWRITE.SHA256.PATH; all behind the inode of the data are the terms. */
const ID_PATTERN = /^(\d+)\.((\d+)\.[\w-]+\.(\d+)\.([01])\.([0-9a-f]{64})?\.([\w-]+))$/

export interface UploadTerms {
  /** From the project's directory on. */
  readonly path: string
  readonly bytes: number
  readonly overwrite: boolean
  /** Of the whole file, in hexadecimal. It is read back for this, which takes the right to read. */
  readonly sha256: string | undefined
}

export interface Progress {
  /** Bytes that are stored; all of them means that the file has its name. */
  readonly offset: number
  /** When an unfinished upload may be dropped, in milliseconds since 1970. */
  readonly expiresMs: number
}

export class ResumableUpload {
  readonly terms: UploadTerms
  readonly #uploader: Uploader
  readonly #destination: Destination
  readonly #folder: UploadFolder
  readonly #inodeId: number

  private constructor(uploader: Uploader, terms: UploadTerms, key: string, inodeId = 0) {
    const location = belowDataset(locate(uploader.project, terms.path))
    this.terms = terms
    this.#uploader = uploader
    this.#destination = { location, overwrite: terms.overwrite }
    this.#folder = new UploadFolder(uploader, this.#destination, key)
    this.#inodeId = inodeId
  }

  /** Checks rights, name and room, and answers the new upload's id. An empty file is made at once. */
  static async begin(uploader: Uploader, terms: UploadTerms): Promise<string> {
    const { fs, userId } = uploader
    const { bytes, overwrite, sha256 } = terms
    const [nonce, path] = [randomBytes(12), Buffer.from(terms.path)].map(part => part.toString('base64url'))
    const key = [userId, nonce, bytes, Number(overwrite), sha256, path].join('.')
    const upload = new ResumableUpload(uploader, terms, key)
    const { dataset } = upload.#destination.location
    await prepare(fs, upload.#destination)
    if (sha256 !== undefined) await requireRight(fs, dataset, 'read')
    await requireRoom(fs, dataset, bytes)
    await upload.#folder.make()
    const { id } = await statusOf(fs, upload.#folder.data)
    if (bytes === 0) await upload.#finish()
    return `${id}.${key}`
  }

  /** NOT_FOUND, here or at the first use, for any id that `begin` did not give to this person. */
  static of(uploader: Uploader, id: string): ResumableUpload {
    const [, inodeId, key, userId, bytes, overwrite, sha256, encoded = ''] = ID_PATTERN.exec(id) ?? []
    if (key === undefined || Number(userId) !== uploader.userId) throw noUpload()
    const path = Buffer.from(encoded, 'base64url').toString()
    const terms = { path, bytes: Number(bytes), overwrite: overwrite === '1', sha256 }
    return new ResumableUpload(uploader, terms, key, Number(inodeId))
  }

  /** Also ends an upload whose last request stored its bytes and got no further. */
  async progress(): Promise<Progress> {
    const data = await this.#folder.status()
    const file = data ?? (await find(this.#uploader.fs, this.#destination.location.absolute))
    if (file?.id !== this.#inodeId) throw noUpload()
    if (data?.size === this.terms.bytes) await this.#finish()
    return { offset: data?.size ?? this.terms.bytes, expiresMs: file.mtimeMs + KEEP_MS.staging }
  }

  /**
   * Adds `body` at `offset`, which must be where the upload stands (OFFSET_MISMATCH). Of a body that breaks
   * off, what came is kept, unless it has a checksum.
   */
  async append(offset: number, body: AsyncIterable<Uint8Array>, checksum?: Checksum): Promise<Progress> {
    const { fs } = this.#uploader
    const stands = (await this.progress()).offset
    if (stands === this.terms.bytes) throw new FsError('OFFSET_MISMATCH', 'the upload is complete already')
    if (offset !== stands) {
      throw new FsError('OFFSET_MISMATCH', `the upload stands at byte ${stands}; go on from there`)
    }
    await this.#folder.dropParts()
    const partBytes = checksum === undefined ? PART_BYTES : Number.POSITIVE_INFINITY
    let size = offset
    for await (const source of partsOf(body, partBytes, this.terms.bytes - offset)) {
      const part = await this.#folder.writePart(verified(source, checksum))
      size = await discardOnFailure(fs, part, () => this.#folder.takePart(part, size, false))
    }
    if (size === this.terms.bytes) await this.#finish()
    return { offset: size, expiresMs: Date.now() + KEEP_MS.staging }
  }

  /** Gives an unfinished upload up and frees its room. */
  async cancel(): Promise<void> {
    if ((await this.#folder.status()) === undefined) throw noUpload()
    await this.#folder.remove()
  }

  async #finish(): Promise<void> {
    const checksum = sha256Of(this.terms.sha256)
    try {
      if (checksum !== undefined) {
        const stored = sourceOfFile(await this.#uploader.fs.openFile(this.#folder.data))
        await verified(stored, checksum)(() => Promise.resolve())
      }
      await this.#folder.finish()
    } catch (error) {
      if (isFsError(error, 'CHECKSUM_MISMATCH')) await this.#folder.remove()
      throw error
    }
  }
}

/**
 * Cuts a body into parts of about `partBytes`, each to be used up before the next is asked for. If the body
 * breaks off, its last part ends there, and the failure follows it.
 */
async function* partsOf(body: AsyncIterable<Uint8Array>, partBytes: number, bytesMax: number) {
  let failure: unknown
  async function* untilBroken() {
    try {
      yield* body
    } catch (error) {
      failure = error
    }
  }
  const chunks = untilBroken()
  let next = await chunks.next()
  let taken = 0
  const part: Source = async sink => {
    for (const end = taken + partBytes; !next.done && taken < end; next = await chunks.next()) {
      taken += next.value.length
      if (taken > bytesMax) throw new FsError('FRAME_TOO_LARGE', 'the body goes beyond the Upload-Length')
      await sink(next.value)
    }
  }
  while (!next.done) yield part
  if (failure !== undefined) throw failure
}

function noUpload(): FsError {
  return new FsError('NOT_FOUND', 'there is no such upload, or it has expired; begin a new one')
}
