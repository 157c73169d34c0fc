/** What the operations of one mount share. It wires and counts; the operations decide. */

import type { Logger } from '@hopbine/common/base/log.ts'
import { childPath, inodePath } from '@hopbine/common/protocol/inode-path.ts'
import type { FileStatus as WireStatus } from '@hopbine/common/protocol/types.ts'
import type { RpcCaller } from '@hopbine/common/rpc/client.ts'
import { inParallel } from '../../fs/parallel.ts'
import type { Session } from '../../fs/session.ts'
import type { LeasedNamespace, MountClient } from '../../leases/leased-namespace.ts'
import { ROOT_NODE } from '../protocol/constants.ts'
import { type Attributes, type Entry, encodeInvalidateInode } from '../protocol/encode.ts'
import type { KernelTime, RequestHeader } from '../protocol/request.ts'
import type { Counters } from '../session/counters.ts'
import type { Device } from '../session/device.ts'
import type { AccessTimes } from './access-times.ts'
import { attributesOf, now } from './attributes.ts'
import type { HandleTable } from './handle-table.ts'
import { hashOfPlace } from './hashes.ts'
import type { Identity } from './identity.ts'
import type { KernelCache, Stamp } from './kernel-cache.ts'
import { PageNotifier } from './kernel-pages.ts'
import type { MountLocks } from './mount-locks.ts'
import type { NodeTable } from './node-table.ts'
import type { OpenFile } from './open-file.ts'
import type { OpenInodes } from './open-inodes.ts'
import { NO_VERSION, versionOf } from './page-versions.ts'
import { Removals } from './removals.ts'
import { SecondTries } from './second-tries.ts'
import { StridedReads } from './strided-reads.ts'
import { WriteMemory } from './write-memory.ts'

/** Files that are saved at a time where all are: each may need a connection to a datanode. */
const SAVES_MAX = 64

export interface MountParts {
  /** The mount's own session: reads and writes of what was opened with right. */
  readonly session: Session
  readonly rpc: MountClient
  /** Undefined: every call goes to the namenode. */
  readonly leases: LeasedNamespace | undefined
  readonly logger: Logger
  readonly nodes: NodeTable
  readonly openInodes: OpenInodes
  readonly handles: HandleTable
  readonly locks: MountLocks
  readonly identity: Identity
  readonly cache: KernelCache
  readonly accessTimes: AccessTimes
  readonly rootInode: number
  /** The connection may speak for everybody; otherwise all act as its own principal. */
  readonly isOperator: boolean
}

export class MountContext {
  readonly parts: MountParts
  readonly writeMemory = new WriteMemory()
  readonly secondTries = new SecondTries(this)
  readonly removals = new Removals(this)
  readonly stridedReads = new StridedReads()
  /** Requests to copy that are to go on after their present step, and what datanodes have copied. */
  readonly copies = { running: new Set<number>(), serverBytes: 0 }
  /** Set once the session with the kernel stands. */
  counters: Counters | undefined
  protocolMinor = 0
  /** The same: for telling the kernel what it did not ask. */
  device: Pick<Device, 'write' | 'writeInPool'> | undefined
  readonly pageNotifier = new PageNotifier(async message => this.device?.writeInPool(message))
  /** By the namenode's clock, where the heartbeats of leases tell it. */
  readonly now = (): KernelTime => now(this.parts.leases?.wall.nowMs)

  constructor(parts: MountParts) {
    this.parts = parts
  }

  /** The caller's own voice at the namenode. Root is the operator, as on a local disk. */
  as(header: RequestHeader): RpcCaller {
    const { rpc, isOperator, identity } = this.parts
    return !isOperator || header.uid === 0 ? rpc : rpc.as(identity.speakerOf(header))
  }

  /** A session whose first call proves the caller's right; what follows belongs to the open file. */
  provenBy(header: RequestHeader): Session {
    const { session } = this.parts
    const caller = this.as(header)
    let isProven = false
    const rpc: RpcCaller = {
      call: (method, request, options) => {
        const who = isProven ? session.rpc : caller
        isProven = true
        return who.call(method, request, options)
      },
    }
    return { ...session, rpc }
  }

  path(nodeId: number): string {
    return inodePath(this.parts.nodes.inodeOf(nodeId))
  }

  child(nodeId: number, name: string): string {
    return childPath(this.parts.nodes.inodeOf(nodeId), name)
  }

  attributes(status: WireStatus): Attributes {
    const { nodes, identity, accessTimes } = this.parts
    const node = nodes.find(status.id)
    if (node !== undefined) node.told = versionOf(status)
    const file = nodes.openFile(status.id)
    const attributes = attributesOf(status, status.id, identity, file?.overlay, accessTimes.shown(status))
    file?.pages.noteSize(attributes.size)
    return attributes
  }

