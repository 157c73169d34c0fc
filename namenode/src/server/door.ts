/**
 * Where requests come in: says who is at the other end, takes messages of other members, answers what any
 * member answers, and hands all else to the service while this namenode leads. While it does not, callers are
 * told who does.
 */

import { timingSafeEqual } from 'node:crypto'
import { hostname, userInfo } from 'node:os'
import { FsError } from '@hopbine/common/base/errors.ts'
import type { TlsPeer } from '@hopbine/common/pki/credentials.ts'
import { PERSON_ROLE } from '@hopbine/common/pki/peer-name.ts'
import { MEMBER_READS, memberRead } from '@hopbine/common/protocol/member-reads.ts'
import { namenodeAddresses } from '@hopbine/common/protocol/person-certificates.ts'
import { groupStatus, tellMember } from '@hopbine/common/protocol/raft.ts'
import type { HelloRequest, ServerGroup } from '@hopbine/common/protocol/session.ts'
import { type Principal, requireCall } from '@hopbine/common/rpc/principal.ts'
import type { AnswerGate, RpcService, Transport } from '@hopbine/common/rpc/server.ts'
import type { RequestHeader, ServerConnection } from '@hopbine/common/rpc/server-connection.ts'
import type { Reader } from '@hopbine/common/wire/reader.ts'
import { messageOf } from '../cluster/wire-message.ts'
import { type MemberId, NOBODY } from '../raft/messages.ts'
import { type CareConfig, MemberCare } from './care/member-care.ts'
import { Certificates } from './certificates.ts'
import { DATANODE_CALLS, REMOVED_MEMBER_CALLS } from './datanode-calls.ts'
import { dispatchGroupCall } from './group/group-calls.ts'
import { groupReport } from './group-report.ts'
import type { Foundation, Parts } from './parts.ts'
import { PersonSessions } from './person-sessions.ts'
import { ReadGate } from './read-gate.ts'
import { Service } from './service.ts'

export class Door implements RpcService {
  readonly clusterId: string
  readonly care: MemberCare
  readonly #foundation: Foundation
  readonly #operator: Principal
  readonly #certificates: Certificates
  readonly #people: PersonSessions
  #ownAddress: { host: string; port: number } | undefined
  #service: Service | undefined
  #parts: Parts | undefined
  #gate: ReadGate | undefined
  /** Connections of other members. */
  readonly #members = new WeakSet<ServerConnection>()
  /** Connections that have asked for more than a sign of life. */
  readonly #callers = new WeakSet<ServerConnection>()
  /** When each other member was heard last, on the monotonic clock. */
  readonly #heardMs = new Map<MemberId, number>()

  constructor(foundation: Foundation, config: CareConfig) {
    this.care = new MemberCare(config, foundation, this)
    this.#foundation = foundation
    this.clusterId = foundation.replica.state.meta.clusterId
    const report = (event: string, fields: Record<string, unknown>): void => this.report(event, fields)
    this.#certificates = new Certificates(foundation.credentials, report)
    this.#people = new PersonSessions(foundation)
    const { username } = userInfo()
    this.#operator = { user: username, groups: [username], superuser: true }
  }

  /** What serves now; undefined while another member leads. */
  get leading(): Parts | undefined {
    return this.#parts
  }

  /** A member of a group never answers for a leadership that may be over. */
  get gate(): AnswerGate | undefined {
    return this.#gate
  }

  get ownGroup(): ServerGroup | undefined {
    const { members, credentials } = this.#foundation
    return members && { self: members.self, members: members.all, takesTls: credentials !== undefined }
  }

  listensAt(host: string, port: number): void {
    this.#ownAddress = { host: host === '0.0.0.0' || host === '::' ? hostname() : host, port }
  }

  lead(parts: Parts): void {
    const { replica, members } = this.#foundation
    this.#parts = parts
    this.#service = new Service(parts)
    if (members !== undefined) this.#gate = new ReadGate(done => replica.confirmLeading(done))
  }

  /** Answers what served until now. */
  follow(): Parts | undefined {
    const parts = this.#parts
    this.#service?.end()
    this.#service = undefined
    this.#parts = undefined
    this.#gate = undefined
    return parts
  }

  /** A client's connection is of use only at the leader. One that has asked nothing may be a member's. */
  isClients(connection: ServerConnection): boolean {
    return this.#callers.has(connection) && !this.#members.has(connection)
  }

  /** Whether a namenode's certificate belongs to no present member, but did to one that was removed. */
  isOfRemovedMember(peer: TlsPeer | undefined): boolean {
    return (
      peer?.name.role === 'namenode' &&
      this.#foundation.replica.state.roster.isFormerCertificate(peer.name.id)
    )
  }

  /** What whoever needs the leader is told. */
  notLeader(): FsError {
    const { replica, members } = this.#foundation
    const { leader } = replica
    const member = members?.find(leader)
    // A member that has won its election and not yet begun to serve knows of no better one.
    if (member === undefined || leader === NOBODY || leader === members?.self) {
      return new FsError('NOT_LEADER', 'the group has no leader that serves yet', { leader: NOBODY })
    }
    const { host, port } = member
    return new FsError('NOT_LEADER', `member ${leader} at ${host}:${port} leads`, { leader, host, port })
  }

