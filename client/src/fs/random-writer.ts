/**
 * Writes a file anywhere, as one holder of its lease. Small files stay in memory and go to the namenode
 * whole. Of larger ones, written bytes gather in memory up to a bound and go, sorted by their place in the
 * file, to the end of one open block; so scattered writes become long stretches that read well. It reads
 * its own writes. Calls may overlap.
 */
import { assert } from '@hopbine/common/base/assert.ts'
import { FsError } from '@hopbine/common/base/errors.ts'
import { INLINE_BYTES_MAX } from '@hopbine/common/base/limits.ts'
import { inodePath } from '@hopbine/common/protocol/inode-path.ts'
import { FLAG, type FileStatus as WireStatus } from '@hopbine/common/protocol/types.ts'
import { BackgroundFlush } from './background-flush.ts'
import { BlockAppender } from './block-appender.ts'
import { checkRange } from './check-range.ts'
import { ExtentList } from './extents.ts'
import { FileMap } from './file-map.ts'
import { GatheredWrites } from './gathered-writes.ts'
import { isSameContent, LeasedFile } from './leased-file.ts'
import type { CallOptions } from './options.ts'
import { readInto } from './read-range.ts'
import { readInline } from './sequential-writer.ts'
import { Serial } from './serial.ts'
import type { Session } from './session.ts'
import { SmallContent } from './small-content.ts'

/** Ranges that wait for a commit before one is made without being asked for. */
const UNCOMMITTED_MAX = 1024
const NO_BYTES = new Uint8Array(0)

export class RandomWriter {
  readonly inodeId: number
  /** Attributes of the content that it went on from: all that changed since was written here. */
  base: WireStatus
  readonly #session: Session
  readonly #stop = new AbortController()
  /** Everything that changes blocks, extents or the lease. */
  readonly #serial = new Serial()
  /** Undefined after a small file was synced, until it is written again. */
  #lease: LeasedFile | undefined
  /** Attributes as of the newest answer. */
  #status: WireStatus
  /** The whole content while the file is small. */
  #small: SmallContent | undefined
  #size: number
  readonly #gathered: GatheredWrites
  readonly #background: BackgroundFlush
  #blocks: BlockAppender | undefined
  #isCommitting = false
  /** Pieces of work in `#serial` that no write may come into: writes queue behind them. */
  #barriers = 0
  readonly #map: FileMap
  #isOver = false
  #wasSynced = false

  private constructor(session: Session, lease: LeasedFile) {
    this.#session = session
    this.#lease = lease
    this.#status = lease.status
    this.base = lease.status
    this.#size = lease.status.size
    this.inodeId = lease.inodeId
    this.#gathered = new GatheredWrites(session.blocks.buffers)
    this.#background = new BackgroundFlush(this.#gathered, () => this.#serial.run(() => this.#flush()))
    this.#map = FileMap.of(session, lease.status)
  }

  /** Goes on from the content that the leased file has. */
  static async open(session: Session, lease: LeasedFile, call: CallOptions): Promise<RandomWriter> {
    const writer = new RandomWriter(session, lease)
    await writer.#load(lease, call)
    return writer
  }

  /** The same for a file that has no content yet. */
  static openEmpty(session: Session, lease: LeasedFile): RandomWriter {
    const writer = new RandomWriter(session, lease)
    writer.#small = new SmallContent(NO_BYTES)
    return writer
  }

  /** Bytes of the file with everything written. */
  get size(): number {
    return this.#size
  }

  /** It has saved everything and holds no lease: others may have written since. */
  get isResting(): boolean {
    return this.#lease === undefined && this.#small?.isDirty === false
  }

  /** Memory that its content takes, in bytes, without what is on its way in streams. */
  get heldBytes(): number {
    return (this.#small?.length ?? 0) + this.#gathered.memoryBytes
  }

  /** Attributes as of the newest answer; what is not committed does not show. */
  get status(): WireStatus {
    return this.#lease?.status ?? this.#status
  }

  /**
   * Resolves when the bytes are taken over; the caller may then reuse its memory. Without a position they go
   * to the end as it is under the lease, whatever the caller last knew.
   */
  async write(bytes: Uint8Array, position: number | undefined, call: CallOptions): Promise<void> {
    this.#check()
    if (this.#lease !== undefined && this.#barriers === 0) this.#put(bytes, position)
    else await this.#change(call, () => this.#put(bytes, position))
    await this.#background.afterWrite()
  }

  /** Like `write`, at once where nothing has to be waited for; false: nothing has happened. */
  writeNow(bytes: Uint8Array, position: number | undefined): boolean {
    this.#check()
    if (bytes.length === 0 || this.#barriers > 0 || !this.#background.hasRoom) return false
    if (this.#lease === undefined && !this.#leaseAgainNow()) return false
    this.#put(bytes, position)
    if (this.#small === undefined) this.#background.start()
    return true
  }

  #put(bytes: Uint8Array, position = this.#size): void {
    checkRange(position, bytes.length)
    if (bytes.length === 0) return
    const end = position + bytes.length
    if (this.#small?.fits(end)) {
      this.#small.write(position, bytes)
    } else {
      this.#leaveSmall(this.status.size)
      this.#gathered.write(position, bytes)
    }
    this.#size = Math.max(this.#size, end)
  }

  /** Works under the lease, in one turn: neither a write nor a close comes in between. */
  #change(call: CallOptions, work: () => void | Promise<void>): Promise<void> {
    return this.#withoutWrites(
      this.#serial.run(async () => {
        this.#check()
        await this.#leaseAgain(call)
        await work()
      }),
    )
  }

