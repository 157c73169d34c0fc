/**
 * A change of rights is answered when it holds at every door: datanodes have said that they refuse older
 * capabilities, and what mounts of the projects concerned have cached has run out. Soft state of a
 * leadership, which begins by voiding all capabilities of earlier epochs.
 */

import type { Host } from '@hopbine/common/base/host.ts'
import type { ValidEpochs } from '@hopbine/common/protocol/revocations.ts'
import type { ServerConnection } from '@hopbine/common/rpc/server-connection.ts'
import type { ChangeWatcher, Tx } from '../store/tx.ts'
import type { Interests } from './interests.ts'

/** A datanode that takes longer is not waited for; its capabilities still expire. In milliseconds. */
export const DATANODE_MS = 3_000
/** Projects with an epoch of their own; beyond it the lowest valid one is raised for all. */
const PROJECTS_MAX = 1024

interface Watch {
  readonly epoch: number
  readonly answer: (valid: ValidEpochs) => void
}

export class Revocations {
  readonly #host: Host
  readonly #state: Tx
  readonly #interests: Interests
  #epochMin: number
  readonly #projects = new Map<number, number>()
  readonly #watches = new Map<ServerConnection, Watch>()
  /** Who waits for datanodes, with the epoch that they must reach. */
  readonly #waiting = new Map<() => void, number>()
  /** The last change of rights: the log index of its command, and when it holds everywhere. */
  #last: { readonly index: number; readonly inForce: Promise<unknown> } | undefined
  /** Changes that do not hold everywhere yet. */
  readonly #pending = new Set<Promise<unknown>>()
  /** Datanodes that may still be looking for this leader; 0 once they have had their time. */
  #expected: number
  readonly #cancelExpecting: () => void
  readonly #watcher: ChangeWatcher = {
    rightsChanged: (projectIds, { index }) => this.#changed(projectIds, index),
  }

  constructor(host: Host, state: Tx, interests: Interests) {
    this.#host = host
    this.#state = state
    this.#interests = interests
    this.#epochMin = state.meta.capabilityEpoch
    state.watchers.add(this.#watcher)
    this.#expected = state.datanodes.all.length
    this.#cancelExpecting = host.timers.after(DATANODE_MS, () => {
      this.#expected = 0
      this.#release()
    })
    // The leader before may have ended between a change and telling the datanodes.
    this.#notePending(this.#atDatanodes(this.#epochMin))
  }

  stop(): void {
    this.#state.watchers.delete(this.#watcher)
    this.#cancelExpecting()
  }

  /** Lowest epoch that is valid for anybody. */
  get epochMin(): number {
    return this.#epochMin
  }

  /** What the answer to the command that was just applied must wait for; undefined: it changed no rights. */
  inForce(index: number): Promise<unknown> | undefined {
    return this.#last?.index === index ? this.#last.inForce : undefined
  }

  /** Resolves when every change so far holds, those of earlier leaders too. */
  allInForce(): Promise<unknown> {
    return Promise.all(this.#pending)
  }

  watch(connection: ServerConnection, epoch: number): Promise<ValidEpochs> {
    return new Promise(answer => {
      this.#watches.set(connection, { epoch, answer })
      if (epoch !== this.#state.meta.capabilityEpoch) answer(this.#valid())
      this.#release()
    })
  }

  closed(connection: ServerConnection): void {
    if (this.#watches.delete(connection)) this.#release()
  }

  #changed(projectIds: readonly number[], index: number): void {
    const epoch = this.#state.meta.capabilityEpoch
    for (const projectId of projectIds) this.#projects.set(projectId, epoch)
    if (this.#projects.size > PROJECTS_MAX) {
      this.#projects.clear()
      this.#epochMin = epoch
    }
    const valid = this.#valid()
    for (const { answer } of this.#watches.values()) answer(valid)
    const cachedMs = this.#interests.cachedMsOf(projectIds)
    const caches = cachedMs > 0 && new Promise<void>(resolve => this.#host.timers.after(cachedMs, resolve))
    this.#last = { index, inForce: Promise.all([this.inForce(index), caches, this.#atDatanodes(epoch)]) }
    this.#notePending(this.#last.inForce)
  }

  #notePending(inForce: Promise<unknown>): void {
    this.#pending.add(inForce)
    void inForce.then(() => this.#pending.delete(inForce))
  }

  #atDatanodes(epoch: number): Promise<void> {
    return new Promise(resolve => {
      const done = (): void => {
        cancel()
        this.#waiting.delete(done)
        resolve()
      }
      const cancel = this.#host.timers.after(DATANODE_MS, done)
      this.#waiting.set(done, epoch)
      this.#release()
    })
  }

  #release(): void {
    if (this.#watches.size < this.#expected) return
    const reached = Math.min(...this.#watches.values().map(({ epoch }) => epoch))
    for (const [done, epoch] of this.#waiting) if (epoch <= reached) done()
  }

  #valid(): ValidEpochs {
    const projects = [...this.#projects].map(([projectId, epochMin]) => ({ projectId, epochMin }))
    return { epoch: this.#state.meta.capabilityEpoch, epochMin: this.#epochMin, projects }
  }
}
