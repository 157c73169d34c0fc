/**
 * Dispatches requests of connections to operations while this namenode leads: reads are answered at once from
 * committed state, writes are prepared, logged, and answered when they are applied. It holds no rules of its
 * own.
 */

import { FsError, isFsError } from '@hopbine/common/base/errors.ts'
import type { Method } from '@hopbine/common/protocol/method.ts'
import type { RequestHeader, ServerConnection } from '@hopbine/common/rpc/server-connection.ts'
import { Reader } from '@hopbine/common/wire/reader.ts'
import { Writer } from '@hopbine/common/wire/writer.ts'
import { Refusal } from '../namespace/refusal.ts'
import type { ReadOperation, WriteOperation } from '../operations/operation.ts'
import { READ_OPERATIONS, TENANCY_OPERATIONS, WRITE_OPERATIONS } from '../operations/registry.ts'
import type { Reply } from '../store/sessions.ts'
import { LeaderPrepareContext, LeaderQueryContext } from './contexts.ts'
import type { Parts } from './parts.ts'
import { ReadRefusals } from './read-refusals.ts'
import { type SessionMethod, sessionMethods } from './session-methods.ts'
import { narrowRequest } from './tenant-sessions.ts'

export class Service {
  readonly #parts: Parts
  readonly #sessionMethods: ReadonlyMap<number, SessionMethod>
  /** Connections with answers that were not sent yet. */
  readonly #toFlush = new Set<ServerConnection>()
  readonly #queryContext: LeaderQueryContext
  readonly #prepareContext: LeaderPrepareContext
  readonly #refusals: ReadRefusals
  #hasEnded = false

  constructor(parts: Parts) {
    this.#parts = parts
    this.#refusals = new ReadRefusals(parts)
    this.#sessionMethods = sessionMethods(parts)
    this.#queryContext = new LeaderQueryContext(parts)
    this.#prepareContext = new LeaderPrepareContext(parts)
  }

  /** Takes nothing any more: what still waited for something would be answered by whoever leads now. */
  end(): void {
    this.#hasEnded = true
  }

  dispatch(connection: ServerConnection, header: RequestHeader, payload: Reader): void {
    if (this.#hasEnded) return
    const read = READ_OPERATIONS.get(header.method)
    if (read !== undefined) return this.#auditedRead(read, connection, header, payload)
    const write = WRITE_OPERATIONS.get(header.method)
    if (write !== undefined) return this.#writeOnce(write, connection, header, payload)
    const session = this.#sessionMethods.get(header.method)
    if (session === undefined) throw new FsError('UNKNOWN_METHOD', `no method ${header.method}`)
    this.#session(session, connection, header, payload)
  }

  closed(connection: ServerConnection): void {
    this.#toFlush.delete(connection)
    this.#parts.interests.closed(connection)
    this.#parts.revocations.closed(connection)
    this.#parts.leases.closed(connection)
  }

  /** Sends the answers of a batch of applied commands. */
  applied(): void {
    this.#parts.leases.applied()
    for (const connection of this.#toFlush) connection.flush()
    this.#toFlush.clear()
    this.#parts.interests.applied()
    if (this.#parts.waiters.count > 0) this.#parts.waiters.applied(this.#parts.replica.machine.appliedIndex)
  }

  /** A request that had to wait comes in once more. */
  #again(connection: ServerConnection, header: RequestHeader, payload: Reader): void {
    try {
      this.dispatch(connection, header, payload)
    } catch (error) {
      if (!isFsError(error)) throw error
      connection.fail(header, error)
    }
    this.#toFlush.add(connection)
  }

  #auditedRead(
    operation: ReadOperation,
    connection: ServerConnection,
    header: RequestHeader,
    payload: Reader,
  ): void {
    try {
      this.#read(operation, connection, header, payload)
    } catch (error) {
      if (!(error instanceof Refusal)) throw error
      const noted = this.#refusals.note(header.principal, operation.method.name, error)
      // What is hidden must not take longer than what is not there.
      if (error.code !== 'ACCESS_DENIED') throw error
      void noted.then(() => {
        connection.fail(header, error)
        connection.flush()
      })
    }
  }

  #read(
    operation: ReadOperation,
    connection: ServerConnection,
    header: RequestHeader,
    payload: Reader,
  ): void {
    const { method } = operation
    const { interests, leases, openFiles, replica } = this.#parts
    const { state } = replica
    const request = method.request.decode(payload)
    if (leases.mayDelay(connection, method)) {
      const again = (kept: Reader): void => this.#again(connection, header, kept)
      if (leases.delays(connection, method, request, again)) return
    }
    const isOpening = openFiles.delays(connection.clientId, method, request, () => {
      this.#again(connection, header, throughBytes(method, request))
      // The end of a command of the leader's own is told when its batch's answers have left.
      connection.flush()
    })
    if (isOpening) return
    const context = this.#queryContext.of(header.principal)
    const caching = interests.sessionOf(connection)
    if (caching !== undefined) interests.noteRequest(caching, method, request)
    if (operation.respond === undefined) {
      const answer = operation.query(state, request, context)
      if (caching !== undefined) interests.noteAnswer(caching, request, answer)
      connection.respond(header, method.response, answer)
    } else {
      connection.respondWith(header, writer => operation.respond?.(state, request, context, writer))
    }
    this.#parts.metrics.count(method.name)
  }