  #withoutWrites(work: Promise<void>): Promise<void> {
    this.#barriers += 1
    return work.finally(() => {
      this.#barriers -= 1
    })
  }

  /** Like `sync`, at once where nobody has to be asked; false: nothing has happened. */
  syncNow(): boolean {
    this.#check()
    const small = this.#small
    if (small === undefined || !this.#serial.isIdle) return false
    return !small.isDirty || this.#completeNow(small)
  }

  /** Like `close`, at once where nobody has to be asked; false: nothing has happened. */
  closeNow(): boolean {
    if (this.#isOver) return true
    const small = this.#small
    if (small === undefined || !this.#serial.isIdle) return false
    if ((small.isDirty || this.#lease !== undefined) && !this.#completeNow(small)) return false
    this.#isOver = true
    return true
  }

  #completeNow(small: SmallContent): boolean {
    const status = this.#lease?.completeNow(small.isDirty ? small.snapshot() : undefined)
    if (status === undefined) return false
    small.isDirty = false
    this.#status = status
    this.#lease = undefined
    return true
  }

  /** Fills `target` from `position` on, also with what was just written; returns how many bytes. */
  async read(target: Buffer, position: number, call: CallOptions): Promise<number> {
    this.#check()
    checkRange(position, target.length)
    const length = Math.max(Math.min(target.length, this.#size - position), 0)
    const wanted = target.subarray(0, length)
    if (length === 0) return 0
    if (this.#small !== undefined) return this.#small.bytes.copy(wanted, 0, position)
    if (this.#gathered.readNow(wanted, position)) return length
    await this.#gathered.readOver(wanted, position, async () => {
      const isUnmapped = this.#isCommitting || this.#blocks?.extents.touches(position, length) === true
      if (isUnmapped) await this.#serial.run(() => this.#commit())
      const found = await readInto({ session: this.#session, map: this.#map }, wanted, position, call)
      wanted.fill(0, found)
    })
    return length
  }

  /** Cuts the file or grows it by a hole. After a refusal everything is as before. */
  async truncate(size: number, call: CallOptions): Promise<void> {
    checkRange(size, 0)
    await this.#change(call, async () => {
      if (this.#small?.fits(size)) this.#small.resize(size)
      else await this.#cut(size)
      this.#size = size
    })
  }

  /** Makes a range a hole: it reads as zeros. What lies behind the end stays nothing. */
  async punch(offset: number, length: number, call: CallOptions): Promise<void> {
    checkRange(offset, length)
    await this.#change(call, async () => {
      const end = Math.min(offset + length, this.#size)
      if (end <= offset) return
      if (this.#small !== undefined) return this.#small.write(offset, Buffer.alloc(end - offset))
      await this.#flushAll()
      await this.#commit()
      this.#gathered.forgetLast()
      await this.#leased().punch(offset, end - offset, {})
      this.#changed()
    })
  }

  /** Resolves when everything written is on disk at every member and visible to others. */
  async sync(): Promise<void> {
    this.#check()
    await this.#serial.run(() => this.#sync())
    this.#wasSynced = true
  }

  /** Like `sync`, and gives the lease back. */
  async close(): Promise<void> {
    if (this.#isOver) return
    await this.#withoutWrites(
      this.#serial.run(async () => {
        await this.#complete()
        this.#isOver = true
      }),
    )
  }

  /** Gives up what is not synced; a new file that was never synced vanishes. */
  async abort(): Promise<void> {
    if (this.#isOver) return
    this.#isOver = true
    this.#background.stop()
    this.#stop.abort()
    await this.#serial.run(async () => {
      await this.#blocks?.close()
      await this.#lease?.abandon({ keepsFile: this.#wasSynced })
    })
  }

  /** Goes on under a lease from the content that the file has. Nothing changes before that is here. */
  async #load(lease: LeasedFile, call: CallOptions): Promise<void> {
    const { status } = lease
    const isInline = (status.flags & FLAG.inline) !== 0
    let content: Uint8Array = NO_BYTES
    try {
      if (isInline) content = await readInline(this.#session, status.id, call)
    } catch (error) {
      await lease.abandon()
      throw error
    }
    const isSmall = status.size <= (isInline ? INLINE_BYTES_MAX : 0)
    this.#small = isSmall ? new SmallContent(content, status.size) : undefined
    if (!isSmall) this.#gathered.write(0, content)
    this.#lease = lease
    this.base = status
    this.#size = status.size
    this.#changed()
  }

  /** A small file that was synced takes its lease again, and with it what others wrote meanwhile. */
  async #leaseAgain(call: CallOptions): Promise<void> {
    if (this.#lease !== undefined) return
    const lease = await LeasedFile.append(this.#session, inodePath(this.inodeId), { signal: call.signal })
    if (isSameContent(lease.status, this.#status)) this.#lease = lease
    else await this.#load(lease, call)
  }

  /** The same where nobody has to be asked and nobody has written meanwhile; false: nothing has happened. */
  #leaseAgainNow(): boolean {
    if (!this.#serial.isIdle) return false
    const lease = LeasedFile.appendNow(this.#session, inodePath(this.inodeId))
    if (lease === undefined) return false
    if (isSameContent(lease.status, this.#status)) this.#lease = lease
    else assert(lease.completeNow(undefined) !== undefined, 'a lease that was taken here is given back here')
    return this.#lease !== undefined
  }

  /** From here on the content goes into blocks; zeros go over what was cut off the `savedBytes`. */
  #leaveSmall(savedBytes: number): void {
    const small = this.#small
    if (small === undefined) return
    this.#small = undefined
    if (small.length < savedBytes) small.resize(savedBytes)
    this.#gathered.write(0, small.bytes)
  }

  /** Puts one gathering into the block, `durably` on the members' disks; after a failure, the same again. */
  async #flush(durably = false): Promise<void> {
    if (this.#gathered.isEmpty) return
    const blocks = this.#appender(this.#leased())
    await this.#gathered.flush(async pieces => {
      for (const piece of pieces) await blocks.append({ ...piece, isFollowed: true })
      // One question for both: what is synced has arrived.
      await (durably ? blocks.sync() : blocks.flush())
    })
    this.#background.forgetFailure()
    if (blocks.extents.length >= UNCOMMITTED_MAX) await this.#commit()
  }

  async #flushAll(): Promise<void> {
    while (!this.#gathered.isEmpty) await this.#flush()
  }

  /** Bytes behind `size` may be in blocks, on their way, or gathered. */
  async #cut(size: number): Promise<void> {
    if (this.#gathered.isFlushing) await this.#flush()
    await this.#commit()
    const savedBytes = this.status.size
    await this.#leased()
      .truncate(size, {})
      .finally(() => this.#changed())
    this.#leaveSmall(savedBytes)
    this.#gathered.cut(size)
  }

  async #commit(): Promise<void> {
    const extents = this.#blocks?.extents
    if (extents === undefined || extents.length === 0) return
    // They may take the place of bytes that were synced.
    await this.#blocks?.sync()
    await this.#taking(() => this.#leased().commit(extents, {}))
  }

  /** A commit takes ranges off the list that are in no map before it has ended. */
  async #taking<T>(commit: () => Promise<T>): Promise<T> {
    this.#isCommitting = true
    try {
      return await commit()
    } finally {
      this.#isCommitting = false
      this.#changed()
    }
  }

  /** What is known about the place of bytes is out of date. */
  #changed(): void {
    this.#status = this.status
    this.#map.invalidate()
    this.#map.status = this.status
  }

  async #sync(): Promise<void> {
    if (this.#small !== undefined) {
      if (this.#small.isDirty) await this.#withoutWrites(this.#completeSmall(this.#small))
      return
    }
    if (this.#gathered.isEmpty) await this.#blocks?.sync()
    // Not until nothing is left: those who write on meanwhile would keep it here for ever.
    if (this.#gathered.isFlushing) await this.#flush(true)
    await this.#flush(true)
    await this.#commit()
  }

  async #complete(): Promise<void> {
    if (this.#small?.isDirty) return this.#completeSmall(this.#small)
    await this.#flushAll()
    await this.#blocks?.finish()
    const lease = this.#lease
    if (lease === undefined) return
    const extents = this.#blocks?.extents ?? new ExtentList()
    this.#status = await this.#taking(() => lease.complete(extents, {}))
    this.#lease = undefined
  }

  /** A small file goes to the namenode whole, which ends the lease. */
  async #completeSmall(small: SmallContent): Promise<void> {
    this.#status = await this.#leased().completeInline(small.snapshot(), {})
    small.isDirty = false
    this.#lease = undefined
  }

  #appender(lease: LeasedFile): BlockAppender {
    this.#blocks ??= new BlockAppender(this.#session.blocks, lease, this.#stop.signal)
    return this.#blocks
  }

  #leased(): LeasedFile {
    if (this.#lease !== undefined) return this.#lease
    throw new FsError('LEASE_LOST', `inode ${this.inodeId} is no longer leased`)
  }

  #check(): void {
    if (this.#isOver) throw new FsError('INVALID_ARGUMENT', 'the file is closed')
  }
}
