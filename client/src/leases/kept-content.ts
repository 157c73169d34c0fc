/** Bounds the content of small files that the overlay keeps for readers: what was kept first goes first. */
import type { LocalInode } from './overlay.ts'

export const KEPT_BYTES_MAX = 64 * 1024 * 1024
/** What a file takes beside its bytes, roughly. */
const FILE_BYTES = 1024

export class KeptContent {
  readonly #isSettled: (ticket: number) => boolean
  readonly #lengths = new Map<LocalInode, number>()
  #bytes = 0

  constructor(isSettled: (ticket: number) => boolean) {
    this.#isSettled = isSettled
  }

  keep(inode: LocalInode, content: Uint8Array): void {
    this.forget(inode)
    inode.content = content
    if (content.length === 0) return
    this.#lengths.set(inode, FILE_BYTES + content.length)
    this.#bytes += FILE_BYTES + content.length
    if (this.#bytes > KEPT_BYTES_MAX) this.#makeRoom()
  }

  forget(inode: LocalInode): void {
    inode.content = undefined
    this.#bytes -= this.#lengths.get(inode) ?? 0
    this.#lengths.delete(inode)
  }

  /** Many at a time: each walk of a Map passes all that was deleted from its front. */
  #makeRoom(): void {
    for (const oldest of this.#lengths.keys()) {
      // What is not committed is nowhere else; the queue has its own bound.
      if (this.#bytes <= KEPT_BYTES_MAX * 0.9 || !this.#isSettled(oldest.pending)) return
      this.forget(oldest)
    }
  }
}
