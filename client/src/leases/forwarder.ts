/**
 * Calls that the namenode answers. What is queued about their subjects is committed before, what they change
 * in leased directories is known here after, and where local calls could come in between, those wait.
 */

import { isFsError } from '@hopbine/common/base/errors.ts'
import { inodePath } from '@hopbine/common/protocol/inode-path.ts'
import {
  abandon,
  access,
  addBlock,
  append,
  commitExtents,
  complete,
  list_,
  noteAccess,
  open,
  punch,
  releaseOrphans,
  stat,
  statfs,
  summary,
  truncate,
} from '@hopbine/common/protocol/metadata.ts'
import type { Method, RequestOf } from '@hopbine/common/protocol/method.ts'
import type { FileStatus } from '@hopbine/common/protocol/types.ts'
import type { RequestOptions, RpcCaller } from '@hopbine/common/rpc/client.ts'
import type { Speaker } from '@hopbine/common/rpc/principal-handles.ts'
import { movesAccessTime } from '@hopbine/common/rules/access-time.ts'
import { ownCopy } from '@hopbine/common/wire/buffer-pool.ts'
import { type Footprint, footprintOf } from './footprint.ts'
import { ForwardedChanges, statusOf } from './forwarded-changes.ts'
import type { LeaseKeeper } from './lease-keeper.ts'
import { named } from './local-state.ts'
import type { LocalInode } from './overlay.ts'
import type { Tenure } from './tenure.ts'

/** About the content of one file: their answers tell all that they change. */
const CONTENT_METHODS: ReadonlySet<number> = new Set(
  [append, truncate, addBlock, commitExtents, complete, abandon, punch].map(({ id }) => id),
)
/** Callers remembered at one directory. */
const REACH_MAX = 256
/** They change who has the file open: local calls about it wait. */
const OPENING_METHODS: ReadonlySet<number> = new Set([append, truncate, abandon].map(({ id }) => id))

export class Forwarder {
  readonly #tenure: Tenure
  readonly #keeper: LeaseKeeper
  readonly #rpc: RpcCaller
  readonly #changes: ForwardedChanges

  constructor(tenure: Tenure, keeper: LeaseKeeper, rpc: RpcCaller) {
    this.#tenure = tenure
    this.#keeper = keeper
    this.#rpc = rpc
    this.#changes = new ForwardedChanges(tenure, keeper, rpc)
  }

  async call<Req, Res>(method: Method<Req, Res>, request: Req, options: RequestOptions): Promise<Res> {
    const footprint = footprintOf(request)
    if (method.id === noteAccess.id) return this.#noteAccess(method, request, options)
    if (method.id === releaseOrphans.id) return this.#releaseOrphans(method, request, footprint, options)
    if (options.speaker !== undefined) await this.#tenure.syncRights()
    if (method.kind !== 'write') return this.#look(method, request, footprint, options)
    if (CONTENT_METHODS.has(method.id)) return this.#changeContent(method, request, footprint, options)
    return this.#changes.call(method, request, footprint, options)
  }

  /**
   * Asks whether a caller may search every directory above one, which is remembered there. False: not now.
   */
  async proveReach(inodeId: number, speaker: Speaker, key: string): Promise<boolean> {
    const { overlay } = this.#tenure
    await this.#tenure.syncRights()
    if (this.#changes.isReachChanging) return false
    const epoch = overlay.reachEpoch
    let isReachable = true
    try {
      await this.#rpc.call(stat, { path: inodePath(inodeId), followLast: false }, { speaker })
    } catch (error) {
      if (!isFsError(error, 'ACCESS_DENIED')) throw error
      isReachable = false
    }
    const directory = overlay.directories.get(inodeId)
    if (directory === undefined || overlay.reachEpoch !== epoch) return true
    directory.reachEpoch = epoch
    if (directory.reach.size >= REACH_MAX) directory.reach.clear()
    directory.reach.set(key, isReachable)
    return true
  }

  async #look<Req, Res>(
    method: Method<Req, Res>,
    request: Req,
    footprint: Footprint,
    options: RequestOptions,
  ): Promise<Res> {
    await this.#commitAbout(footprint, method.id === statfs.id || method.id === summary.id)
    const answer = await this.#rpc.call(method, request, options)
    if (method.id === stat.id || method.id === access.id) {
      const { status } = answer as { status: FileStatus }
      return { ...answer, status: this.#localised(status) }
    }
    if (method.id === list_.id) {
      const { entries } = answer as { entries: FileStatus[] }
      return { ...answer, entries: entries.map(status => this.#localised(status)) }
    }
    if (method.id === open.id) this.#keepContent(answer as { status: FileStatus; inline?: Uint8Array })
    return answer
  }

  /** What is queued about the subjects of a call is committed. */
  async #commitAbout(footprint: Footprint, isAboutAll = false): Promise<void> {
    const { queue, overlay } = this.#tenure
    if (isAboutAll) {
      return queue.sync().catch((error: unknown) => {
        // How full it is must be seen also when it is full.
        if (!isFsError(error, 'NO_SPACE')) throw error
      })
    }
    let ticket = 0
    const note = (inode: LocalInode | undefined): void => {
      if (inode !== undefined && inode.pending > ticket) ticket = inode.pending
    }
    const noteId = (id: number): void => {
      note(overlay.inodes.get(id))
      ticket = Math.max(ticket, overlay.removed.get(id) ?? 0)
    }
    for (const id of footprint.inodeIds) noteId(id)
    for (const { id, name } of footprint.names) {
      noteId(id)
      const inode = overlay.inodes.get(id)
      note(inode?.directory?.entries.get(name))
    }
    if (!queue.isSettled(ticket)) await queue.sync(ticket)
  }

  /** What is known here is newer than what the namenode answered. */
  #localised(status: FileStatus): FileStatus {
    const inode = this.#tenure.overlay.inodes.get(status.id)
    if (inode === undefined) return status
    if (inode.isCovered) return named(inode.status, status.name)
    inode.status = status
    inode.isStale = false
    return named(status, status.name)
  }

  /** A small file that was read once is read again here. */
  #keepContent({ status, inline }: { status: FileStatus; inline?: Uint8Array }): void {
    const inode = this.#tenure.overlay.inodes.get(status.id)
    if (inode === undefined || !inode.isCovered || inode.content !== undefined || inline === undefined) return
    if (!this.#tenure.queue.isSettled(inode.pending) || inline.length !== inode.status.size) return
    if (inode.isOpenAtServer) return
    this.#tenure.kept.keep(inode, ownCopy(inline))
  }

  async #changeContent<Req, Res>(
    method: Method<Req, Res>,
    request: Req,
    footprint: Footprint,
    options: RequestOptions,
  ): Promise<Res> {
    const inode = this.#tenure.overlay.inodes.get(footprint.inodeIds[0] ?? 0)
    if (inode !== undefined && OPENING_METHODS.has(method.id)) {
      while (inode.busy !== undefined) await inode.busy
      return this.#whileBusy(inode, () => this.#askAndTake(method, request, footprint, options))
    }
    return this.#askAndTake(method, request, footprint, options)
  }

