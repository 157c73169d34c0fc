/**
 * Real clients that make the calls of the simulator's file tree on a few names, and write down what they saw
 * for the same checker.
 */

import { setTimeout as sleep } from 'node:timers/promises'
import { isFsError } from '@hopbine/common/base/errors.ts'
import { readAt } from '@hopbine/common/protocol/member-reads.ts'
import type { RpcCaller, RpcClient } from '@hopbine/common/rpc/client.ts'
import type { SeededRandom } from '../load/random.ts'
import type { TreeCall } from '../sim/file-tree.ts'
import { History } from '../sim/history.ts'
import { ALL_LISTINGS, TreeCalls } from '../sim/tree-calls.ts'
import type { PartedGroup } from './parted-group.ts'

const WRITERS = 4
/** Longest pause of a client between two calls, in milliseconds: it keeps histories short enough to check. */
const PAUSE_MS = 30

export class TreeClients {
  readonly history = new History()
  readonly #calls: TreeCalls
  readonly #random: SeededRandom
  readonly #loops: Promise<void>[] = []
  #isOver = false

  /** Begins at once, below `root`, which is empty. */
  constructor(group: PartedGroup, root: string, random: SeededRandom) {
    this.#calls = new TreeCalls(root, random)
    this.#random = random
    for (let writer = 0; writer < WRITERS; writer++) this.#add(group.client(), () => this.#calls.any())
    // Readers that never leave their member are the ones to which a deposed leader could show the past.
    for (const member of group.members.numbers) {
      this.#add(group.clientOf(member), () => this.#calls.listing())
      const rpc = group.clientOf(member)
      const fresh = { atLeastIndex: 0, maxStalenessMs: 0 }
      this.#add(rpc, () => this.#calls.listing(), {
        call: (method, request) => rpc.call(readAt(method, fresh), request),
      })
    }
  }

  /** Waits for the calls under way, then reads everything: a lost write shows there at the latest. */
  async finish(rpc: RpcClient): Promise<void> {
    await this.stop()
    for (const listing of ALL_LISTINGS) {
      const call = this.history.invoke(this.#loops.length, listing, performance.now())
      this.history.ok(call, await this.#calls.answer(rpc, call.call), performance.now())
    }
  }

  async stop(): Promise<void> {
    this.#isOver = true
    await Promise.all(this.#loops)
  }

  #add(rpc: RpcClient, next: () => TreeCall, caller: RpcCaller = rpc): void {
    this.#loops.push(this.#loop(this.#loops.length, rpc, caller, next).finally(() => rpc.close()))
  }

  async #loop(process: number, rpc: RpcClient, caller: RpcCaller, next: () => TreeCall): Promise<void> {
    while (!this.#isOver) {
      const call = this.history.invoke(process, next(), performance.now())
      const isRead = call.call.f === 'list'
      try {
        this.history.ok(call, await this.#calls.answer(caller, call.call), performance.now())
        call.place = rpc.index + (isRead ? 0.5 : 0)
      } catch (error) {
        if (!isFsError(error)) throw error
        if (!isRead) return this.history.info(call, performance.now())
        this.history.fail(call, performance.now())
      }
      await sleep(this.#random.below(PAUSE_MS))
    }
  }
}