  /** A write that was sent again is not refused while its first copy may still be committed. */
  #writeOnce(
    operation: WriteOperation,
    connection: ServerConnection,
    header: RequestHeader,
    payload: Reader,
  ): void {
    try {
      this.#write(operation, connection, header, payload)
    } catch (error) {
      const isFinal = isFsError(error) && error.retry === 'never'
      if (!isFinal || !this.#parts.replica.isPending(connection.clientId, header.sequence)) throw error
      throw new FsError('BUSY', 'this write is under way')
    }
  }

  #write(
    operation: WriteOperation,
    connection: ServerConnection,
    header: RequestHeader,
    payload: Reader,
  ): void {
    const { housekeeping, host, replica, writers, metrics, leases, openFiles } = this.#parts
    if (header.sequence <= 0) throw new FsError('INVALID_ARGUMENT', 'a write needs its number in the session')
    const { id, principal, sequence, behind } = header
    const reference = { id, method: header.method }
    const { clientId } = connection
    writers.spoke(clientId)
    // A retry gets its first answer, whatever would be refused by now.
    const known = replica.state.sessions.recorded(clientId, sequence)
    if (known !== undefined) return this.#answerAgain(operation, connection, header, known)
    const { method } = operation
    const request = method.request.decode(payload)
    housekeeping.requireSpace(operation, leases.isAwaited(connection, method, request))
    if (leases.mayDelay(connection, method)) {
      const again = (kept: Reader): void => this.#again(connection, header, kept)
      if (leases.delays(connection, method, request, again)) return
    }
    openFiles.reset()
    const body = operation.prepare(request, this.#prepareContext.of(principal, clientId))
    const { seconds, nanos } = host.clock.wall()
    const { user, groups, superuser, person } = principal
    const envelope = { user, groups, superuser, person, clientId, sequence, behind, seconds, nanos }
    replica.propose(
      { operation, envelope, body },
      ({ failed, payload: answer, leasedBelow }) => {
        if (leasedBelow !== undefined) {
          taken?.()
          leases.settled(method, request)
          return this.#waitForLeases(leasedBelow, connection, header, throughBytes(method, request))
        }
        if (!failed) {
          this.#parts.locks.applied(operation.method, request)
          openFiles.applied(operation.method, request)
        }
        taken?.()
        this.#whenSettled(connection, method, () => connection.respondEncoded(reference, answer, failed))
        leases.settled(method, request)
        metrics.count(method.name)
      },
      error => {
        taken?.()
        connection.fail(reference, error)
        leases.settled(method, request)
        this.#toFlush.add(connection)
      },
    )
    const taken = openFiles.begin(clientId)
    openFiles.proposed(clientId, method, request)
    leases.proposed(method, request)
  }

  /** The first answer may never have left, so this one waits for all that it may have waited for. */
  #answerAgain(
    operation: WriteOperation,
    connection: ServerConnection,
    header: RequestHeader,
    { payload, failed }: Reply,
  ): void {
    const { interests, revocations } = this.#parts
    const send = (isLate: boolean): void => {
      connection.respondEncoded(header, payload, failed)
      if (isLate) connection.flush()
    }
    const inForce = !failed && TENANCY_OPERATIONS.has(operation) ? revocations.allInForce() : undefined
    interests.settleAgain(inForce === undefined ? send : () => void inForce.then(() => send(true)))
  }

  /** Responds to the write that was just applied, once no cache and no capability says otherwise. */
  #whenSettled(connection: ServerConnection, method: Method<unknown, unknown>, respond: () => void): void {
    const { interests, revocations, replica } = this.#parts
    const send = (isLate: boolean): void => {
      respond()
      if (isLate) connection.flush()
      else this.#toFlush.add(connection)
    }
    const inForce = revocations.inForce(replica.machine.appliedIndex)
    interests.settle(
      connection.clientId,
      method,
      inForce === undefined ? send : () => void inForce.then(() => send(true)),
    )
  }

  /** The write changed nothing, and is tried again when nobody holds directories below that inode. */
  #waitForLeases(
    inodeId: number,
    connection: ServerConnection,
    header: RequestHeader,
    payload: Reader,
  ): void {
    try {
      this.#parts.leases.waitBelow(connection, inodeId, () => this.#again(connection, header, payload))
    } catch (error) {
      if (!isFsError(error)) throw error
      connection.fail(header, error)
      this.#toFlush.add(connection)
    }
  }

  #session(entry: SessionMethod, connection: ServerConnection, header: RequestHeader, payload: Reader): void {
    const { method, privileged } = entry
    if (privileged && !header.principal.superuser) {
      throw new FsError('NOT_PERMITTED', `${method.name} is for superusers`)
    }
    const { person } = header.principal
    const asked = method.request.decode(payload)
    const request =
      person === undefined ? asked : narrowRequest(this.#parts.replica.state, person, method.id, asked)
    const answer = entry.answer(request, connection, header)
    if (!(answer instanceof Promise)) return connection.respond(header, method.response, answer)
    const reference = { id: header.id, method: header.method }
    answer
      .then(
        response => connection.respond(reference, method.response, response),
        (error: unknown) => connection.fail(reference, this.#operatingError(error)),
      )
      .finally(() => connection.flush())
  }

  /** An unexpected failure of soft state is told and logged; committed state is not concerned. */
  #operatingError(error: unknown): FsError {
    if (isFsError(error)) return error
    const { message } = error as Error
    this.#parts.logger.error({ message }, 'session-method-failed')
    return new FsError('INTERNAL', message, {}, { cause: error })
  }
}

/** A request to be decoded once more: what it was decoded from is used again. */
function throughBytes(method: Method<unknown, unknown>, request: unknown): Reader {
  const writer = new Writer(256)
  method.request.encode(writer, request)
  return new Reader(writer.copy())
}
