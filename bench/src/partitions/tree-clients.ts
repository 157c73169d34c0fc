/**
 * Real clients that make the calls of the simulator's file tree on a few names, and write down what they saw
 * for the same checker. The mode of a file stands for its inode: the caller chooses it, so it is known also
 * of a call without an answer.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { isFsError } from '@hopbine/common/base/errors.ts'
import { readAt } from '@hopbine/common/protocol/member-reads.ts'
import * as metadata from '@hopbine/common/protocol/metadata.ts'
import { KIND } from '@hopbine/common/protocol/types.ts'
import type { RpcCaller, RpcClient } from '@hopbine/common/rpc/client.ts'
import type { SeededRandom } from '../load/random.ts'
import { DONE, type TreeAnswer, type TreeCall } from '../sim/file-tree.ts'
import { History } from '../sim/history.ts'
import type { PartedGroup } from './parted-group.ts'

const DIRECTORIES = ['d', 'e']
const FILES = ['a', 'b', 'd/a', 'd/b', 'e/a', 'e/b']
const REFUSALS: readonly string[] = ['ALREADY_EXISTS', 'NOT_FOUND', 'NOT_EMPTY']
const MODES = 0o1000
const WRITERS = 4
/** Longest pause of a client between two calls, in milliseconds: it keeps histories short enough to check. */
const PAUSE_MS = 30

export class TreeClients {
  readonly history = new History()
  readonly #root: string
  readonly #random: SeededRandom
  readonly #loops: Promise<void>[] = []
  #made = 0
  #isOver = false

  /** Begins at once, below `root`, which is empty. */
  constructor(group: PartedGroup, root: string, random: SeededRandom) {
    this.#root = root
    this.#random = random
    for (let writer = 0; writer < WRITERS; writer++) this.#add(group.client(), () => this.#anyCall())
    // Readers that never leave their member are the ones to which a deposed leader could show the past.
    for (const member of group.members.numbers) {
      this.#add(group.clientOf(member), () => this.#listing())
      const rpc = group.clientOf(member)
      const fresh = { atLeastIndex: 0, maxStalenessMs: 0 }
      this.#add(rpc, () => this.#listing(), {
        call: (method, request) => rpc.call(readAt(method, fresh), request),
      })
    }
  }

  /** Waits for the calls under way, then reads everything: a lost write shows there at the latest. */
  async finish(rpc: RpcClient): Promise<void> {
    await this.stop()
    for (const path of ['', ...DIRECTORIES]) {
      const call = this.history.invoke(this.#loops.length, { f: 'list', path }, performance.now())
      this.history.ok(call, await this.#answer(rpc, call.call), performance.now())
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
        this.history.ok(call, await this.#answer(caller, call.call), performance.now())
        call.place = rpc.index + (isRead ? 0.5 : 0)
      } catch (error) {
        if (!isFsError(error)) throw error
        if (!isRead) return this.history.info(call, performance.now())
        this.history.fail(call, performance.now())
      }
      await sleep(this.#random.below(PAUSE_MS))
    }
  }

  #pick(names: readonly string[]): string {
    return names[this.#random.below(names.length)] as string
  }

  #listing(): TreeCall {
    return { f: 'list', path: this.#pick(['', ...DIRECTORIES]) }
  }

  #anyCall(): TreeCall {
    const names = this.#random.below(4) === 0 ? DIRECTORIES : FILES
    const path = this.#pick(names)
    switch (this.#random.below(4)) {
      case 0:
        return { f: names === FILES ? 'create' : 'mkdir', path, inode: ++this.#made % MODES, timeMs: 0 }
      case 1:
        return { f: 'delete', path }
      case 2:
        return { f: 'rename', path, to: this.#pick(names.filter(name => name !== path)) }
      default:
        return this.#listing()
    }
  }

  #answer(rpc: RpcCaller, call: TreeCall): Promise<TreeAnswer> {
    return this.#make(rpc, call).catch((error: unknown) => {
      if (isFsError(error) && REFUSALS.includes(error.code)) return error.code
      throw error
    })
  }

  async #make(rpc: RpcCaller, call: TreeCall): Promise<TreeAnswer> {
    const path = call.path === '' ? this.#root : `${this.#root}/${call.path}`
    switch (call.f) {
      case 'create':
        return (await rpc.call(metadata.mknod, { path, kind: KIND.fifo, mode: call.inode, device: '' }))
          .status.mode
      case 'mkdir':
        return (await rpc.call(metadata.mkdir, { path, mode: call.inode })).status.mode
      case 'delete':
        await rpc.call(metadata.remove, { path, recursive: false, only: metadata.REMOVE.any })
        return DONE
      case 'rename':
        await rpc.call(metadata.rename, {
          from: path,
          to: `${this.#root}/${call.to}`,
          mode: metadata.RENAME.noReplace,
        })
        return DONE
      case 'list': {
        const { entries } = await rpc.call(metadata.list_, { path, after: '', max: FILES.length })
        return entries.map(({ name, mode }) => `${name}=${mode}@0`).join(' ')
      }
    }
  }
}
