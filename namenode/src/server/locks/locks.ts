/**
 * Locks of files across sessions: soft state of the leader, decided by the pure table of common/locks. Which
 * session may decide for itself is said by `InodeDecisions`; requests of others wait until it has given that
 * back, or its time is over.
 */
import { FsError } from '@hopbine/common/base/errors.ts'
import type { Host } from '@hopbine/common/base/host.ts'
import type { HeldLock, LockKind, LockPlace, WaitEnd, Waiter } from '@hopbine/common/locks/lock-queue.ts'
import { LockTable, WHOLE_FILE } from '@hopbine/common/locks/lock-table.ts'
import {
  DELEGATIONS_MAX,
  LOCK_OUTCOME,
  LOCK_TERM_MS,
  LOCKS_MAX,
  type LockAnswer,
  type lock as lockMethod,
  lockRecall,
  type openLocks,
  type restoreLocks,
  type returnLocks,
  WAITS_MAX,
} from '@hopbine/common/protocol/locks.ts'
import { endSession } from '@hopbine/common/protocol/metadata.ts'
import type { Method, RequestOf, ResponseOf } from '@hopbine/common/protocol/method.ts'
import { PUSH } from '@hopbine/common/protocol/session.ts'
import type { ServerConnection } from '@hopbine/common/rpc/server-connection.ts'
import { Grace } from './grace.ts'
import { InodeDecisions, QUIET_MS } from './inode-decisions.ts'
import {
  byPlace,
  heldOf,
  messageOf,
  type Opening,
  PIECES_MAX,
  placeOf,
  requireClaims,
  requirePiece,
  requirePieces,
} from './lock-messages.ts'
import { clientOf, type LockSession } from './lock-session.ts'
import { LockSessions } from './lock-sessions.ts'
import type { Remembered } from './remembered-sessions.ts'

const SWEEP_MS = 500
/** A waiter lets others that came before it go first for so long at most, in milliseconds. */
const YIELD_MS = 1_000

const GRANTED: LockAnswer = { outcome: LOCK_OUTCOME.granted, delegation: 0 }
const FULL: LockAnswer = { outcome: LOCK_OUTCOME.full, delegation: 0 }

export class Locks {
  readonly #host: Host
  readonly #remembered: Remembered
  readonly #sessions: LockSessions
  readonly #table = new LockTable(clientOf)
  readonly #inodes = new InodeDecisions()
  readonly #grace: Grace
  readonly #since = new WeakMap<Waiter, number>()
  readonly #stop: () => void
  #nextDelegation: number

  constructor(host: Host, remembered: Remembered, term: number) {
    this.#host = host
    this.#remembered = remembered
    this.#sessions = new LockSessions(host, remembered, term)
    this.#nextDelegation = term * 2 ** 24 + 1
    const untilMs = host.clock.monotonicMs() + LOCK_TERM_MS
    this.#grace = new Grace(remembered.all, untilMs, () => this.#inodes.settleAll())
    this.#stop = host.timers.every(SWEEP_MS, () => this.#sweep())
  }

