/**
 * Tells streams that their project may have news. One reader follows the change feed for all of them, and
 * only while there are any. It carries no content: each stream reads with the rights of its own caller.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { FileSystem } from '@hopbine/client/index.ts'
import { status } from '@hopbine/common/protocol/cluster.ts'

const RETRY_MS = 1000

export class ActivityBell {
  readonly #operator: FileSystem
  readonly #onError: (error: unknown) => void
  readonly #listeners = new Map<number, Set<() => void>>()
  #following = new AbortController()

  constructor(operator: FileSystem, onError: (error: unknown) => void) {
    this.#operator = operator
    this.#onError = onError
  }

  listen(projectId: number, ring: () => void): Disposable {
    if (this.#listeners.size === 0) {
      this.#following = new AbortController()
      void this.#follow(this.#following.signal)
    }
    const listeners = this.#listeners.get(projectId) ?? new Set()
    this.#listeners.set(projectId, listeners.add(ring))
    return {
      [Symbol.dispose]: () => {
        listeners.delete(ring)
        if (listeners.size === 0) this.#listeners.delete(projectId)
        if (this.#listeners.size === 0) this.#following.abort()
      },
    }
  }

  async #follow(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        const { appliedIndex } = await this.#operator.call(status, {}, { signal })
        // For whatever happened while nobody followed.
        for (const projectId of this.#listeners.keys()) this.#ring(projectId)
        for await (const { what, inodeId } of this.#operator.changes({ from: appliedIndex + 1, signal })) {
          if (what === 'audit') this.#ring(inodeId)
        }
      } catch (error) {
        if (signal.aborted) return
        this.#onError(error)
        await sleep(RETRY_MS)
      }
    }
  }

  #ring(projectId: number): void {
    for (const ring of this.#listeners.get(projectId) ?? []) ring()
  }
}
