/** Counts the connections that people open with their own certificates, so that nobody takes them all. */
import type { Socket } from 'node:net'
import { FsError } from '../base/errors.ts'

/** Connections of one account to one server, over all its projects. */
export const ACCOUNT_CONNECTIONS_MAX = 256

export class AccountConnections {
  readonly #sockets = new Map<number, Set<Socket>>()

  /** Counts the socket until it closes. Throws BUSY. */
  add(userId: number, socket: Socket): void {
    const sockets = this.#sockets.get(userId) ?? new Set()
    if (sockets.size >= ACCOUNT_CONNECTIONS_MAX) {
      throw new FsError('BUSY', `this account has ${ACCOUNT_CONNECTIONS_MAX} connections: close some`)
    }
    this.#sockets.set(userId, sockets.add(socket))
    socket.once('close', () => {
      sockets.delete(socket)
      if (sockets.size === 0) this.#sockets.delete(userId)
    })
  }
}
