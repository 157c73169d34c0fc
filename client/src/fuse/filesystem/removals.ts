/**
 * Keeps files alive whose last name this mount takes while it has them open, or is opening them. The namenode
 * sees to that between sessions; within one, a removal says what is to be kept.
 */
import { FsError } from '@hopbine/common/base/errors.ts'
import { releaseOrphans } from '@hopbine/common/protocol/metadata.ts'
import { hashOfPlace } from './hashes.ts'
import type { MountContext } from './mount-context.ts'
import { after } from './reply.ts'

/** Open inodes told with a removal; beyond it only those that are known by the name removed. */
const OPEN_INODES_TOLD_MAX = 256

type Removed = { readonly kept?: readonly number[] | undefined }

export class Removals {
  readonly #context: MountContext
  readonly #underWay = new Set<Promise<void>>()
  readonly #releases = new Map<number, Promise<unknown>>()

  constructor(context: MountContext) {
    this.#context = context
  }

  /** Takes a name by `remove`, which gets the inodes that may be behind it and are to be kept. */
  take(
    parent: number,
    name: string,
    remove: (keepOpen: number[]) => Removed | Promise<Removed>,
  ): void | Promise<void> {
    const removed = after(remove(this.#inUse(parent, name)), ({ kept = [] }) => {
      for (const inodeId of kept) this.orphaned(inodeId)
    })
    if (!(removed instanceof Promise)) return
    this.#underWay.add(removed)
    return removed.finally(() => this.#underWay.delete(removed))
  }

  /** The inode stays from before `open` asks for it. Removals that left without knowing that come first. */
  async whileOpening<T>(inodeId: number, open: () => Promise<T>): Promise<T> {
    const { openInodes } = this.#context.parts
    // It was closed without a name: whoever found it before comes too late, though it may still be there.
    if (this.#releases.has(inodeId)) throw new FsError('STALE', `inode ${inodeId} was removed`)
    openInodes.open(inodeId)
    try {
      if (this.#underWay.size > 0) await Promise.allSettled(this.#underWay)
      return await open()
    } finally {
      openInodes.close(inodeId)
    }
  }

  /** False: only `whileOpening` may open it. */
  isUndisturbed(inodeId: number): boolean {
    return this.#underWay.size === 0 && !this.#releases.has(inodeId)
  }

  /** All of them while they are few, since the last name need not be the one that we know. */
  #inUse(parent: number, name: string): number[] {
    const { nodes, openInodes } = this.#context.parts
    const { all } = openInodes
    if (all.length <= OPEN_INODES_TOLD_MAX) return all
    const place = hashOfPlace(nodes.inodeOf(parent), name)
    return all.filter(inodeId => !nodes.isElsewhere(inodeId, place))
  }

  /** The namenode keeps it for us until it is released. */
  orphaned(inodeId: number): void {
    const { nodes, openInodes, rpc, logger } = this.#context.parts
    const file = nodes.openFile(inodeId)
    if (file !== undefined) file.isOrphan = true
    openInodes.whenClosed(inodeId, () => {
      if (file?.isOrphan === false) return
      const release = rpc
        .call(releaseOrphans, { inodeIds: [inodeId] })
        .catch(({ message }: Error) =>
          logger.warn({ inodeId, message }, 'a removed file stays until the session ends'),
        )
        .finally(() => this.#releases.delete(inodeId))
      this.#releases.set(inodeId, release)
    })
  }

  /** Resolves when the files that were closed without a name so far are gone. */
  async released(): Promise<void> {
    await Promise.all(this.#releases.values())
  }
}
