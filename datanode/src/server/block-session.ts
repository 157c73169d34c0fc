/**
 * One connection of the block port: takes one request at a time and hands it to its server. A peer that sends
 * what is no request is told so and cut off; the others never notice.
 */
import { FsError } from '@hopbine/common/base/errors.ts'
import {
  BLOCK_FRAME,
  BLOCK_LIST_MAX,
  copyRequest,
  heldBlocks,
  listAnswer,
  listRequest,
  located,
  PACKET_BYTES_MAX,
  readRequest,
  statAnswer,
  statRequest,
  writeRequest,
} from '@hopbine/common/protocol/block.ts'
import { CAPABILITY_MODE } from '@hopbine/common/protocol/capability.ts'
import type { BlockChannel, ChannelHandler } from '@hopbine/common/rpc/block-channel.ts'
import type { ValueOf } from '@hopbine/common/wire/codec.ts'
import type { Reader } from '@hopbine/common/wire/reader.ts'
import { Writer } from '@hopbine/common/wire/writer.ts'
import { WriteRequest } from '../pipeline/write-request.ts'
import type { BlockListing } from './block-listing.ts'
import { serveCopy } from './copy-request.ts'
import { locateRange, ReadRequest } from './read-request.ts'
import type { BlockRequest, BlockService } from './service.ts'

export interface SessionEvents {
  /** A request came with a valid capability. */
  authorized(): void
  closed(): void
}

export class BlockSession implements ChannelHandler {
  readonly #service: BlockService
  readonly #listing: BlockListing
  readonly #events: SessionEvents
  #channel: BlockChannel | undefined
  #write: WriteRequest | undefined
  #request = 0
  #isBusy = false

  constructor(service: BlockService, listing: BlockListing, events: SessionEvents) {
    this.#service = service
    this.#listing = listing
    this.#events = events
  }

  /** The channel that this session handles; frames come only after. */
  attach(channel: BlockChannel): void {
    this.#channel = channel
  }

  get isIdle(): boolean {
    return !this.#isBusy && this.#write === undefined
  }

  frame(kind: number, request: number, head: Reader, dataBytes: number): Uint8Array | undefined {
    if (this.#write !== undefined && request === this.#request) {
      return this.#write.frame(kind, head, dataBytes)
    }
    if (!this.isIdle) throw new FsError('BAD_FRAME', 'a connection serves one request at a time')
    if (dataBytes > 0) throw new FsError('BAD_FRAME', 'this request carries no data')
    this.#request = request
    this.#begin(kind, request, head)
    return undefined
  }

  landed(): void {
    this.#write?.landed()
  }

  closed(): void {
    this.#write?.closed()
    this.#write = undefined
    this.#events.closed()
  }

  #begin(kind: number, request: number, head: Reader): void {
    const channel = this.#channel as BlockChannel
    if (kind === BLOCK_FRAME.read) {
      this.#run(request, this.#read(channel, request, copied(readRequest.decode(head))))
    } else if (kind === BLOCK_FRAME.locate) {
      this.#run(request, this.#locate(channel, request, copied(readRequest.decode(head))))
    } else if (kind === BLOCK_FRAME.write) {
      this.#run(request, this.#openWrite(channel, request, copied(writeRequest.decode(head))))
    } else if (kind === BLOCK_FRAME.copy) {
      this.#run(request, this.#copy(channel, request, copyRequest.decode(head)))
    } else if (kind === BLOCK_FRAME.stat) {
      this.#run(request, this.#stat(channel, request, copied(statRequest.decode(head))))
    } else if (kind === BLOCK_FRAME.list) {
      this.#run(request, this.#list(channel, request, copied(listRequest.decode(head))))
    } else {
      throw new FsError('BAD_FRAME', `frame kind ${kind} is no request`)
    }
  }

  #authorize(wanted: BlockRequest, mode: number): void {
    this.#service.authorize(wanted, mode)
    this.#events.authorized()
  }

  async #read(channel: BlockChannel, request: number, wanted: ValueOf<typeof readRequest>): Promise<void> {
    this.#authorize(wanted, CAPABILITY_MODE.read)
    await new ReadRequest(this.#service, channel, request).serve(wanted)
  }

  async #locate(channel: BlockChannel, request: number, wanted: ValueOf<typeof readRequest>): Promise<void> {
    this.#authorize(wanted, CAPABILITY_MODE.read)
    channel.send(BLOCK_FRAME.located, request, located, await locateRange(this.#service, wanted))
  }

  async #copy(
    channel: BlockChannel,
    request: number,
    { source, target }: ValueOf<typeof copyRequest>,
  ): Promise<void> {
    this.#authorize(source, CAPABILITY_MODE.read)
    this.#authorize({ ...target, chain: target.members }, CAPABILITY_MODE.write)
    await serveCopy(this.#service, channel, request, { source, target: copied(target) })
  }

  async #openWrite(
    channel: BlockChannel,
    request: number,
    wanted: ValueOf<typeof writeRequest>,
  ): Promise<void> {
    this.#authorize(wanted, CAPABILITY_MODE.write)
    if (wanted.chain.some(({ nodeId }) => nodeId === this.#service.nodeId)) {
      throw new FsError('BAD_CAPABILITY', 'the block capability is refused: the chain leads back here')
    }
    const write = new WriteRequest(this.#service, channel, request, error => {
      this.#write = undefined
      if (error !== undefined) channel.failAndEnd(request, error)
    })
    await write.open(wanted)
    if (channel.isOpen) this.#write = write
    else write.closed()
  }

  /** Answers a failure, or frees the connection for the next request. */
  #run(request: number, work: Promise<void>): void {
    this.#isBusy = true
    work
      .catch(error => this.#channel?.fail(request, this.#service.answerFor(error)))
      .finally(() => {
        this.#isBusy = false
      })
  }

  async #stat(channel: BlockChannel, request: number, wanted: ValueOf<typeof statRequest>): Promise<void> {
    this.#authorize(wanted, 0)
    const { file, release } = await this.#service.store.use(wanted)
    const { length, syncedLength, generation, isSealed } = file
    release()
    channel.send(BLOCK_FRAME.statAnswer, request, statAnswer, {
      length,
      syncedLength,
      generation,
      sealed: isSealed,
    })
  }

  async #list(channel: BlockChannel, request: number, wanted: ValueOf<typeof listRequest>): Promise<void> {
    this.#service.authorizeAdmin(wanted.capability)
    this.#events.authorized()
    if (wanted.max < 1) throw new FsError('INVALID_ARGUMENT', 'a listing needs room for a block')
    const page = await this.#listing.page(wanted.after, Math.min(wanted.max, BLOCK_LIST_MAX))
    const writer = new Writer()
    heldBlocks.encode(writer, page.blocks)
    if (writer.position > PACKET_BYTES_MAX) throw new FsError('INTERNAL', 'a page of blocks is too long')
    channel.send(BLOCK_FRAME.listAnswer, request, listAnswer, { more: page.more }, writer.copy())
  }
}

/** A head is a view of memory that is used again, so what outlives the call is copied. */
function copied<T extends { capability: Uint8Array }>(request: T): T {
  return { ...request, capability: Buffer.from(request.capability) }
}
