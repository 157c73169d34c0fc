/**
 * Moves bytes between files and connections in flat memory. Node's pipes cannot say when a buffer is free
 * again, so each would be fresh and wait for the garbage collector; a `Sink` says it.
 */
import type { Writable } from 'node:stream'
import { finished } from 'node:stream/promises'
import { type CallOptions, type FileHandle, type FileSystem, FsError } from '@hopbine/client/index.ts'
import { INLINE_BYTES_MAX } from '@hopbine/common/base/limits.ts'
import { BufferPool } from '@hopbine/common/wire/buffer-pool.ts'

/** Read at a time; a transfer holds two of them. */
const PIECE_BYTES = 1024 * 1024
/** A transfer asks the namenode again after so many pieces, and so ends when its right does. */
const PIECES_PER_CHECK = 16

/** Written at a time. TLS gives 16 KiB at a time, and each write may become a packet to the datanode. */
const GATHERED_BYTES = 512 * 1024

const buffers = new BufferPool()

/** Takes bytes; resolves when their memory may be used again. */
export type Sink = (bytes: Uint8Array) => Promise<void>
/** Gives all its bytes to a sink. */
export type Source = (sink: Sink) => Promise<void>

/**
 * CANCELLED once `connection` has closed, of which a response that is pipelined behind another hears nothing.
 */
export function sinkOf(stream: Writable, connection = stream): Sink {
  return bytes =>
    new Promise((resolve, reject) => {
      const fail = (cause?: unknown) =>
        reject(cause instanceof FsError ? cause : new FsError('CANCELLED', undefined, {}, { cause }))
      if (connection.destroyed) return fail(connection.errored)
      connection.once('close', fail)
      stream.write(bytes, error => {
        connection.off('close', fail)
        if (error) fail(error)
        else resolve()
      })
    })
}

/** The bytes of a file from `start` up to `end`; STALE if it shrinks meanwhile. */
export function sourceOfFile(file: FileHandle, start = 0, end = file.size): Source {
  const readAt = async (position: number, memory: Buffer): Promise<Buffer> => {
    const piece = memory.subarray(0, Math.min(memory.length, end - position))
    if ((await file.read(piece, position)) === piece.length) return piece
    throw new FsError('STALE', 'the file was cut short while it was read; try again')
  }
  return async sink => {
    const bytes = Math.min(PIECE_BYTES, end - start)
    let [full, free] = [buffers.take(bytes), buffers.take(bytes)]
    let piece = await readAt(start, full)
    for (let position = start, count = 1; position < end; count++) {
      if (count % PIECES_PER_CHECK === 0) await file.refresh()
      position += piece.length
      ;[piece] = await Promise.all([readAt(position, free), sink(piece)])
      ;[full, free] = [free, full]
    }
    // Not after a failure: a socket may still be using them, and they would show another person's bytes.
    buffers.give(full)
    buffers.give(free)
  }
}

/** The bytes of a stream, such as a request's body. */
export function sourceOfChunks(chunks: AsyncIterable<Uint8Array>): Source {
  return async sink => {
    for await (const chunk of chunks) await sink(chunk)
  }
}

/** INVALID_ARGUMENT as soon as the source gives more than `bytes`, or ends with fewer. */
export function ofLength(source: Source, bytes: number, what: string): Source {
  const wrong = () => new FsError('INVALID_ARGUMENT', `${what} does not have the ${bytes} bytes it declares`)
  return async sink => {
    let seen = 0
    await source(async chunk => {
      seen += chunk.length
      if (seen > bytes) throw wrong()
      await sink(chunk)
    })
    if (seen < bytes) throw wrong()
  }
}

export interface StoreOptions extends CallOptions {
  /** Permission bits before the umask. */
  readonly mode?: number
  /** Even a small file goes into a block, as `splice` needs it. */
  readonly inBlocks?: boolean
}

/** Makes a new file in a directory that exists, and answers its size. A failure leaves nothing. */
export async function store(
  fs: FileSystem,
  path: string,
  source: Source,
  { inBlocks = false, ...options }: StoreOptions = {},
): Promise<number> {
  const file = await fs.create(path, { ...options, createParents: false })
  const fill = async () => {
    await gathered(source)(sinkOf(file))
    if (inBlocks && file.bytesWritten <= INLINE_BYTES_MAX) await file.sync()
    file.end()
  }
  await Promise.all([finished(file), fill().catch(error => file.destroy(error))])
  return file.bytesWritten
}

/** The same bytes in fewer, larger pieces. */
function gathered(source: Source): Source {
  return async sink => {
    const memory = buffers.take(GATHERED_BYTES)
    let used = 0
    await source(async bytes => {
      for (let at = 0; at < bytes.length; ) {
        const part = bytes.subarray(at, at + GATHERED_BYTES - used)
        memory.set(part, used)
        at += part.length
        used = (used + part.length) % GATHERED_BYTES
        if (used === 0) await sink(memory.subarray(0, GATHERED_BYTES))
      }
    })
    await sink(memory.subarray(0, used))
    buffers.give(memory)
  }
}
