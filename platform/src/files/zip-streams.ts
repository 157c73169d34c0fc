/** Joins zip.js to files and sinks. The library is large, so this module is imported when it is needed. */
import { type FileHandle, FsError } from '@hopbine/client/index.ts'
import { Reader, TextReader, ZipReader, ZipWriter } from '@zip.js/zip.js'
import type { Sink } from './transfer.ts'

/** The largest single read, which is that of an archive's directory; larger: INVALID_ARGUMENT. */
const DIRECTORY_BYTES_MAX = 8 * 1024 * 1024

export class FileReader extends Reader<FileHandle> {
  readonly #file: FileHandle

  constructor(file: FileHandle) {
    super(file)
    this.#file = file
    this.size = file.size
  }

  override async readUint8Array(position: number, length: number): Promise<Uint8Array> {
    const bytes = Math.max(Math.min(length, this.size - position), 0)
    if (bytes > DIRECTORY_BYTES_MAX) {
      throw new FsError('INVALID_ARGUMENT', 'the directory of the archive is too large; unpack it in a mount')
    }
    const memory = new Uint8Array(bytes)
    return memory.subarray(0, await this.#file.read(Buffer.from(memory.buffer), position))
  }
}

export function textReader(text: string): TextReader {
  return new TextReader(text)
}

export function zipWriter(sink: Sink): ZipWriter<unknown> {
  return new ZipWriter(new WritableStream({ write: sink }), { useWebWorkers: false })
}

/** Entries are checked against their CRC-32 as they are read. */
export function zipReader(file: FileHandle): ZipReader<unknown> {
  return new ZipReader(new FileReader(file), { useWebWorkers: false, checkCrc32: true })
}
