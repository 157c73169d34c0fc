/**
 * Uploads in numbered chunks that come in any order and side by side, as flow.js sends them. A chunk that
 * comes early waits under the name of its offset; whichever request closes the last gap publishes the file.
 */
import { FsError } from '@hopbine/common/base/errors.ts'
import type { DatasetLocation } from './location.ts'
import { discard, find, unless } from './lookup.ts'
import { prepare, putFile, requireRight, requireRoom } from './staging.ts'
import { ofLength, type Source } from './transfer.ts'
import { type Uploader, UploadFolder } from './upload-folder.ts'

export interface Chunk {
  /** Where the file is to be; the name must be free. */
  readonly location: DatasetLocation
  /** The client's own name for the upload. */
  readonly identifier: string
  readonly totalBytes: number
  /** Of each chunk but the last, which has the rest. */
  readonly chunkBytes: number
  readonly count: number
  /** 1 … `count`. */
  readonly number: number
}

/** A chunk that is sent again replaces the earlier one. INVALID_ARGUMENT if the numbers do not add up. */
export async function putChunk(uploader: Uploader, chunk: Chunk, body: Source): Promise<void> {
  const { fs } = uploader
  const { offset, bytes, folder, destination } = placeOf(uploader, chunk)
  const content = ofLength(body, bytes, `chunk ${chunk.number}`)
  if (chunk.count === 1) return void (await putFile(fs, destination, content, bytes))
  await prepare(fs, destination)
  if ((await folder.status()) === undefined) {
    await requireRoom(fs, chunk.location.dataset, chunk.totalBytes).catch(async error => {
      // The room may have gone to a chunk of this very upload since.
      if ((await folder.status()) === undefined) throw error
    })
    await folder.make()
  }
  const part = await folder.writePart(content)
  await discard(fs, waitingPath(folder, offset))
  if ((await unless(folder.takePart(part, offset, true), 'OFFSET_MISMATCH')) === undefined) {
    await fs.rename(part, waitingPath(folder, offset), { existing: 'replace' })
  }
  await advance(folder, chunk.totalBytes)
}

/** Whether the client may leave this chunk out. Never the last one, so that some request ends the upload. */
export async function hasChunk(uploader: Uploader, chunk: Chunk): Promise<boolean> {
  const { offset, folder } = placeOf(uploader, chunk)
  await requireRight(uploader.fs, chunk.location.dataset, 'write')
  const data = await folder.status()
  if (data === undefined || chunk.number === chunk.count) return false
  return data.size > offset || (await find(uploader.fs, waitingPath(folder, offset))) !== undefined
}

/** Takes in the chunks that wait. Where one is missing or another request was faster, that one goes on. */
async function advance(folder: UploadFolder, totalBytes: number): Promise<void> {
  let size = (await folder.status())?.size
  while (size !== undefined && size < totalBytes) {
    size = await unless(folder.takePart(waitingPath(folder, size), size, true), 'NOT_FOUND')
  }
  if (size !== undefined) await unless(folder.finish(), 'NOT_FOUND')
}

function waitingPath(folder: UploadFolder, offset: number): string {
  return `${folder.path}/at-${offset}`
}

function placeOf(uploader: Uploader, chunk: Chunk) {
  const { location, identifier, totalBytes, chunkBytes, count, number } = chunk
  // flow.js adds the rest to the last chunk; other clients make a chunk of it.
  const counts = [Math.floor, Math.ceil].map(round => Math.max(round(totalBytes / chunkBytes), 1))
  if (!counts.includes(count) || number > count) {
    throw new FsError(
      'INVALID_ARGUMENT',
      `${totalBytes} bytes in chunks of ${chunkBytes} have no chunk ${number} of ${count}`,
    )
  }
  const offset = (number - 1) * chunkBytes
  const destination = { location, overwrite: false }
  const terms = [location.inside, identifier, totalBytes, chunkBytes, count]
  const folder = new UploadFolder(uploader, destination, terms)
  return { offset, bytes: number === count ? totalBytes - offset : chunkBytes, folder, destination }
}