  async #whileBusy<T>(inode: LocalInode, work: () => Promise<T>): Promise<T> {
    const { promise: busy, resolve: done } = Promise.withResolvers<void>()
    inode.busy = busy
    try {
      return await work()
    } finally {
      if (inode.busy === busy) inode.busy = undefined
      done()
    }
  }

  async #askAndTake<Req, Res>(
    method: Method<Req, Res>,
    request: Req,
    footprint: Footprint,
    options: RequestOptions,
  ): Promise<Res> {
    await this.#commitAbout(footprint)
    // Its directory may be leased only while this is under way, with the attributes of before.
    const known = (): LocalInode | undefined => this.#tenure.overlay.inodes.get(footprint.inodeIds[0] ?? 0)
    const answer = await this.#rpc.call(method, request, options).catch((error: unknown) => {
      this.#keeper.noteFailure(known(), error)
      throw error
    })
    const inode = known()
    if (inode === undefined) return answer
    const { status } = answer as { status?: FileStatus }
    if (method.id !== addBlock.id) {
      inode.content = undefined
      inode.draft = undefined
    }
    if (status !== undefined) this.#take(inode, status)
    else if (method.id === abandon.id) await this.#askAgain(inode)
    return answer
  }

  /** New attributes of an inode; names that are queued here count, and times never go back. */
  #take(inode: LocalInode, status: FileStatus): void {
    if (this.#tenure.queue.isSettled(inode.pending)) {
      inode.status = { ...status }
      return
    }
    const { nlink, ctime, ctimeNs } = inode.status
    const isOlder = status.ctime < ctime || (status.ctime === ctime && status.ctimeNs < ctimeNs)
    inode.status = { ...status, nlink, ...(isOlder ? { ctime, ctimeNs } : {}) }
  }

  async #askAgain(inode: LocalInode): Promise<void> {
    const status = await statusOf(this.#rpc, inodePath(inode.id))
    if (status !== undefined) this.#take(inode, status)
  }

  /** Times of reads are hints: they are told when the files are known, and seen here. */
  async #noteAccess<Req, Res>(method: Method<Req, Res>, request: Req, options: RequestOptions): Promise<Res> {
    const { queue, overlay } = this.#tenure
    const { accesses } = request as RequestOf<typeof noteAccess>
    await queue.settled(
      Math.max(0, ...accesses.map(({ inodeId }) => overlay.inodes.get(inodeId)?.pending ?? 0)),
    )
    const answer = await this.#rpc.call(method, request, options)
    for (const { inodeId, seconds, nanos } of accesses) {
      const status = overlay.inodes.get(inodeId)?.status
      if (status === undefined || !movesAccessTime(status, seconds, nanos)) continue
      status.atime = seconds
      status.atimeNs = nanos
    }
    return answer
  }

  /** An orphan goes when everything about it is committed, which nobody need hurry for. */
  async #releaseOrphans<Req, Res>(
    method: Method<Req, Res>,
    request: Req,
    { inodeIds }: Footprint,
    options: RequestOptions,
  ): Promise<Res> {
    const { queue, overlay } = this.#tenure
    const pending = inodeIds.map(id => overlay.inodes.get(id)?.pending ?? 0)
    await queue.settled(Math.max(0, ...pending))
    for (const id of inodeIds) overlay.forgetOrphan(id)
    return this.#rpc.call(method, request, options)
  }
}
