/**
 * Changes of names and attributes that the namenode decides. Leased directories that one concerns are blocked
 * meanwhile, and looked at again afterwards.
 */

import { isFsError } from '@hopbine/common/base/errors.ts'
import { setAcl } from '@hopbine/common/protocol/acl.ts'
import { childPath, inodePath } from '@hopbine/common/protocol/inode-path.ts'
import { chmod, chown, REMOVE, remove, rename, stat } from '@hopbine/common/protocol/metadata.ts'
import type { Method, RequestOf } from '@hopbine/common/protocol/method.ts'
import type { FileStatus } from '@hopbine/common/protocol/types.ts'
import { KIND } from '@hopbine/common/protocol/types.ts'
import type { RequestOptions, RpcCaller } from '@hopbine/common/rpc/client.ts'
import type { Footprint } from './footprint.ts'
import type { LeaseKeeper } from './lease-keeper.ts'
import type { LocalDirectory, LocalInode } from './overlay.ts'
import type { Tenure } from './tenure.ts'

/** Tries to commit what stands before a removal while the disk is full. */
const FREE_TRIES = 3
/** They may change who can come to a leased directory further down. */
const REACH_METHODS: ReadonlySet<number> = new Set([chmod, chown, setAcl, rename].map(({ id }) => id))

export class ForwardedChanges {
  readonly #tenure: Tenure
  readonly #keeper: LeaseKeeper
  readonly #rpc: RpcCaller
  #reachChanges = 0

  constructor(tenure: Tenure, keeper: LeaseKeeper, rpc: RpcCaller) {
    this.#tenure = tenure
    this.#keeper = keeper
    this.#rpc = rpc
  }

  /** While it is, what the namenode says of the way to a directory may not hold for what is queued next. */
  get isReachChanging(): boolean {
    return this.#reachChanges > 0
  }

  /** Local calls in the directories concerned wait until what has changed there is known. */
  async call<Req, Res>(
    method: Method<Req, Res>,
    request: Req,
    named: Footprint,
    options: RequestOptions,
  ): Promise<Res> {
    const footprint = await this.#withVictim(method.id, request, named)
    const { directories, release } = await this.#block(footprint)
    const reach = REACH_METHODS.has(method.id) && this.#mayConcernDirectory(footprint) ? 1 : 0
    this.#reachChanges += reach
    this.#tenure.overlay.reachEpoch += reach
    try {
      this.#markStale(footprint)
      await this.#openWritten(footprint)
      await (method.id === remove.id ? this.#freed() : this.#tenure.queue.sync())
      try {
        return await this.#rpc.call(method, request, options)
      } finally {
        this.#markStale(footprint)
        await this.#seeChange(footprint, directories)
      }
    } finally {
      this.#reachChanges -= reach
      release()
    }
  }

  #mayConcernDirectory({ names, inodeIds }: Footprint): boolean {
    const { inodes, directories } = this.#tenure.overlay
    return (
      inodeIds.some(id => inodes.get(id)?.isDirectory !== false) ||
      names.some(
        ({ id, name }) => !directories.has(id) || directories.get(id)?.entries.get(name)?.isDirectory,
      )
    )
  }

