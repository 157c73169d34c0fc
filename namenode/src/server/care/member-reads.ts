/** Reads at a follower or an observer: answered from its own state when that is as fresh as was asked for. */

import { FsError, isFsError } from '@hopbine/common/base/errors.ts'
import type { Freshness } from '@hopbine/common/protocol/member-reads.ts'
import type { Principal } from '@hopbine/common/rpc/principal.ts'
import type { RequestHeader, ServerConnection } from '@hopbine/common/rpc/server-connection.ts'
import type { Reader } from '@hopbine/common/wire/reader.ts'
import { Refusal } from '../../namespace/refusal.ts'
import type { QueryContext, ReadOperation } from '../../operations/operation.ts'
import { READ_OPERATIONS } from '../../operations/registry.ts'
import { Footprint } from '../leases/footprint.ts'
import { lookAt } from '../leases/requests.ts'
import type { Foundation } from '../parts.ts'
import type { CatchUp } from './catch-up.ts'

/** A read waits so long for this member to catch up, in milliseconds; then the leader is the faster way. */
const WAIT_MS = 250

export class MemberReads {
  readonly #foundation: Foundation
  readonly #catchUp: CatchUp
  readonly #notLeader: () => FsError

  constructor(foundation: Foundation, catchUp: CatchUp, notLeader: () => FsError) {
    this.#foundation = foundation
    this.#catchUp = catchUp
    this.#notLeader = notLeader
  }

  /** `header` names the read itself. Throws NOT_LEADER. */
  dispatch(connection: ServerConnection, header: RequestHeader, payload: Reader, freshness: Freshness): void {
    const operation = READ_OPERATIONS.get(header.method)
    // A right that was taken from a person must be gone at the next call.
    if (operation === undefined || header.principal.person !== undefined) throw this.#notLeader()
    const request = operation.method.request.decode(payload)
    let isLate = false
    this.#catchUp.wait(freshness, WAIT_MS, isFresh => {
      try {
        if (!isFresh) throw new FsError('UNAVAILABLE', 'this member is behind: ask the leader')
        connection.respondAtOnce(
          header,
          operation.method.response,
          this.#query(operation, request, header.principal),
        )
      } catch (error) {
        if (!isFsError(error)) throw error
        // Only the leader can put a refusal into a project's audit.
        connection.fail(header, error instanceof Refusal ? this.#notLeader() : error)
      }
      if (isLate) queueMicrotask(() => connection.flush())
    })
    isLate = true
  }

  #query(operation: ReadOperation, request: unknown, principal: Principal): unknown {
    const { replica, metrics } = this.#foundation
    if (replica.isRetired) throw new FsError('UNAVAILABLE', 'this member is being rebuilt: ask the leader')
    const { state } = replica
    if (state.leases.count > 0) {
      // A mount may have changed what it has leased, and only the leader can recall that.
      const { holders } = state.leases
      const footprint = new Footprint(state, { has: id => holders.has(id), all: () => holders.keys() })
      lookAt(footprint, operation.method, request)
      if (footprint.found.size > 0) throw this.#notLeader()
    }
    const refuse = (): never => {
      throw this.#notLeader()
    }
    const context: QueryContext = { principal, locate: refuse, disk: refuse, droppableSince: refuse }
    const answer = operation.query(state, request, context)
    metrics.count(operation.method.name)
    return answer
  }
}
