/**
 * The pages that the kernel holds of one open file. The kernel drops them by itself when it hears of another
 * size or modification time, but too late: it takes the new attributes over first, so that a second program
 * finds them valid and reads old pages meanwhile. So attributes get no lifetime while the pages may be of
 * another version, and a program that asks for them in order to read waits until the pages are gone.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { CACHE_DRIFT_MS } from '@hopbine/common/protocol/cache-interest.ts'
import { Serial } from '../../fs/serial.ts'
import { encodeInvalidateInode, encodeStore } from '../protocol/encode.ts'
import { NO_VERSION } from './page-versions.ts'

/** Messages about pages on their way at a time, each in a thread of the pool; others wait for their turn. */
const LANES = 4

/** Tells the kernel about pages, which waits for reads and writes of them that are under way. */
export class PageNotifier {
  readonly #writeInPool: (message: Buffer) => Promise<unknown>
  readonly #lanes = Array.from({ length: LANES }, () => new Serial())

  constructor(writeInPool: (message: Buffer) => Promise<unknown>) {
    this.#writeInPool = writeInPool
  }

  /** Messages about one node keep their order, so a file that is stuck holds up one lane only. */
  async tell(nodeId: number, message: Buffer): Promise<void> {
    await (this.#lanes[nodeId % LANES] as Serial).run(() => this.#writeInPool(message))
  }
}

/** A file's content as it is now. */
export interface Content {
  readonly version: number
  readonly size: number
}

interface Readable {
  read(target: Buffer, position: number): Promise<number>
}

export class KernelPages {
  readonly #notifier: PageNotifier
  readonly #nodeId: number
  /** No page that a handle can read is older. */
  #version: number
  /** False while older ones may be left, which each open drops before it returns. */
  #isClean: boolean
  #hasReaders = false
  /** The size that the kernel was told last, and what it surely has at least, in bytes. */
  #size: number
  #sureSize: number
  /** The thread that was told that the file is shorter, and by when it has taken that over. */
  #shrinking: { readonly thread: number; readonly untilMs: number } | undefined

  /** `kept` is the version of the pages that are left of earlier opens. */
  constructor(notifier: PageNotifier, nodeId: number, content: Content, kept: number) {
    this.#notifier = notifier
    this.#nodeId = nodeId
    this.#version = content.version
    this.#size = content.size
    this.#sureSize = content.size
    this.#isClean = kept === content.version
  }

  /** The version of the pages that the next open may find. */
  get kept(): number {
    return this.#isClean ? this.#version : NO_VERSION
  }

  /** Whether any handle reads through pages, or did. */
  get hasReaders(): boolean {
    return this.#hasReaders
  }

  addReader(): void {
    this.#hasReaders = true
  }

  /** A read came, so an open has returned. */
  noteRead(): void {
    this.#isClean = true
  }

  /** The kernel is told this size, in bytes; `isSure`: it comes of the kernel's own write or truncation. */
  noteSize(size: number, isSure = false): void {
    this.#size = size
    if (isSure || size < this.#sureSize) this.#sureSize = size
  }

  /** The kernel's own copy has put bytes up to here. */
  noteEnd(end: number): void {
    this.#size = Math.max(this.#size, end)
    this.#sureSize = Math.max(this.#sureSize, end)
  }

  areOf(version: number): boolean {
    return this.#version === version
  }

  /** Others have changed the content. */
  drop(): Promise<void> {
    return this.#notifier.tell(this.#nodeId, encodeInvalidateInode(this.#nodeId, 0, 0))
  }

  /**
   * Resolves when a thread may be told the attributes of new content. The kernel ignores an answer whose
   * question was older than a drop, so a larger size is told beside it, by the file's last byte. A smaller
   * one cannot be: it is answered as it is, which makes that thread drop the pages by itself, and the next
   * question ends the doubt.
   */
  async renew({ version, size }: Content, thread: number, file: Readable): Promise<void> {
    if (size < this.#size) {
      this.noteSize(size)
      this.#shrinking = { thread, untilMs: performance.now() + CACHE_DRIFT_MS }
      return
    }
    if (this.#shrinking?.thread === thread) this.#shrinking = undefined
    const leftMs = (this.#shrinking?.untilMs ?? 0) - performance.now()
    if (leftMs > 0) await sleep(leftMs)
    await this.drop()
    if (size > this.#sureSize) await this.#grow(size, file)
    this.#version = version
    this.#isClean = true
  }

  async #grow(size: number, file: Readable): Promise<void> {
    const last = Buffer.alloc(1)
    if ((await file.read(last, size - 1)) === 0) return
    await this.#notifier.tell(this.#nodeId, encodeStore(this.#nodeId, size - 1, last))
    // A write may have overtaken the byte.
    await this.drop()
    this.#sureSize = size
  }
}
