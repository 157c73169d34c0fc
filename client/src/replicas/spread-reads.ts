/**
 * Spreads a session's reads over the members of its group in turn. Each read names the newest index that the
 * session has seen, so it reads its own writes and never goes back in time. Whatever a member cannot answer
 * goes to the leader, like all other calls.
 */
import { FsError, isFsError } from '@hopbine/common/base/errors.ts'
import { MEMBER_READS, readAt } from '@hopbine/common/protocol/member-reads.ts'
import type { Method } from '@hopbine/common/protocol/method.ts'
import type { RequestOptions, RpcCaller, RpcClient } from '@hopbine/common/rpc/client.ts'
import type { Seed } from '@hopbine/common/rpc/server-choice.ts'
import type { ReadLevel } from '../fs/options.ts'

/** A member that was away or behind is left out for so long, in milliseconds. */
const LEFT_OUT_MS = 5_000

interface Lane {
  readonly rpc: RpcClient
  leftOutUntilMs: number
}

/** Throws INVALID_ARGUMENT. */
export function checkReadLevel(reads: ReadLevel): void {
  if (reads.level === 'linearizable' || reads.level === 'at-least-index') return
  if (
    reads.level === 'bounded-staleness' &&
    Number.isSafeInteger(reads.maxStalenessMs) &&
    reads.maxStalenessMs >= 0
  )
    return
  throw new FsError(
    'INVALID_ARGUMENT',
    'reads.level is linearizable, at-least-index, or bounded-staleness with a whole maxStalenessMs from 0',
  )
}

export class SpreadReads implements RpcCaller {
  readonly #leader: RpcClient
  readonly #maxStalenessMs: number | undefined
  readonly #lanes = new Map<Seed, Lane>()
  /** Sessions that read once do not all begin at the same member. */
  #turn = Math.floor(Math.random() * 2 ** 16)
  #isClosed = false

  constructor(leader: RpcClient, reads: ReadLevel) {
    this.#leader = leader
    this.#maxStalenessMs = reads.level === 'bounded-staleness' ? reads.maxStalenessMs : undefined
  }

  async call<Req, Res>(method: Method<Req, Res>, request: Req, options?: RequestOptions): Promise<Res> {
    const lane = MEMBER_READS.has(method.id) && !this.#isClosed ? this.#nextLane() : undefined
    if (lane === undefined) return this.#leader.call(method, request, options)
    const freshness = { atLeastIndex: this.#leader.index, maxStalenessMs: this.#maxStalenessMs }
    try {
      return await lane.rpc.call(readAt(method, freshness), request, { ...options, retryMs: 0 })
    } catch (error) {
      if (!isFsError(error) || options?.signal?.aborted || isAnswer(error)) throw error
      if (error.code !== 'NOT_LEADER') lane.leftOutUntilMs = performance.now() + LEFT_OUT_MS
      return this.#leader.call(method, request, options)
    } finally {
      this.#leader.noteIndex(lane.rpc.index)
    }
  }

  close(): void {
    this.#isClosed = true
    for (const { rpc } of this.#lanes.values()) rpc.close()
  }

  #nextLane(): Lane | undefined {
    const { seeds: servers } = this.#leader
    for (const [seed, { rpc }] of this.#lanes) {
      if (servers.includes(seed)) continue
      rpc.close()
      this.#lanes.delete(seed)
    }
    const nowMs = performance.now()
    const usable = servers.filter(seed => (this.#lanes.get(seed)?.leftOutUntilMs ?? 0) <= nowMs)
    const seed = usable[this.#turn++ % usable.length]
    if (seed === undefined || servers.length === 1) return undefined
    const lane = this.#lanes.get(seed) ?? { rpc: this.#leader.pinnedTo(seed), leftOutUntilMs: 0 }
    this.#lanes.set(seed, lane)
    return lane
  }
}

/** It speaks of what was asked, not of the member or the way there. */
function isAnswer({ retry, code }: FsError): boolean {
  return (
    retry === 'never' &&
    !['CANCELLED', 'NOT_PERMITTED', 'UNKNOWN_METHOD', 'UNAUTHENTICATED', 'VERSION_MISMATCH'].includes(code)
  )
}
