/** Calls to single other members that want an answer, beside the one-way lanes of Raft. */
import { FsError, isFsError } from '@hopbine/common/base/errors.ts'
import type { TlsDialer } from '@hopbine/common/pki/credentials.ts'
import type { Method } from '@hopbine/common/protocol/method.ts'
import { RpcClient } from '@hopbine/common/rpc/client.ts'
import type { Members } from '../../cluster/members.ts'
import type { MemberId } from '../../raft/messages.ts'

/** How long a member may take to answer, in milliseconds: longer than it waits for an entry. */
const ANSWER_MS = 15_000

export class Peers {
  readonly #members: Members | undefined
  readonly #token: string
  readonly #tls: TlsDialer | undefined
  readonly #clients = new Map<string, RpcClient>()
  #isClosed = false

  constructor(members: Members | undefined, token: string, tls: TlsDialer | undefined) {
    this.#members = members
    this.#token = token
    this.#tls = tls
  }

  /** The answer, or why there is none. Tried once. */
  async ask<Req, Res>(id: MemberId, method: Method<Req, Res>, request: Req): Promise<Res | FsError> {
    const member = this.#members?.find(id)
    if (member === undefined || this.#isClosed) return new FsError('UNAVAILABLE', 'it cannot be reached')
    const { host, port } = member
    const [place, tls] = [`${host}:${port}`, this.#tls]
    const client =
      this.#clients.get(place) ??
      new RpcClient({
        address: { host, port, tls },
        ...(tls ? {} : { token: this.#token }),
        isPinned: true,
        retryMs: 0,
      })
    this.#clients.set(place, client)
    try {
      // The member that replaces this one may have its address already, and must not count twice.
      if ((await client.welcome()).group?.self !== id)
        return new FsError('UNAVAILABLE', 'another has its address')
      return await client.call(method, request, { signal: AbortSignal.timeout(ANSWER_MS) })
    } catch (error) {
      if (!isFsError(error)) throw error
      if (error.code !== 'CANCELLED') return error
      client.close()
      if (this.#clients.get(place) === client) this.#clients.delete(place)
      return new FsError('TIMED_OUT', 'it is silent')
    }
  }

  close(): void {
    this.#isClosed = true
    for (const client of this.#clients.values()) client.close()
  }
}
