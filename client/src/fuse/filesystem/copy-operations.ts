/**
 * copy_file_range(2). Small files are copied in memory and long extents by datanodes; long holes stay holes;
 * the rest is read and written here. The kernel has checked both descriptors, written their pages back, and
 * keeps other writers of the target waiting.
 */
import { isFsError } from '@hopbine/common/base/errors.ts'
import { FILE_BYTES_MAX } from '@hopbine/common/base/limits.ts'
import { SET_GID, SET_UID } from '@hopbine/common/rules/permission.ts'
import type { BlockRange } from '../../blocks/block-copy.ts'
import type { FileMap } from '../../fs/file-map.ts'
import { COPY_PIECE_BYTES, copyIntoFile, nextCopyStep, SERVER_COPY_BYTES_MIN } from '../../fs/server-copy.ts'
import { encodeSize } from '../protocol/encode.ts'
import type { RequestOf } from '../protocol/request.ts'
import { PosixError } from '../session/errno.ts'
import type { Reply } from '../session/session.ts'
import { noteRead } from './content-operations.ts'
import type { MountContext } from './mount-context.ts'
import type { OpenFile } from './open-file.ts'
import { after, reply } from './reply.ts'

/** Bytes of one call: the answer has 32 bits. */
const COPY_BYTES_MAX = 2 ** 31

export function copyRange(
  context: MountContext,
  request: RequestOf<'copyFileRange'>,
): Reply | Promise<Reply> {
  const { header, body } = request
  const { handles, locks } = context.parts
  const source = handles.file(body.handle).file
  const { file: target, isSynchronous } = handles.file(body.toHandle)
  locks.requireKept(body.toHandle)
  // The kernel then reads and writes by itself, and writes know what these cases need.
  if (isSynchronous || target.mode & (SET_UID | SET_GID) || locks.session.isDoubtful(body.toHandle)) {
    throw new PosixError('EOPNOTSUPP')
  }
  if (body.toOffset + body.length > FILE_BYTES_MAX) throw new PosixError('EFBIG')
  const bytes = context.writeMemory.hasRoom ? source.readNow(body.offset, body.length) : undefined
  const isDone = bytes !== undefined && target.writeNow(bytes, body.toOffset)
  return after(isDone ? bytes.length : new Copy(context, request, source, target).run(), length => {
    if (source.isAccessDue) noteRead(context, source)
    if (length > 0) target.pages.noteEnd(body.toOffset + length)
    target.isAccessDue = true
    context.writeMemory.note(target)
    return reply(encodeSize(header.unique, length))
  })
}

class Copy {
  readonly #context: MountContext
  readonly #unique: number
  readonly #source: OpenFile
  readonly #target: OpenFile
  /** The next byte of the source, where it goes, and the end in the source. */
  #from: number
  #to: number
  readonly #end: number
  #haveDatanodesFailed = false

  constructor(
    context: MountContext,
    { header, body }: RequestOf<'copyFileRange'>,
    source: OpenFile,
    target: OpenFile,
  ) {
    this.#context = context
    this.#unique = header.unique
    this.#source = source
    this.#target = target
    this.#from = body.offset
    this.#to = body.toOffset
    this.#end = body.offset + Math.min(body.length, COPY_BYTES_MAX)
  }

  /**
   * Answers the bytes copied: fewer than asked for at the source's end, after a signal and before a failure.
   */
  async run(): Promise<number> {
    const { running } = this.#context.copies
    const start = this.#from
    running.add(this.#unique)
    try {
      const map = this.#end - start < SERVER_COPY_BYTES_MIN ? undefined : await this.#source.freshMap(start)
      do {
        const length = await (map === undefined ? this.#here() : this.#step(map))
        if (length === 0) break
        this.#from += length
        this.#to += length
      } while (this.#from < this.#end && running.has(this.#unique))
    } catch (error) {
      // As with write(2): what was done is told, and the next call meets the failure.
      if (this.#from === start || !isFsError(error)) throw error
    } finally {
      running.delete(this.#unique)
    }
    return this.#from - start
  }

  async #step(map: FileMap): Promise<number> {
    const window = await map.window(this.#from, {})
    if (this.#from >= map.status.size) return 0
    const step = nextCopyStep(window, this.#from, Math.min(this.#end, map.status.size))
    if (step.kind === 'hole') {
      await this.#target.punch(this.#to, step.length, 'grow')
      return step.length
    }
    const copied = step.kind === 'block' && !this.#haveDatanodesFailed ? await this.#byDatanodes(step) : 0
    return copied > 0 ? copied : this.#here()
  }

  async #byDatanodes(range: BlockRange): Promise<number> {
    const { session, logger } = this.#context.parts
    const { inodeId } = this.#target
    const outcome = await this.#target.withoutWriter(() => copyIntoFile(session, range, inodeId, this.#to))
    if (typeof outcome === 'number') {
      this.#context.copies.serverBytes += outcome
      return outcome
    }
    this.#haveDatanodesFailed = true
    logger.warn({ inodeId, message: outcome.message }, 'datanodes could not copy, so the mount does')
    return 0
  }

  async #here(): Promise<number> {
    const { writeMemory, parts } = this.#context
    const wanted = Math.min(this.#end - this.#from, COPY_PIECE_BYTES)
    await writeMemory.room()
    const memory = parts.session.blocks.buffers.take(wanted)
    // After a failure bytes may still be landing in the memory: it is left to the garbage collector then.
    const length = await this.#source.read(memory.subarray(0, wanted), this.#from)
    if (length > 0) await this.#target.write(memory.subarray(0, length), this.#to)
    parts.session.blocks.buffers.give(memory)
    writeMemory.note(this.#target)
    return length
  }
}
