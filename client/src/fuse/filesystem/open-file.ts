/**
 * One inode that is open in this mount, shared by all its handles: one writer with the file's lease while
 * there is something to write, else one map for reading. All handles see each other's writes at once. Who
 * may open it was decided before; what happens here is done in the name of the mount.
 */
import { assert } from '@hopbine/common/base/assert.ts'
import { isFsError } from '@hopbine/common/base/errors.ts'
import { inodePath } from '@hopbine/common/protocol/inode-path.ts'
import { truncate } from '@hopbine/common/protocol/metadata.ts'
import type { FileStatus as WireStatus } from '@hopbine/common/protocol/types.ts'
import { FileMap } from '../../fs/file-map.ts'
import { LeasedFile } from '../../fs/leased-file.ts'
import { RandomWriter } from '../../fs/random-writer.ts'
import { readInto } from '../../fs/read-range.ts'
import { Serial } from '../../fs/serial.ts'
import type { Session } from '../../fs/session.ts'
import type { KernelTime } from '../protocol/request.ts'
import type { Overlay } from './attributes.ts'
import type { KernelCache, Stamp } from './kernel-cache.ts'
import type { Content, KernelPages } from './kernel-pages.ts'
import { versionOf } from './page-versions.ts'
import { whileLeased } from './while-leased.ts'

/** Codes of a file that was removed, so that there is nothing left to save into. */
const GONE_CODES = ['LEASE_LOST', 'STALE', 'NOT_FOUND'] as const

export class OpenFile {
  readonly inodeId: number
  readonly pages: KernelPages
  /** Permission bits and group as known last, for clearing set-uid bits at the first write. */
  mode: number
  group: string
  mayHaveCapabilities = false
  /** Whether the next read is to move the access time. */
  isAccessDue = false
  /** When it was opened or last written here, in milliseconds of the process clock. */
  writtenMs = performance.now()
  readonly #session: Session
  readonly #cache: KernelCache
  readonly #now: () => KernelTime
  /** Opens and closes of the writer, one after the other. */
  readonly #turns = new Serial()
  #handles = 0
  #writableHandles = 0
  #writer: RandomWriter | undefined
  /** While the writer is being closed: nothing may be written into it any more. */
  #closing: Promise<void> | undefined
  #map: FileMap | undefined
  /** From before the map was asked for. */
  #mapStamp: Stamp
  #changed: KernelTime | undefined
  /** When the content was last changed or saved here, in milliseconds of the process clock. */
  #changedMs = 0
  /** Ends what lets the namenode know that we live: inodes without a name are kept for those who do. */
  readonly #endOpen: () => void
  /** Its last name was taken here, or it never had one. */
  isOrphan = false

  constructor(
    session: Session,
    cache: KernelCache,
    status: WireStatus,
    pages: KernelPages,
    now: () => KernelTime,
  ) {
    this.#now = now
    this.pages = pages
    this.#session = session
    this.#cache = cache
    this.#mapStamp = cache.stamp()
    this.#endOpen = session.leases.hold()
    this.inodeId = status.id
    this.mode = status.mode
    this.group = status.group
  }

  get handles(): number {
    return this.#handles
  }

  get isOpenForWriting(): boolean {
    return this.#writableHandles > 0
  }

  get hasWriter(): boolean {
    return this.#activeWriter !== undefined
  }

