/** Pieces of locks as messages, and what must hold for them. */
import { FsError } from '@hopbine/common/base/errors.ts'
import { LOCK_END, LOCK_TYPE, type LockType } from '@hopbine/common/locks/lock-pieces.ts'
import { type HeldLock, LOCK_KIND, type LockKind, type LockPlace } from '@hopbine/common/locks/lock-queue.ts'
import { LOCKS_MAX, type LockPieceMessage, type openLocks } from '@hopbine/common/protocol/locks.ts'
import type { RequestOf } from '@hopbine/common/protocol/method.ts'
import { type LockSession, ownerOf } from './lock-session.ts'

/** Longest name of an owner, in characters. */
const OWNER_MAX = 64

/** Throws INVALID_ARGUMENT for what no lock can be. */
export function requirePiece({ kind, owner, type, start, end }: LockPieceMessage): void {
  const isKnown = kind <= LOCK_KIND.flock && type <= LOCK_TYPE.write
  const isRange = start >= 0 && start <= end && end <= LOCK_END
  if (isKnown && isRange && owner !== '' && owner.length <= OWNER_MAX) return
  throw new FsError('INVALID_ARGUMENT', `no lock: kind ${kind}, type ${type}, bytes ${start} to ${end}`)
}

/**
 * Pieces of one session, however it came by them. An honest one passes `LOCKS_MAX` a little, by unlocking the
 * middle of a piece or by waits that are granted later, and must still be able to report what it holds.
 */
export const PIECES_MAX = 2 * LOCKS_MAX

/** Throws INVALID_ARGUMENT unless all are locks and a session that holds `held` others has room for them. */
export function requirePieces(pieces: readonly LockPieceMessage[], held: number): void {
  if (pieces.length > 0 && held + pieces.length > PIECES_MAX) {
    throw new FsError('INVALID_ARGUMENT', `a session holds at most ${PIECES_MAX} locked ranges: unlock some`)
  }
  for (const piece of pieces) requirePiece(piece)
}

/** `unreachable`: inodes whose claims were taken out, because the caller may not open them any more. */
export type Opening = RequestOf<typeof openLocks> & { readonly unreachable?: readonly number[] }

/** Throws INVALID_ARGUMENT for what no session can have held. */
export function requireClaims(inodes: Opening['inodes']): void {
  const pieces = inodes.flatMap(({ locks }) => locks)
  requirePieces(pieces, 0)
  if (new Set(inodes.map(({ inodeId }) => inodeId)).size < inodes.length) {
    throw new FsError('INVALID_ARGUMENT', 'an inode is claimed twice')
  }
}

/** A session's pieces of one inode, by kind. */
export function byPlace(
  session: LockSession,
  inodeId: number,
  pieces: readonly LockPieceMessage[],
): [LockPlace, HeldLock[]][] {
  return [...Map.groupBy(pieces, ({ kind }) => kind)].map(([kind, ofKind]) => [
    placeOf(inodeId, kind),
    ofKind.map(piece => heldOf(session, piece)),
  ])
}

export function placeOf(inodeId: number, kind: number): LockPlace {
  return { inodeId, kind: kind as LockKind }
}

export function heldOf(session: LockSession, piece: LockPieceMessage): HeldLock {
  const { owner, type, start, end, pid } = piece
  return { owner: session.key(owner), type: type as LockType, start, end, pid }
}

export function messageOf({ kind, lock }: { kind: LockKind; lock: HeldLock }): LockPieceMessage {
  const { owner, type, start, end, pid } = lock
  return { kind, owner: ownerOf(owner), type, start, end, pid }
}
