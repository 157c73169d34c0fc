/**
 * Writes that are proposed and not yet applied, as far as they decide whether a later one meets a lease:
 * grants, and names that are about to lead somewhere else. Soft state of the leader.
 */
import { acquireDirectory } from '@hopbine/common/protocol/directory-leases.ts'
import { link, rename, symlink } from '@hopbine/common/protocol/metadata.ts'
import type { RequestOf } from '@hopbine/common/protocol/method.ts'

type Asked = RequestOf<typeof acquireDirectory>

export class Proposals {
  readonly #grants = new Map<number, Asked>()
  /**
   * Writes under way by the name that they change, in whatever directory: their paths are not resolved yet.
   */
  readonly #names = new Map<string, number>()
  /** Bounded by the requests that connections may have in flight. */
  readonly #waiting = new Map<string, (() => void)[]>()

  /** Directories that count as leased, each with the last request that may get it. */
  get grants(): ReadonlyMap<number, Asked> {
    return this.#grants
  }

  add(methodId: number, request: unknown): void {
    if (methodId !== acquireDirectory.id) return this.#countNames(methodId, request, 1)
    const asked = request as Asked
    const known = this.#grants.get(asked.inodeId)
    // Another queue is refused meanwhile.
    if (known === undefined || known.queueId === asked.queueId) this.#grants.set(asked.inodeId, asked)
  }

  /** Takes the very object that was added. Answers the directory whose grant is decided by that, if any. */
  settle(methodId: number, request: unknown): number | undefined {
    this.#countNames(methodId, request, -1)
    if (methodId !== acquireDirectory.id) return undefined
    const { inodeId } = request as Asked
    if (this.#grants.get(inodeId) !== request) return undefined
    this.#grants.delete(inodeId)
    return inodeId
  }

  isChanging(name: string): boolean {
    return this.#names.has(name)
  }

  get hasWaiters(): boolean {
    return this.#waiting.size > 0
  }

  /** A name that others wait for and this write would change too: passing them, it could do so for ever. */
  awaitedName(methodId: number, request: unknown): string | undefined {
    return changedNames(methodId, request).find(name => this.#waiting.has(name) && this.isChanging(name))
  }

  /** `again` is called by a `wake` that finds no change of the name under way. */
  wait(name: string, again: () => void): void {
    const others = this.#waiting.get(name)
    if (others === undefined) this.#waiting.set(name, [again])
    else others.push(again)
  }

  wake(): void {
    for (const [name, waiting] of this.#waiting) {
      // One that goes on may change the name in turn.
      while (waiting.length > 0 && !this.isChanging(name)) waiting.shift()?.()
      if (waiting.length === 0) this.#waiting.delete(name)
    }
  }

  #countNames(methodId: number, request: unknown, by: 1 | -1): void {
    for (const name of changedNames(methodId, request)) {
      const count = (this.#names.get(name) ?? 0) + by
      if (count === 0) this.#names.delete(name)
      else this.#names.set(name, count)
    }
  }
}

const NO_NAMES: readonly string[] = []

function changedNames(methodId: number, request: unknown): readonly string[] {
  if (methodId === symlink.id) return [lastName((request as RequestOf<typeof symlink>).path)]
  if (methodId !== rename.id && methodId !== link.id) return NO_NAMES
  const { from, to } = request as RequestOf<typeof link>
  return methodId === rename.id ? [lastName(from), lastName(to)] : [lastName(to)]
}

function lastName(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1)
}