  /** The writer while it knows the content better than the namenode. */
  get #activeWriter(): RandomWriter | undefined {
    return this.#writer?.isResting === false ? this.#writer : undefined
  }

  /**
   * The content, given the newest attributes. What is written here makes no new version: the kernel saw it.
   */
  contentOf(status: WireStatus): Content {
    const writer = this.#writer
    const version = versionOf(status)
    const isOwn = writer !== undefined && (!writer.isResting || versionOf(writer.status) === version)
    return isOwn ? { version: versionOf(writer.base), size: writer.size } : { version, size: status.size }
  }

  /** Whether a handle could read pages of other content than these attributes tell of. */
  hasOldPages(status: WireStatus): boolean {
    return this.pages.hasReaders && !this.pages.areOf(this.contentOf(status).version)
  }

  get heldBytes(): number {
    return this.#writer?.heldBytes ?? 0
  }

  /** Saves everything and gives the lease back; the next write takes it again. */
  async spill(): Promise<void> {
    await this.#closeWriter()
  }

  get overlay(): Overlay | undefined {
    const writer = this.#activeWriter
    return writer === undefined ? undefined : { size: writer.size, changed: this.#changed }
  }

  addHandle(isWritable: boolean): void {
    this.#handles += 1
    if (isWritable) this.#writableHandles += 1
  }

  /** Takes over a file that was just made and is leased. */
  async adopt(lease: LeasedFile): Promise<void> {
    await this.#turns.run(async () => {
      this.#writer = await RandomWriter.open(this.#session, lease, {})
    })
  }

  /** The same at once, for one that nobody has opened before. */
  adoptNew(lease: LeasedFile): void {
    assert(this.#writer === undefined && this.#turns.isIdle, 'a new file has no writer')
    this.#writer = RandomWriter.openEmpty(this.#session, lease)
  }

  /** Takes over where the content is, from an open that began at `stamp`, unless a write overtook it. */
  useMap(map: FileMap, stamp: Stamp): void {
    if (this.hasWriter || stamp.sentMs < this.#changedMs) return
    this.#map = map
    this.#mapStamp = stamp
  }

  #dropMap(): void {
    this.#map = undefined
    this.#changedMs = performance.now()
  }

  /** Fills `target`; returns how many bytes there were before the end. `fetch` reads what is saved. */
  async read(target: Buffer, position: number, fetch = readInto): Promise<number> {
    const writer = this.#activeWriter
    if (writer !== undefined) return writer.read(target, position, {})
    const source = { session: this.#session, map: await this.#currentMap(position) }
    return fetch(source, target, position, {})
  }

  /** Up to `length` bytes of a small file whose content is at hand; else undefined. */
  readNow(position: number, length: number): Buffer | undefined {
    if (this.hasWriter || !this.#cache.isFresh(this.#mapStamp, this.inodeId)) return undefined
    return this.#map?.whole?.subarray(position, position + length)
  }

  /** Where the content is, asked anew when others changed it or could have. */
  async #currentMap(position: number): Promise<FileMap> {
    if (this.#map !== undefined && this.#cache.isFresh(this.#mapStamp, this.inodeId)) return this.#map
    const stamp = this.#cache.stamp()
    const map = await FileMap.open(this.#session, inodePath(this.inodeId), position, {})
    if (this.#handles > 0) this.useMap(map, stamp)
    return map
  }

  /**
   * Writes at once if nothing has to be waited for; undefined is the end, wherever that is by now. False:
   * nothing has happened.
   */
  writeNow(bytes: Uint8Array, position: number | undefined): boolean {
    const writer = this.#writer
    if (writer === undefined || this.#closing !== undefined) return false
    if (!writer.writeNow(bytes, position)) return false
    this.#wrote(writer)
    return true
  }

  #wrote(writer: RandomWriter): void {
    this.#changed = this.#now()
    this.#dropMap()
    this.writtenMs = this.#changedMs
    this.pages.noteSize(writer.size, this.pages.areOf(versionOf(writer.base)))
  }

  async write(bytes: Uint8Array, position: number | undefined): Promise<void> {
    await this.#writing(writer => writer.write(bytes, position, {}))
  }

  async truncate(size: number, how: 'through-writer' | 'at-once' = 'at-once'): Promise<void> {
    if (this.#writer === undefined && how === 'at-once') {
      await whileLeased(() => this.#session.rpc.call(truncate, { path: inodePath(this.inodeId), size }))
      this.#dropMap()
      this.pages.noteSize(size, true)
      return
    }
    try {
      await this.#writing(writer => writer.truncate(size, {}))
    } finally {
      // truncate(2) comes without a descriptor, and the last one may have gone meanwhile.
      await this.#closeUnused()
    }
  }

  /** Makes a range a hole; with 'grow', also what lies behind the end. */
  async punch(offset: number, length: number, size: 'keep' | 'grow' = 'keep'): Promise<void> {
    await this.#writing(async writer => {
      await writer.punch(offset, length, {})
      if (size === 'grow' && writer.size < offset + length) await writer.truncate(offset + length, {})
    })
  }

  /** Where the bytes are, as of now: what was written is saved first. */
  async freshMap(offset: number): Promise<FileMap> {
    await this.sync()
    return FileMap.open(this.#session, inodePath(this.inodeId), offset, {})
  }

  /** Resolves when everything written is durable and visible to others. */
  async sync(): Promise<void> {
    await this.#closing
    const changed = this.#changed
    await whileLeased(async () => this.#writer?.sync())
    if (this.#writer !== undefined) this.#dropMap()
    if (this.#changed === changed) this.#changed = undefined
  }

  /** The same, at once where nobody has to be asked; false: nothing has happened. */
  syncNow(): boolean {
    if (this.#closing !== undefined || this.#writer?.syncNow() === false) return false
    if (this.#writer !== undefined) this.#dropMap()
    this.#changed = undefined
    return true
  }

  /** Others may have written until now, or may from now on: what was written is saved, the rest forgotten. */
  async settle(): Promise<void> {
    await this.#closeWriter()
    this.#dropMap()
  }

  /** A descriptor was closed: the same, and the lease goes back unless others may still write. */
  async flush(isWritable: boolean): Promise<void> {
    if (this.#writer === undefined) return
    if (isWritable && this.#writableHandles <= 1) await this.#closeWriter()
    else await this.sync()
  }

  /** The same, at once where nobody has to be asked; false: nothing has happened. */
  flushNow(isWritable: boolean): boolean {
    if (this.#writer === undefined) return true
    if (!isWritable || this.#writableHandles > 1) return this.syncNow()
    if (!this.#turns.isIdle || !this.#writer.closeNow()) return false
    this.#writer = undefined
    this.#dropMap()
    this.#changed = undefined
    return true
  }

  /** Like `release` of a file that has nothing to save; false: nothing has happened. */
  releaseNow(isWritable: boolean): boolean {
    if (this.#writer !== undefined || !this.#turns.isIdle) return false
    this.#dropHandle(isWritable)
    if (this.#handles === 0) this.#forget()
    return true
  }

  #dropHandle(isWritable: boolean): void {
    this.#handles -= 1
    if (isWritable) this.#writableHandles -= 1
    assert(this.#handles >= 0 && this.#writableHandles >= 0, 'more releases than opens')
  }

  #forget(): void {
    this.#dropMap()
    this.#endOpen()
  }

  /** A handle is gone. True when it was the last one. */
  async release(isWritable: boolean): Promise<boolean> {
    this.#dropHandle(isWritable)
    try {
      await this.#closeUnused()
    } finally {
      if (this.#handles === 0) this.#forget()
    }
    return this.#handles === 0
  }

  async #closeUnused(): Promise<void> {
    try {
      if (this.#writableHandles === 0) await this.#closeWriter()
    } catch (error) {
      // Nobody is left who could try again; a lease that is kept would keep others out.
      await this.#giveUpWriter()
      throw error
    }
  }

  /** What was not saved is lost, as whoever closed the file was told. */
  async #giveUpWriter(): Promise<void> {
    await this.#turns.run(async () => {
      const writer = this.#writer
      if (writer === undefined || this.#writableHandles > 0) return
      this.#writer = undefined
      this.#dropMap()
      this.#changed = undefined
      await writer.abort()
    })
  }

  /**
   * Works with the writer, which is opened if there is none. The work begins in the same turn in which the
   * writer was seen: it is not being closed then, and a close that comes later saves what it did.
   */
  async #writing(work: (writer: RandomWriter) => Promise<unknown>): Promise<void> {
    await whileLeased(async () => {
      while (this.#closing !== undefined || this.#writer === undefined) {
        if (this.#closing !== undefined) await this.#closing
        else await this.#turns.run(() => this.#openWriter())
      }
      const writer = this.#writer
      await work(writer)
      this.#wrote(writer)
    })
  }

  async #openWriter(): Promise<void> {
    if (this.#writer !== undefined) return
    const path = inodePath(this.inodeId)
    const lease = await whileLeased(() => LeasedFile.append(this.#session, path, {}))
    this.#writer = await RandomWriter.open(this.#session, lease, {})
  }

  /** Saves everything, and keeps writes waiting while `work` changes the content under a lease of its own. */
  withoutWriter<T>(work: () => Promise<T>): Promise<T> {
    return this.#turns.run(async () => {
      await this.#closeInTurn()
      return whileLeased(work).finally(() => this.#dropMap())
    })
  }

  #closeWriter(): Promise<void> {
    return this.#turns.run(() => this.#closeInTurn())
  }

  async #closeInTurn(): Promise<void> {
    if (this.#writer === undefined) return
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#closing = promise
    try {
      await this.#close(this.#writer)
    } finally {
      this.#closing = undefined
      resolve()
    }
  }

  /** After a failure the writer stays, so that a later sync or close may try again. */
  async #close(writer: RandomWriter): Promise<void> {
    try {
      await whileLeased(() => writer.close())
    } catch (error) {
      const isGone = this.#handles === 0 && GONE_CODES.some(code => isFsError(error, code))
      if (!isGone) throw error
      await writer.abort()
    }
    this.#writer = undefined
    this.#dropMap()
    this.#changed = undefined
  }
}