  /** How long the kernel may use attributes, in milliseconds: not at all beside pages of other content. */
  attributesMs(status: WireStatus, stamp: Stamp): number {
    const { nodes, cache } = this.parts
    return nodes.openFile(status.id)?.hasOldPages(status) ? 0 : cache.attributesMs(stamp, status.id)
  }

  /** Remembers FLAG bits that were asked for at `stamp`, unless a change has overtaken them. */
  learnFlags(status: WireStatus, stamp: Stamp): void {
    const { nodes, cache, rootInode } = this.parts
    // The kernel never looks the top of the mount up.
    const node = status.id === rootInode ? nodes.node(rootInode) : nodes.find(status.id)
    const atMs = cache.isFresh(stamp, status.id) ? stamp.sentMs : Number.NEGATIVE_INFINITY
    node?.setFlags(status.flags, atMs)
  }

  /** This mount changed something that FLAG bits tell of. */
  forgetFlags(nodeId: number): void {
    this.parts.nodes.find(this.parts.nodes.inodeOf(nodeId))?.forgetFlags()
  }

  /** FLAG bits of a node, while they are as fresh as attributes that the kernel may use without asking. */
  knownFlags(nodeId: number): number | undefined {
    const node = this.parts.nodes.find(this.parts.nodes.inodeOf(nodeId))
    const { cacheMs } = this.parts.cache
    return node !== undefined && performance.now() - node.flagsAtMs < cacheMs ? node.flags : undefined
  }

  /**
   * The kernel forgets attributes that are no longer true. It takes no lock for that, so it may be told at
   * any time.
   */
  refresh(status: WireStatus): void {
    const { nodes } = this.parts
    const node = nodes.find(status.id)
    if (node === undefined || node.told === NO_VERSION || node.told === versionOf(status)) return
    node.told = NO_VERSION
    this.device?.write([encodeInvalidateInode(nodes.nodeIdOf(status.id), -1, 0)])
  }

  /**
   * The kernel forgets attributes whose time is over. It counts that time from when the program that asked
   * got to run again, which on a busy machine may be later than the namenode allows for.
   */
  expire(nodeId: number): void {
    const node = this.parts.nodes.find(this.parts.nodes.inodeOf(nodeId))
    if (node === undefined || node.told === NO_VERSION || this.knownFlags(nodeId) !== undefined) return
    node.told = NO_VERSION
    this.device?.write([encodeInvalidateInode(nodeId, -1, 0)])
  }

  /** Saves what every open file has written. Throws the first failure after all were tried. */
  async syncAll(): Promise<void> {
    await this.parts.accessTimes.tell()
    const failures: unknown[] = []
    await this.withEachWritten(file => file.sync().catch(error => void failures.push(error)))
    await this.parts.leases?.sync()
    await this.removals.released()
    if (failures.length > 0) throw failures[0]
  }

  withEachWritten(save: (file: OpenFile) => Promise<void>): Promise<void> {
    return inParallel(
      [...this.parts.nodes.openFiles()].filter(file => file.hasWriter),
      SAVES_MAX,
      save,
    )
  }

  /** A name moved: open files behind it are known by the new one. */
  moved(parent: number, name: string, newParent: number, newName: string): void {
    const { nodes } = this.parts
    const [from, to] = [this.#place(parent, name), this.#place(newParent, newName)]
    // The kernel moves what it knows of a name along with it.
    const { cache } = this.parts
    cache.tell(nodes.inodeOf(parent), name)
    cache.tell(nodes.inodeOf(newParent), newName)
    const [there, here] = [nodes.openAt(from), nodes.openAt(to)]
    for (const { inodeId } of there) nodes.setPlace(inodeId, to)
    for (const { inodeId } of here) nodes.setPlace(inodeId, from)
  }

  #place(parent: number, name: string): number {
    return hashOfPlace(this.parts.nodes.inodeOf(parent), name)
  }

  /** Nobody waits for this answer any more. */
  tellLateFailure(inodeId: number, error: unknown): void {
    if (this.counters !== undefined) this.counters.lateFailures += 1
    const { message } = error as Error
    this.parts.logger.error({ inodeId, message }, 'a file could not be saved after its close')
  }

  /**
   * An entry for the kernel, which from now on remembers the node; `parent` is the node of its directory,
   * `stamp` from before it was asked for.
   */
  entry(status: WireStatus, parent: number, stamp: Stamp): Entry {
    const { nodes, cache } = this.parts
    nodes.remember(status.id, this.#place(parent, status.name))
    this.learnFlags(status, stamp)
    const lifetimes = {
      entryMs: cache.entryMs(stamp, nodes.inodeOf(parent), status.name),
      attributesMs: this.attributesMs(status, stamp),
    }
    return { nodeId: nodes.nodeIdOf(status.id), attributes: this.attributes(status), lifetimes }
  }

  /** The kernel did not take an entry. */
  forgetEntry(entry: Entry): void {
    const { nodes } = this.parts
    if (entry.nodeId !== ROOT_NODE) nodes.forget(entry.nodeId, 1)
  }
}
