/**
 * Short-circuit reads, as HDFS calls them: a datanode of this machine checks the capability and says where a
 * range lies and what its checksums are, and this process reads the file itself. The operating system lets
 * only root and the datanode's user do so. Whatever goes wrong is left to an ordinary read, which finds out
 * why, has a bad copy quarantined and asks other members.
 */
import { constants } from 'node:fs'
import { open } from 'node:fs/promises'
import { basename } from 'node:path'
import { FsError, isFsError } from '@hopbine/common/base/errors.ts'
import {
  BLOCK_FRAME,
  hasLocalSocket,
  isLocatable,
  located,
  PACKET_BYTES_MAX,
  readRequest,
} from '@hopbine/common/protocol/block.ts'
import type { DatanodeAddress, LocatedBlock } from '@hopbine/common/protocol/types.ts'
import { failureOf } from '@hopbine/common/rpc/block-channel.ts'
import { chunksTouched, firstBadChunk } from '@hopbine/common/wire/chunk-crc.ts'
import type { ValueOf } from '@hopbine/common/wire/codec.ts'
import type { BlockPool } from './block-pool.ts'

/** Shorter reads are cheaper through the socket than with a file to open, in bytes. */
const BYTES_MIN = 256 * 1024
/** Reads at a time, each in a thread of Node's pool; more go through the socket. */
const READS_MAX = 8
/** How long a datanode may take to answer, in milliseconds. */
const SILENCE_MS = 2_000
/** A datanode with which it did not work is not tried for so long, in milliseconds. */
const PAUSE_MS = 60_000
/** Refusals that concern one block, not its datanode. */
const BLOCK_CODES = ['BAD_CAPABILITY', 'BLOCK_NOT_FOUND', 'CORRUPT', 'UNSUPPORTED'] as const
/**
 * Past the page cache, which holds the same bytes as pages of the mount. The path is another process's word:
 * it must not lead elsewhere, nor to a FIFO that never opens.
 */
const OPEN_FLAGS = constants.O_DIRECT | constants.O_NOFOLLOW | constants.O_NONBLOCK

type Place = ValueOf<typeof located>

export class ShortCircuit {
  /** Bytes read so, and tries that were left to an ordinary read. */
  readonly figures = { bytes: 0, failures: 0 }
  readonly #pool: BlockPool
  /** By node id. */
  readonly #pausedUntilMs = new Map<string, number>()
  readonly #free = Array.from({ length: READS_MAX }, pageAligned)

  constructor(pool: BlockPool) {
    this.#pool = pool
  }

  /** Fills `target` with verified bytes from `offset` of the block on. False: nothing has happened. */
  async read(block: LocatedBlock, offset: number, target: Uint8Array): Promise<boolean> {
    const { length } = target
    if (length < BYTES_MIN || !isLocatable(offset, length)) return false
    const node = block.members.find(
      ({ host, nodeId }) =>
        hasLocalSocket(host) && performance.now() >= (this.#pausedUntilMs.get(nodeId) ?? 0),
    )
    const memory = node && this.#free.pop()
    if (node === undefined || memory === undefined) return false
    try {
      const bytes = memory.subarray(0, length)
      await readVerified(await locate(this.#pool, node, { ...block, offset, length }), offset, bytes)
      target.set(bytes)
      this.figures.bytes += length
      return true
    } catch (error) {
      if (!isFsError(error) && (error as NodeJS.ErrnoException).syscall === undefined) throw error
      this.figures.failures += 1
      const isOfNode = !BLOCK_CODES.some(code => isFsError(error, code))
      if (isOfNode) this.#pausedUntilMs.set(node.nodeId, performance.now() + PAUSE_MS)
      return false
    } finally {
      this.#free.push(memory)
    }
  }
}

/** O_DIRECT needs such memory, and V8 maps pages for a buffer that can be resized. */
function pageAligned(): Uint8Array {
  return new Uint8Array(new ArrayBuffer(PACKET_BYTES_MAX, { maxByteLength: PACKET_BYTES_MAX }))
}

async function locate(
  pool: BlockPool,
  node: DatanodeAddress,
  wanted: ValueOf<typeof readRequest>,
): Promise<Place> {
  const { promise: answered, resolve } = Promise.withResolvers<Place | FsError>()
  const lent = await pool.lend(node, 'read', {
    frame(kind, _request, head): undefined {
      if (kind === BLOCK_FRAME.located) resolve(located.decode(head))
      else if (kind === BLOCK_FRAME.failure) resolve(failureOf(head))
      else throw new FsError('BAD_FRAME', `frame kind ${kind} tells no place`)
    },
    landed: () => resolve(new FsError('BAD_FRAME', 'a place carries no data')),
    closed: resolve,
  })
  lent.channel.limitSilence(SILENCE_MS)
  lent.channel.send(BLOCK_FRAME.locate, lent.nextRequest(), readRequest, wanted)
  const answer = await answered
  lent.release(!isFsError(answer, 'BAD_FRAME'))
  if (isFsError(answer)) throw answer
  const isOfBlock = basename(answer.path) === `${wanted.blockId}.blk`
  if (isOfBlock && answer.crcs.length === chunksTouched(wanted.offset, wanted.length)) return answer
  throw new FsError('BAD_FRAME', 'the place is not that of the range asked for')
}

async function readVerified({ path, crcs }: Place, offset: number, target: Uint8Array): Promise<void> {
  await using file = await open(path, OPEN_FLAGS)
  const { bytesRead } = await file.read(target, 0, target.length, offset)
  if (bytesRead < target.length || firstBadChunk(target, offset, 0, crcs) !== -1) {
    throw new FsError('CORRUPT', `${path} fails a checksum at or behind ${offset}`)
  }
}
