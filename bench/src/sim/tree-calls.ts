/**
 * The calls of the simulator's file tree as real operations on a few names. The mode of a file stands for its
 * inode: the caller chooses it, so it is known also of a call without an answer.
 */
import { isFsError } from '@hopbine/common/base/errors.ts'
import * as metadata from '@hopbine/common/protocol/metadata.ts'
import { KIND } from '@hopbine/common/protocol/types.ts'
import type { RpcCaller } from '@hopbine/common/rpc/client.ts'
import type { Chance } from './chance.ts'
import { DONE, type TreeAnswer, type TreeCall } from './file-tree.ts'

const DIRECTORIES = ['d', 'e']
const FILES = ['a', 'b', 'd/a', 'd/b', 'e/a', 'e/b']
const REFUSALS: readonly string[] = ['ALREADY_EXISTS', 'NOT_FOUND', 'NOT_EMPTY']
const MODES = 0o1000

/** Together they show the whole tree. */
export const ALL_LISTINGS = ['', ...DIRECTORIES].map((path): TreeCall => ({ f: 'list', path }))

export class TreeCalls {
  readonly #root: string
  readonly #random: Pick<Chance, 'below'>
  #made = 0

  /** `root` is an empty directory, without a slash at its end. */
  constructor(root: string, random: Pick<Chance, 'below'>) {
    this.#root = root
    this.#random = random
  }

  #pick(names: readonly string[]): string {
    return names[this.#random.below(names.length)] as string
  }

  listing(): TreeCall {
    return { f: 'list', path: this.#pick(['', ...DIRECTORIES]) }
  }

  any(): TreeCall {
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
        return this.listing()
    }
  }

  answer(rpc: RpcCaller, call: TreeCall): Promise<TreeAnswer> {
    return this.#make(rpc, call).catch((error: unknown) => {
      if (isFsError(error) && REFUSALS.includes(error.code)) return error.code
      throw error
    })
  }

  async #make(rpc: RpcCaller, call: TreeCall): Promise<TreeAnswer> {
    const path = call.path === '' ? this.#root || '/' : `${this.#root}/${call.path}`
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
