/**
 * Keeps the kernel's caches true: takes what the namenode says that others changed, tells the kernel, and
 * acknowledges when the kernel does not use it any more. Forgetting a name takes a lock in the kernel that a
 * request of ours may hold while it waits at the namenode, so that is told from a thread of the pool and
 * never waited for longer than a moment: then all names of the mount are outdated at once, which takes no
 * lock.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { isFsError } from '@hopbine/common/base/errors.ts'
import { within } from '@hopbine/common/base/within.ts'
import {
  acknowledgeInvalidations,
  declareCaching,
  INVALID,
  type Invalidation,
  invalidations,
} from '@hopbine/common/protocol/cache-interest.ts'
import { PUSH } from '@hopbine/common/protocol/session.ts'
import type { Reader } from '@hopbine/common/wire/reader.ts'
import type { MountClient } from '../../leases/leased-namespace.ts'
import { ROOT_NODE } from '../protocol/constants.ts'
import { encodeIncrementEpoch, encodeInvalidateEntry, encodeInvalidateInode } from '../protocol/encode.ts'
import type { Device } from '../session/device.ts'
import type { KernelCache } from './kernel-cache.ts'
import type { NodeTable } from './node-table.ts'
import { NO_VERSION } from './page-versions.ts'

export interface InvalidationParts {
  readonly rpc: MountClient
  readonly nodes: NodeTable
  readonly cache: KernelCache
  readonly device: Pick<Device, 'write' | 'writeInPool'>
  /** How long the kernel may take to forget one name, in milliseconds. Default 20. */
  readonly forgetMs?: number
}

const FORGET_MS = 20
/** The kernel counts lifetimes in ticks, rounded up; in milliseconds. */
const TICK_MS = 10
/** Names being forgotten at a time, each in a thread of the pool. */
const FORGETTING_MAX = 8

export class Invalidator {
  readonly #parts: InvalidationParts
  #forgetting = 0
  /** Changes of names that the kernel may not heed yet. */
  readonly #unheeded = new Set<{ readonly parentId: number }>()
  /** Pushes to be acknowledged at the end of the turn. */
  #numbers: number[] = []
  /**
   * Inodes and names that the kernel was told to forget, and how often it was too busy and forgot all names.
   */
  inodes = 0
  names = 0
  epochs = 0

  constructor(parts: InvalidationParts) {
    this.#parts = parts
  }

