/**
 * Connections that show a person's certificate. TLS has proved that the other end has its key, and nothing
 * more: whose it is stands in the register, under its fingerprint. So whoever signs certificates, the
 * cluster's issuer or an authority outside, cannot let anybody in by that alone.
 */
import { FsError } from '@hopbine/common/base/errors.ts'
import type { TlsPeer } from '@hopbine/common/pki/credentials.ts'
import { PERSON_ROLE } from '@hopbine/common/pki/peer-name.ts'
import type { Person } from '@hopbine/common/protocol/session.ts'
import { type Principal, principalOfPerson } from '@hopbine/common/rpc/principal.ts'
import type { ServerConnection } from '@hopbine/common/rpc/server-connection.ts'
import type { Foundation } from './parts.ts'
import { PERSON_CALLS } from './person-calls.ts'

export class PersonSessions {
  readonly #foundation: Foundation
  /** Those that have asked something, and were good at `#epoch`. */
  readonly #open = new Map<ServerConnection, TlsPeer>()
  /** Rises with every change of rights, so a request costs no look into the register. */
  #epoch = -1

  constructor(foundation: Foundation) {
    this.#foundation = foundation
  }

  /** Throws UNAUTHENTICATED with `details.reason`; UNAVAILABLE at a member that may only be behind. */
  principalOf(peer: TlsPeer, isLeading: boolean): Principal {
    const person = this.#judge(peer)
    if (!(person instanceof FsError)) return { ...principalOfPerson(person), calls: PERSON_CALLS }
    if (isLeading || person.details.reason === 'revoked') throw person
    throw new FsError('UNAVAILABLE', `as far as this member knows, ${person.message}`)
  }

  /** Before each request. False: the connection was ended instead. */
  admits(connection: ServerConnection): boolean {
    const { peer } = connection
    if (peer?.name.role !== PERSON_ROLE) return true
    this.review()
    if (!this.#open.has(connection)) {
      this.#open.set(connection, peer)
      this.#check(connection, peer)
    }
    if (this.#foundation.host.clock.wall().seconds * 1000 >= peer.notAfterMs) {
      // Who has a newer certificate connects again with it, and its calls go on.
      connection.refuse(new FsError('UNAVAILABLE', 'the certificate of this connection has expired'))
    }
    return connection.isOpen
  }

  /** Ends the connections whose certificates were revoked by the commands applied so far. */
  review(): void {
    const epoch = this.#foundation.replica.state.meta.capabilityEpoch
    if (epoch === this.#epoch) return
    this.#epoch = epoch
    for (const [connection, peer] of this.#open) this.#check(connection, peer)
  }

  closed(connection: ServerConnection): void {
    this.#open.delete(connection)
  }

  #check(connection: ServerConnection, peer: TlsPeer): void {
    const verdict = this.#judge(peer)
    if (!(verdict instanceof FsError)) return
    this.#foundation.logger.info({ serial: peer.serialNumber, message: verdict.message }, 'peer-ended')
    connection.refuse(verdict)
  }

  #judge({ fingerprint }: TlsPeer): Person | FsError {
    const { certificates, members } = this.#foundation.replica.state.tenancy
    const row = certificates.byFingerprint.get(fingerprint)
    if (row === undefined)
      return refusal('unknown', 'the platform of this cluster gave out no such certificate')
    const { projectId, userId, commonName, user, reason } = row
    if (row.revokedSeconds > 0)
      return refusal('revoked', `the certificate of ${commonName} was revoked (${reason})`)
    if (members.activeRole.get(projectId, userId) === undefined) {
      return refusal('inactive', `the account ${user} is not active: ask an administrator`)
    }
    return { userId, projectId, managed: false }
  }
}

function refusal(reason: string, sentence: string): FsError {
  return new FsError('UNAUTHENTICATED', sentence, { reason })
}