  authenticate(hello: HelloRequest, transport: Transport, peer?: TlsPeer): Principal {
    // The socket lies in a folder that only the operator can enter.
    if (transport === 'unix') return this.#operator
    if (transport === 'tls') return this.#principalOf(peer)
    const given = Buffer.from(hello.token ?? '')
    const wanted = Buffer.from(this.#foundation.token)
    if (given.length !== wanted.length || !timingSafeEqual(given, wanted)) {
      throw new FsError('UNAUTHENTICATED', 'TCP connections need the token of HOME/secrets/rpc.token')
    }
    return this.#operator
  }

  /** A node's certificate has been verified by now; a person's is looked up. */
  #principalOf(peer: TlsPeer | undefined): Principal {
    if (peer === undefined) {
      const details = { reason: 'none' }
      throw new FsError('UNAUTHENTICATED', 'TLS connections need a certificate of the cluster', details)
    }
    const { role } = peer.name
    if (role === PERSON_ROLE) return this.#people.principalOf(peer, this.#service !== undefined)
    if (this.isOfRemovedMember(peer)) {
      return { user: 'removed-member', groups: ['datanode'], superuser: true, calls: REMOVED_MEMBER_CALLS }
    }
    if (role === 'namenode') return this.#operator
    if (role !== 'datanode') throw new FsError('UNAUTHENTICATED', `no ${role} is let in`, { reason: 'role' })
    return { user: 'datanode', groups: ['datanode'], superuser: true, calls: DATANODE_CALLS }
  }

  /** Newcomers have no certificate yet. */
  admit(connection: ServerConnection, header: { id: number; method: number }, payload: Reader): boolean {
    return this.#certificates.admit(connection, header, payload)
  }

  index(): number {
    return this.#foundation.replica.machine.appliedIndex
  }

  dispatch(connection: ServerConnection, header: RequestHeader, payload: Reader): void {
    if (!this.#people.admits(connection)) return
    this.#callers.add(connection)
    this.#requireShard(header.shard)
    if (header.method === groupStatus.id) return this.#groupStatus(connection, header)
    if (header.method === namenodeAddresses.id) return this.#addresses(connection, header)
    if (header.method === memberRead.id) return this.#memberRead(connection, header, payload)
    if (this.care.dispatch(connection, header, payload)) return
    if (dispatchGroupCall(this.#foundation, connection, header, payload)) return
    if (this.#certificates.dispatch(connection, header, payload)) return
    if (this.#service === undefined) throw this.notLeader()
    this.#service.dispatch(connection, header, payload)
  }

  told(
    connection: ServerConnection,
    header: { method: number; shard: number; principal: Principal },
    payload: Reader,
  ): void {
    const { members, replica, host } = this.#foundation
    if (header.method !== tellMember.id || members === undefined) {
      throw new FsError('UNKNOWN_METHOD', `nobody takes method ${header.method} without an answer`)
    }
    if (!header.principal.superuser) throw new FsError('NOT_PERMITTED', 'members speak as superusers')
    this.#requireShard(header.shard)
    if (header.principal.calls === REMOVED_MEMBER_CALLS) return
    this.#members.add(connection)
    const message = messageOf(tellMember.request.decode(payload).message)
    // The member that had this address before is spoken to until it has been replaced.
    if (message.to !== members.self) return
    // One from before a restore may lead a later term of another history.
    if (members.isRemoved(message.from)) return
    this.#heardMs.set(message.from, host.clock.monotonicMs())
    if (this.care.room.takes(message)) replica.step(message)
  }

  closed(connection: ServerConnection): void {
    this.#people.closed(connection)
    this.#service?.closed(connection)
  }

  report(event: string, fields: Record<string, unknown>): void {
    this.#foundation.logger.info(fields, event)
  }

  /** Sends the answers of a batch of applied commands. */
  applied(): void {
    this.#service?.applied()
    this.#people.review()
    this.care.catchUp.applied()
  }

  #addresses(connection: ServerConnection, header: RequestHeader): void {
    if (this.#ownAddress === undefined) throw new FsError('UNAVAILABLE', 'the namenode is starting')
    const servers = this.#foundation.members?.all ?? [this.#ownAddress]
    connection.respondAtOnce(header, namenodeAddresses.response, { servers })
  }

  /** The leader answers it like any read. */
  #memberRead(connection: ServerConnection, outer: RequestHeader, payload: Reader): void {
    const { method, ...freshness } = memberRead.request.decode(payload)
    if (!MEMBER_READS.has(method))
      throw new FsError('INVALID_ARGUMENT', `method ${method} has no weaker level`)
    requireCall(outer.principal, method)
    const header = { ...outer, method }
    if (this.#service === undefined) this.care.reads.dispatch(connection, header, payload, freshness)
    else this.#service.dispatch(connection, header, payload)
  }

  #requireShard(asked: number): void {
    const { shard } = this.#foundation.replica.state.meta
    if (asked !== shard) throw new FsError('WRONG_SHARD', `this is shard ${shard}, not ${asked}`, { shard })
  }

  /** Sent at once by any member: it speaks of the member itself. */
  #groupStatus(connection: ServerConnection, header: RequestHeader): void {
    if (!header.principal.superuser) throw new FsError('NOT_PERMITTED', 'groupStatus is for superusers')
    const report = groupReport(this.#foundation, this.#service !== undefined, this.#heardMs)
    connection.respondAtOnce(header, groupStatus.response, { ...report, troubles: this.care.sentences })
  }
}