  /** A leased directory that is removed, or replaced, is concerned also where its parent is not leased. */
  async #withVictim(methodId: number, request: unknown, footprint: Footprint): Promise<Footprint> {
    const { directories } = this.#tenure.overlay
    const mayTake =
      methodId === remove.id
        ? (request as RequestOf<typeof remove>).only !== REMOVE.file
        : methodId === rename.id
    const place = footprint.names.at(-1)
    if (!mayTake || place === undefined || directories.size === 0 || directories.has(place.id))
      return footprint
    const victim = await statusOf(this.#rpc, childPath(place.id, place.name)).catch((error: unknown) => {
      // The change itself tells what is wrong with its paths.
      if (!isFsError(error) || error.retry !== 'never') throw error
      return undefined
    })
    return victim?.kind === KIND.directory ? { ...footprint, inodeIds: [victim.id] } : footprint
  }

  /** Everything is committed, for a call that frees space: also on a full disk. */
  async #freed(): Promise<void> {
    const { queue } = this.#tenure
    for (let tries = 1; ; tries++) {
      queue.free()
      try {
        return await queue.sync()
      } catch (error) {
        // The first ones may have been sent before, and without a word of it.
        if (!isFsError(error, 'NO_SPACE') || tries === FREE_TRIES) throw error
      }
    }
  }

  /** Blocks the leased directories that a change is about, when none of them is waited for. */
  async #block(footprint: Footprint): Promise<{ directories: LocalDirectory[]; release(): void }> {
    for (;;) {
      const directories = this.#directoriesOf(footprint)
      const blocked = directories.find(directory => directory.blocked !== undefined)?.blocked
      if (blocked === undefined) return { directories, release: block(directories) }
      await blocked
    }
  }

  #directoriesOf({ names, inodeIds }: Footprint): LocalDirectory[] {
    const { overlay } = this.#tenure
    const found = new Set<LocalDirectory>()
    const add = (inode: LocalInode | undefined): void => {
      for (const place of inode?.places ?? []) found.add(place)
      if (inode?.directory !== undefined) found.add(inode.directory)
    }
    for (const { id, name } of names) {
      const directory = overlay.directories.get(id)
      if (directory === undefined) continue
      found.add(directory)
      add(directory.entries.get(name))
    }
    for (const id of inodeIds) add(overlay.inodes.get(id))
    return [...found]
  }

  /** Directories that are not leased and are changed: what is known of them is not true any more. */
  #markStale({ names }: Footprint): void {
    for (const { id } of names) {
      const inode = this.#tenure.overlay.inodes.get(id)
      if (inode !== undefined && inode.directory === undefined) inode.isStale = true
    }
  }

  /** Files that go out of sight, alone or with their directory, are open at the namenode from now on. */
  async #openWritten({ names }: Footprint): Promise<void> {
    const { directories } = this.#tenure.overlay
    const moved = names.flatMap(({ id, name }) => directories.get(id)?.entries.get(name) ?? [])
    const inodes = moved.flatMap(inode => [inode, ...(inode.directory?.entries.values() ?? [])])
    for (const inode of inodes) if (inode.isOpenHere) await this.#keeper.upgrade(inode)
  }

  /** What cannot be looked at again is not known any more, and given back. */
  async #seeChange(footprint: Footprint, directories: readonly LocalDirectory[]): Promise<void> {
    try {
      await this.#lookAgain(footprint, directories)
    } catch (error) {
      if (!isFsError(error)) throw error
      void this.#keeper.giveBack(directories)
    }
  }

  async #lookAgain({ names, inodeIds }: Footprint, directories: readonly LocalDirectory[]): Promise<void> {
    const { overlay } = this.#tenure
    const isHeld = (directory: LocalDirectory): boolean =>
      !this.#tenure.isOver && overlay.directories.get(directory.id) === directory
    for (const { id, name } of names) {
      const directory = directories.find(one => one.id === id)
      if (directory === undefined || !isHeld(directory)) continue
      const status = await statusOf(this.#rpc, `${inodePath(id)}/${name}`)
      if (isHeld(directory)) this.#replace(directory, name, status)
    }
    const others = new Set([...inodeIds, ...directories.map(({ id }) => id)])
    for (const id of others) {
      const inode = overlay.inodes.get(id)
      if (inode === undefined) continue
      inode.isPlain = false
      const status = await statusOf(this.#rpc, inodePath(id))
      if (status !== undefined) inode.status = status
      else if (inode.directory !== undefined && isHeld(inode.directory)) this.#removed(inode.directory)
    }
    overlay.reachEpoch += 1
  }

  #removed(directory: LocalDirectory): void {
    this.#tenure.overlay.release(directory)
    this.#tenure.queue.rooms.doubt(directory.quotaRoot)
  }

  #replace(directory: LocalDirectory, name: string, status: FileStatus | undefined): void {
    const { overlay } = this.#tenure
    const known = directory.entries.get(name)
    if (known !== undefined && known.id !== status?.id) {
      if (known.directory !== undefined && status === undefined) this.#removed(known.directory)
      overlay.take(directory, name)
    }
    if (status === undefined) return
    const inode = overlay.inode(status)
    inode.status = status
    inode.isStale = false
    inode.isPlain = false
    inode.own = undefined
    if (!directory.entries.has(name)) overlay.put(directory, name, inode)
  }
}

/** Undefined where nothing is. */
export async function statusOf(rpc: RpcCaller, path: string): Promise<FileStatus | undefined> {
  try {
    return (await rpc.call(stat, { path, followLast: false })).status
  } catch (error) {
    if (isFsError(error, 'NOT_FOUND') || isFsError(error, 'STALE')) return undefined
    throw error
  }
}

/** Answers how to let local calls go on. */
function block(directories: readonly LocalDirectory[]): () => void {
  const { promise: until, resolve: done } = Promise.withResolvers<void>()
  for (const directory of directories) directory.blocked = until
  return () => {
    // A recall that came meanwhile goes on waiting for its own end.
    for (const directory of directories) if (directory.blocked === until) directory.blocked = undefined
    done()
  }
}