  /** Sizes for those who watch. */
  get figures(): { held: number; waiting: number; delegations: number; recalls: number; sessions: number } {
    const { delegations, recalls } = this.#inodes
    const { held, waiting } = this.#table
    return { held, waiting, delegations, recalls, sessions: this.#sessions.count }
  }

  stop(): void {
    this.#stop()
  }

  open(
    { incarnation, inodes, opened, unreachable = [] }: Opening,
    connection: ServerConnection,
  ): ResponseOf<typeof openLocks> | Promise<ResponseOf<typeof openLocks>> {
    const known = this.#sessions.find(connection.clientId)
    const repeated = known?.reclaim?.from === incarnation ? known.reclaim : undefined
    if (known !== undefined && (known.incarnation === incarnation || repeated !== undefined)) {
      this.#sessions.caller(connection, known.incarnation)
      // What it said last of its opens may have been lost with its connection.
      this.#sessions.open(known, opened)
      for (const inodeId of known.delegated) this.#remind(inodeId)
      return { incarnation: known.incarnation, lost: repeated?.lost ?? [] }
    }
    requireClaims(inodes)
    if (known !== undefined) this.#endSession(known)
    const isAwaited = incarnation !== 0 && this.#grace.awaits(connection.clientId)
    const lostWith = (claims: typeof inodes) => [...unreachable, ...claims.map(({ inodeId }) => inodeId)]
    // It must not be remembered before it knows of its loss: the next leader would believe these claims.
    if (!isAwaited && inodes.length > 0) return { incarnation, lost: lostWith(inodes) }
    const session = this.#sessions.begin(connection)
    const lost = lostWith(inodes.filter(claim => !this.#claim(session, claim)))
    this.#sessions.open(session, opened)
    this.#grace.heard(connection.clientId)
    const answer = { incarnation: session.incarnation, lost }
    if (isAwaited) session.reclaim = { from: incarnation, lost }
    return session.remembered?.then(() => answer) ?? answer
  }

  /** A command was applied that may concern locks. */
  applied(method: Method<unknown, unknown>, request: unknown): void {
    if (method.id === endSession.id) this.end((request as RequestOf<typeof endSession>).clientId)
  }

  /** The session is dead, or has nothing any more. */
  end(clientId: string): void {
    const session = this.#sessions.find(clientId)
    if (session !== undefined) this.#endSession(session)
    else this.#sessions.forget(clientId)
    this.#grace.heard(clientId)
  }

  renew(incarnation: number, connection: ServerConnection): void {
    const session = this.#sessions.caller(connection, incarnation)
    for (const inodeId of session.delegated) this.#remind(inodeId)
  }

  lock(
    request: RequestOf<typeof lockMethod>,
    connection: ServerConnection,
  ): LockAnswer | Promise<LockAnswer> {
    const { inodeId, piece, number } = request
    requirePiece(piece)
    const session = this.#sessions.caller(connection, request.incarnation)
    session.requests.get(number)?.cancel()
    if (this.#obstacle(session, inodeId) === undefined) return this.#decide(session, request)
    if (session.requests.size >= WAITS_MAX) return FULL
    return this.#whenDecidable(session, inodeId, number, () => this.#decide(session, request))
  }

  unlock(
    { incarnation, inodeId, piece }: { incarnation: number; inodeId: number; piece: LockAnswer['conflict'] },
    connection: ServerConnection,
  ): LockAnswer {
    if (piece === undefined) throw new FsError('INVALID_ARGUMENT', 'nothing to unlock')
    requirePiece(piece)
    const session = this.#sessions.caller(connection, incarnation)
    const own = this.#ownDelegation(session, inodeId)
    if (own !== undefined) return own
    const [place, owner] = [placeOf(inodeId, piece.kind), session.key(piece.owner)]
    const held = this.#table.heldBy(session.clientId)
    const isSplit = ({ start, end }: HeldLock): boolean => start < piece.start && piece.end < end
    if (held >= PIECES_MAX && this.#table.piecesOf(place, owner).some(isSplit)) requirePieces([piece], held)
    this.#table.unlock(place, owner, piece)
    return GRANTED
  }

  test(
    request: Pick<RequestOf<typeof lockMethod>, 'incarnation' | 'inodeId' | 'piece'>,
    connection: ServerConnection,
  ): LockAnswer | Promise<LockAnswer> {
    const { inodeId, piece } = request
    requirePiece(piece)
    const session = this.#sessions.caller(connection, request.incarnation)
    const look = (): LockAnswer => {
      const own = this.#ownDelegation(session, inodeId)
      if (own !== undefined) return own
      this.#inodes.note(inodeId, session.clientId, this.#host.clock.monotonicMs())
      const conflict = this.#table.test(placeOf(inodeId, piece.kind), heldOf(session, piece))
      return conflict === undefined ? GRANTED : this.#refused(session, piece.kind, conflict)
    }
    if (this.#obstacle(session, inodeId) === undefined) return look()
    return this.#whenDecidable(session, inodeId, 0, look)
  }

  cancel(incarnation: number, number: number, connection: ServerConnection): void {
    this.#sessions.caller(connection, incarnation).requests.get(number)?.cancel()
  }

  giveBack(request: RequestOf<typeof returnLocks>, connection: ServerConnection): void {
    const { incarnation, inodeId, delegation, locks } = request
    const session = this.#sessions.caller(connection, incarnation)
    const current = this.#inodes.find(inodeId)?.delegation
    if (current?.session !== session || current.number !== delegation) return
    requirePieces(locks, this.#table.heldBy(session.clientId))
    // Nobody else holds anything of a delegated inode.
    for (const [place, pieces] of byPlace(session, inodeId, locks)) this.#table.noteAll(place, pieces)
    this.#inodes.end(inodeId)
  }

  restore(request: RequestOf<typeof restoreLocks>, connection: ServerConnection): void {
    const { incarnation, inodeId, kind, owner, locks, cancel } = request
    const session = this.#sessions.caller(connection, incarnation)
    requirePiece({ kind, owner, type: 0, pid: 0, ...WHOLE_FILE })
    this.#table.together(() => {
      for (const number of cancel) session.requests.get(number)?.cancel()
    })
    if (this.#inodes.find(inodeId)?.delegation !== undefined) return
    const [place, key] = [placeOf(inodeId, kind), session.key(owner)]
    requirePieces(locks, this.#table.heldBy(session.clientId) - this.#table.piecesOf(place, key).length)
    this.#table.restore(
      place,
      key,
      locks.map(piece => heldOf(session, { ...piece, owner })),
    )
  }

  declareOpens(
    { incarnation, opened, closed }: { incarnation: number; opened: number[]; closed: number[] },
    connection: ServerConnection,
  ): { shared: number[] } | Promise<{ shared: number[] }> {
    const session = this.#sessions.caller(connection, incarnation)
    for (const inodeId of closed) this.#sessions.close(session, inodeId)
    this.#sessions.open(session, opened)
    const answer = () => ({ shared: opened.filter(inodeId => this.#sessions.isShared(session, inodeId)) })
    // Sessions that have not come back yet may have the files mapped.
    const { over } = this.#grace
    return over === undefined || opened.length === 0 ? answer() : over.then(answer)
  }

  #decide(session: LockSession, request: RequestOf<typeof lockMethod>): LockAnswer | Promise<LockAnswer> {
    const { inodeId, piece, wait } = request
    const own = this.#ownDelegation(session, inodeId)
    if (own !== undefined) return own
    const nowMs = this.#host.clock.monotonicMs()
    const { contestedMs } = this.#inodes.note(inodeId, session.clientId, nowMs)
    if (request.delegate && nowMs - contestedMs > QUIET_MS && this.#mayDelegate(session, inodeId)) {
      // Its own locks are known to it; from now on they are nobody else's business.
      this.#table.dropOwnersOf(inodeId, () => true)
      const { number } = this.#inodes.delegate(inodeId, session, this.#nextDelegation++)
      return { outcome: LOCK_OUTCOME.delegated, delegation: number }
    }
    if (this.#table.heldBy(session.clientId) >= LOCKS_MAX) return FULL
    if (wait && session.requests.size >= WAITS_MAX) return FULL
    const place = placeOf(inodeId, piece.kind)
    const wanted = heldOf(session, piece)
    if (wait) return this.#wait(session, place, wanted, request.number)
    const conflict = this.#table.tryLock(place, wanted)
    return conflict === undefined ? GRANTED : this.#refused(session, piece.kind, conflict)
  }

  #wait(
    session: LockSession,
    place: LockPlace,
    wanted: HeldLock,
    number: number,
  ): LockAnswer | Promise<LockAnswer> {
    const { promise, resolve, reject } = Promise.withResolvers<LockAnswer>()
    const request = { cancel: () => (typeof end === 'string' ? undefined : this.#table.cancel(end)) }
    const end = this.#table.lockOrWait(place, wanted, (how: WaitEnd) => {
      session.answered(number, request)
      if (session.isOver)
        reject(new FsError('SESSION_EXPIRED', 'the session ended while it waited for a lock'))
      else resolve({ outcome: LOCK_OUTCOME[how], delegation: 0 })
    })
    if (typeof end === 'string') return { outcome: LOCK_OUTCOME[end], delegation: 0 }
    this.#since.set(end, this.#host.clock.monotonicMs())
    session.requests.set(number, request)
    return promise
  }

  /** What keeps the namenode from deciding now; undefined: nothing. */
  #obstacle(session: LockSession, inodeId: number): Promise<void> | undefined {
    const decision = this.#inodes.find(inodeId)
    const delegation = decision?.delegation
    if (delegation !== undefined) {
      if (delegation.session === session) return undefined
      if (this.#inodes.recall(delegation)) this.#remind(inodeId)
      return delegation.returned
    }
    return decision?.isSettled === true ? undefined : this.#grace.over
  }

  async #whenDecidable<T>(
    session: LockSession,
    inodeId: number,
    number: number,
    decide: () => T | Promise<T>,
  ): Promise<T | LockAnswer> {
    const decision = this.#inodes.of(inodeId)
    const { promise: cancelled, resolve } = Promise.withResolvers<'cancelled'>()
    const request = { cancel: () => resolve('cancelled') }
    if (number !== 0) session.requests.set(number, request)
    decision.pending += 1
    try {
      for (;;) {
        const obstacle = this.#obstacle(session, inodeId)
        if (obstacle === undefined) break
        const first = await Promise.race([obstacle, cancelled])
        if (session.isOver) throw new FsError('SESSION_EXPIRED', 'the session ended while it waited')
        if (first === 'cancelled') return { outcome: LOCK_OUTCOME.cancelled, delegation: 0 }
      }
    } finally {
      decision.pending -= 1
      session.answered(number, request)
    }
    return decide()
  }

  /** Tells a session that others wait for an inode that it decides. */
  #remind(inodeId: number): void {
    const delegation = this.#inodes.find(inodeId)?.delegation
    if (delegation === undefined || !delegation.isRecalled) return
    const { session, number } = delegation
    session.connection.push(PUSH.recallLocks, lockRecall, { inodeId, delegation: number })
    session.connection.flush()
  }

  #mayDelegate(session: LockSession, inodeId: number): boolean {
    const { pending, isSettled } = this.#inodes.of(inodeId)
    if (pending > 0 || session.delegated.size >= DELEGATIONS_MAX || this.#table.hasWaiters(inodeId))
      return false
    if (this.#grace.over !== undefined && !isSettled) return false
    return this.#table.locksOf(inodeId).every(({ lock }) => clientOf(lock.owner) === session.clientId)
  }

  #ownDelegation(session: LockSession, inodeId: number): LockAnswer | undefined {
    const delegation = this.#inodes.find(inodeId)?.delegation
    if (delegation?.session !== session) return undefined
    return { outcome: LOCK_OUTCOME.delegated, delegation: delegation.number }
  }

  #refused(session: LockSession, kind: number, conflict: HeldLock): LockAnswer {
    const isOwn = clientOf(conflict.owner) === session.clientId
    return {
      outcome: LOCK_OUTCOME.refused,
      conflict: messageOf({ kind: kind as LockKind, lock: isOwn ? conflict : { ...conflict, pid: 0 } }),
      delegation: 0,
    }
  }

  /** Takes over what a session held before the restart; false, and nothing, if another has it. */
  #claim(session: LockSession, claim: RequestOf<typeof openLocks>['inodes'][number]): boolean {
    const { inodeId, delegation, locks } = claim
    const decision = this.#inodes.of(inodeId)
    if (decision.delegation !== undefined) return false
    if (delegation !== 0) {
      if (this.#table.locksOf(inodeId).length > 0 || session.delegated.size >= DELEGATIONS_MAX) return false
      this.#inodes.delegate(inodeId, session, delegation)
      decision.isSettled = true
      return true
    }
    const places = byPlace(session, inodeId, locks)
    if (places.some(([place, all]) => this.#table.grantable(place, all).length < all.length)) return false
    for (const [place, pieces] of places) this.#table.noteAll(place, pieces)
    return true
  }

  #endSession(session: LockSession): void {
    session.isOver = true
    this.#table.together(() => {
      for (const request of [...session.requests.values()]) request.cancel()
      this.#table.dropOwners(owner => clientOf(owner) === session.clientId)
    })
    for (const inodeId of [...session.delegated]) this.#inodes.end(inodeId)
    this.#sessions.end(session)
  }

  #sweep(): void {
    const nowMs = this.#host.clock.monotonicMs()
    for (const session of this.#sessions.silent()) this.#endSession(session)
    for (const clientId of this.#grace.late(nowMs)) this.#sessions.forget(clientId)
    this.#table.together(() => {
      for (const waiter of [...this.#table.waiters]) {
        if (!waiter.insists && nowMs - (this.#since.get(waiter) ?? nowMs) > YIELD_MS)
          this.#table.insist(waiter)
      }
    })
    this.#inodes.trim(nowMs)
    this.#remembered.catchUp()
  }
}
