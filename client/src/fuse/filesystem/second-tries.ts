/**
 * A file may be replaced elsewhere between the kernel's lookup and its open or stat. Told ESTALE, the kernel
 * walks the path again, but only once. So the file that such a thread finds next counts as open, and lives on
 * without its name as it would on a local disk.
 */

import { isFsError } from '@hopbine/common/base/errors.ts'
import { inodePath } from '@hopbine/common/protocol/inode-path.ts'
import { access } from '@hopbine/common/protocol/metadata.ts'
import { type FileStatus, KIND } from '@hopbine/common/protocol/types.ts'
import type { RequestHeader } from '../protocol/request.ts'
import type { MountContext } from './mount-context.ts'

/** A second try is over after so long, in milliseconds. */
const TRY_MS = 10_000
/** Threads at a time; further ones may see ESTALE. */
const THREADS_MAX = 1024
/** Files in a row that are gone before the namenode has heard of them; the next is answered as it is. */
const LOOKS_MAX = 256

interface SecondTry {
  readonly timer: NodeJS.Timeout
  heldInode?: number
  link?: FileStatus
}

export class SecondTries {
  readonly #context: MountContext
  readonly #byThread = new Map<number, SecondTry>()

  constructor(context: MountContext) {
    this.#context = context
  }

  has(thread: number): boolean {
    return this.#byThread.has(thread)
  }

  /** The thread is answered ESTALE. */
  begin(thread: number): void {
    this.#end(thread)
    if (this.#byThread.size >= THREADS_MAX) return
    this.#byThread.set(thread, { timer: setTimeout(() => this.#end(thread), TRY_MS).unref() })
  }

  /** What `look` finds; in a second try, a file that will stay. */
  async find<Found extends { readonly status: FileStatus }>(
    thread: number,
    look: () => Promise<Found>,
  ): Promise<Found> {
    for (let looks = 1; ; looks++) {
      const found = await look()
      const second = this.#byThread.get(thread)
      if (second !== undefined && found.status.kind === KIND.symlink) second.link = found.status
      if (second === undefined || found.status.kind !== KIND.file || looks === LOOKS_MAX) return found
      if (await this.#hold(second, found.status.id)) return found
      second.timer.refresh()
    }
  }

  /** The symbolic link that a second try has found: it cannot be held, but its target never changes. */
  linkOf({ pid, nodeId }: RequestHeader): FileStatus | undefined {
    const link = this.#byThread.get(pid)?.link
    return link?.id === nodeId ? link : undefined
  }

  async #hold(second: SecondTry, inodeId: number): Promise<boolean> {
    const { removals, parts } = this.#context
    parts.openInodes.open(inodeId)
    if (second.heldInode !== undefined) parts.openInodes.close(second.heldInode)
    second.heldInode = inodeId
    try {
      // Answered behind any removal that is under way.
      await removals.whileOpening(inodeId, () =>
        parts.rpc.call(access, { path: inodePath(inodeId), wanted: 0 }),
      )
      return true
    } catch (error) {
      if (!isFsError(error, 'STALE')) throw error
      return false
    }
  }

  #end(thread: number): void {
    const second = this.#byThread.get(thread)
    this.#byThread.delete(thread)
    clearTimeout(second?.timer)
    if (second?.heldInode !== undefined) this.#context.parts.openInodes.close(second.heldInode)
  }
}