  /** From now on the namenode waits for our acknowledgements. */
  async start(): Promise<void> {
    const { rpc, cache } = this.#parts
    rpc.listen(PUSH.invalidate, payload => this.#pushed(payload))
    await rpc.prepareEach(async connection => {
      await connection.call(declareCaching, { caching: true })
      cache.connected()
    })
  }

  /**
   * The kernel has nothing cached any more. A namenode that does not hear it waits for our time to be over.
   */
  async end(): Promise<void> {
    try {
      await this.#parts.rpc.call(declareCaching, { caching: false }, { retryMs: 0 })
    } catch (error) {
      if (!isFsError(error)) throw error
    }
  }

  /**
   * The kernel is about to be answered about a directory. That may show one half of a rename, so its cache
   * must not deny the other half afterwards.
   */
  catchUp(directoryId: number): void {
    if (this.#unheeded.size === 0) return
    if (this.#unheeded.values().some(({ parentId }) => parentId === directoryId)) this.#raiseEpoch()
  }

  figures(): Record<string, number> {
    const { inodes, names, epochs } = this
    return { inodes, names, epochs }
  }

  #pushed(payload: Reader): void {
    const { number, items } = invalidations.decode(payload)
    const waits: Promise<void>[] = []
    const named = new Set<number>()
    for (const item of items) {
      if (item.what & INVALID.entry) {
        // A move concerns two names.
        if (named.has(item.inodeId)) this.#parts.cache.moved(item.inodeId)
        named.add(item.inodeId)
      }
      this.#parts.cache.changed(item)
      for (const wait of this.#apply(item)) if (wait !== undefined) waits.push(wait)
    }
    if (waits.length === 0) this.#acknowledge(number)
    else void Promise.all(waits).then(() => this.#acknowledge(number))
  }

  /** At once, or later where the kernel must be waited for. */
  #apply({ inodeId, parentId, name, what }: Invalidation): (Promise<void> | undefined)[] {
    const waits = [this.#forgetAttributes(inodeId)]
    if (what & INVALID.entry) waits.push(this.#forgetAttributes(parentId), this.#forgetName(parentId, name))
    else if (what & INVALID.content) waits.push(this.#dropPages(inodeId))
    return waits
  }

  /** Pages of a file that is not open are looked at by its next open. */
  #dropPages(inodeId: number): Promise<void> | undefined {
    const pages = this.#parts.nodes.openFile(inodeId)?.pages
    return pages?.hasReaders ? pages.drop() : undefined
  }

  #forgetAttributes(inodeId: number): Promise<void> | undefined {
    const { nodes } = this.#parts
    const nodeId = nodes.nodeIdOf(inodeId)
    const node = nodes.find(inodeId)
    if (node === undefined && nodeId !== ROOT_NODE) return undefined
    if (node !== undefined) {
      node.told = NO_VERSION
      node.forgetFlags()
    }
    this.inodes += 1
    return this.#endAttributes(inodeId) ? undefined : this.#endOnArrival(inodeId)
  }

  /**
   * False if the kernel lacks an inode that it was answered with. Either its word that it forgot the inode is
   * on the way, or the thread that asked has not run yet, and is going to take the old attributes over.
   */
  #endAttributes(inodeId: number): boolean {
    const { nodes, device } = this.#parts
    const written = device.write([encodeInvalidateInode(nodes.nodeIdOf(inodeId), -1, 0)])
    return written !== 'unwanted' || !nodes.find(inodeId)?.isLookedUp
  }

  async #endOnArrival(inodeId: number): Promise<void> {
    const untilMs = performance.now() + this.#parts.cache.cacheMs
    do await sleep(1)
    while (!this.#endAttributes(inodeId) && performance.now() < untilMs)
  }

  #forgetName(parentId: number, name: string): Promise<void> | undefined {
    const { cache, nodes } = this.#parts
    const untilMs = cache.toldUntilMs(parentId, name)
    if (untilMs === 0) return undefined
    this.names += 1
    const isFree = this.#forgetting < FORGETTING_MAX
    const message = encodeInvalidateEntry(nodes.nodeIdOf(parentId), name)
    const forgotten = isFree ? this.#inPool(message) : undefined
    const change = { parentId }
    this.#unheeded.add(change)
    return this.#untilUnused(parentId, forgotten, untilMs).finally(() => this.#unheeded.delete(change))
  }

  async #inPool(message: Buffer): Promise<void> {
    this.#forgetting += 1
    try {
      await this.#parts.device.writeInPool(message)
    } finally {
      this.#forgetting -= 1
    }
  }

  /**
   * Names of a listing get the epoch of the moment at which the kernel takes them over, so a new epoch does
   * not end those that are still on their way. None is while a request of ours holds the directory's lock.
   */
  async #untilUnused(parentId: number, forgotten: Promise<void> | undefined, untilMs: number): Promise<void> {
    const { cache, forgetMs = FORGET_MS } = this.#parts
    const listedUntilMs = cache.listedUntilMs(parentId)
    while (!cache.isNaming(parentId)) {
      if (forgotten !== undefined && (await within(forgotten, forgetMs))) return
      if (performance.now() >= listedUntilMs) break
      if (forgotten === undefined) await sleep(forgetMs)
    }
    await this.#outdate(untilMs)
  }

  /** The kernel looks every name up anew; one that cannot be told so stops using the name by itself. */
  async #outdate(untilMs: number): Promise<void> {
    if (!this.#raiseEpoch()) await sleep(Math.max(0, untilMs + TICK_MS - performance.now()))
  }

  #raiseEpoch(): boolean {
    this.epochs += 1
    this.#unheeded.clear()
    return this.#parts.device.write([encodeIncrementEpoch()]) !== 'refused'
  }

  #acknowledge(number: number): void {
    this.#numbers.push(number)
    if (this.#numbers.length > 1) return
    queueMicrotask(() => {
      const numbers = this.#numbers
      this.#numbers = []
      const told = this.#parts.rpc.call(acknowledgeInvalidations, { numbers }, { retryMs: 0 })
      told.catch((error: unknown) => {
        // Lost with its connection, it is wanted again on the next one.
        if (!isFsError(error)) throw error
      })
    })
  }
}
