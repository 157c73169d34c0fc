/**
 * Carries messages between the members of any number of groups. Each other namenode has two lanes, whatever
 * the number of groups shared with it: one for what carries the log, one for all else, so that heartbeats and
 * votes never wait behind a big batch. All groups tick in the same turn of the event loop, so their
 * heartbeats to one namenode leave in one write.
 */
import type { Timers } from '@hopbine/common/base/host.ts'
import type { Logger } from '@hopbine/common/base/log.ts'
import type { TlsDialer } from '@hopbine/common/pki/credentials.ts'
import { introduceMember } from '@hopbine/common/protocol/members.ts'
import type { MemberId, Message } from '../raft/messages.ts'
import type { Member, Members } from './members.ts'
import { PeerLane } from './peer-lane.ts'
import { wireMessage } from './wire-message.ts'

export interface TransportOptions {
  readonly token: string
  /** Members are reached over TLS; undefined: with the token. */
  readonly tls: TlsDialer | undefined
  readonly clusterId: string
  readonly logger: Logger
  readonly timers: Timers
}

/** This namenode's member of one group. */
export interface CarriedGroup {
  readonly members: Members
  onTick(): void
  /** A connection to a member broke that stood before. */
  onGone(id: MemberId): void
  /** Another member knows that this one was removed. */
  onRemoved(): void
}

/** Bytes under way to one namenode: of the log more than a window, of the rest some thousand messages. */
const LOG_BYTES_MAX = 32 * 1024 * 1024
const CONTROL_BYTES_MAX = 1024 * 1024
/** A member counts time in ticks of so many milliseconds; it stands for election after ten to twenty. */
const TICK_MS = 50
const INTRODUCTION_TICKS = 20

interface Peer {
  readonly control: PeerLane
  readonly log: PeerLane
}

interface Route {
  readonly peer: Peer
  /** Newest cluster version that the member accepts; 0 until it has said so on this connection. */
  version: number
}

interface Attached {
  readonly group: CarriedGroup
  routes: Map<MemberId, Route>
}

export class Transport {
  readonly #options: TransportOptions
  /** By address. */
  readonly #peers = new Map<string, Peer>()
  /** By shard. */
  readonly #groups = new Map<number, Attached>()
  readonly #cancelTicks: () => void
  #ticks = 0
  #isTicking = false

  constructor(options: TransportOptions) {
    this.#options = options
    this.#cancelTicks = options.timers.every(TICK_MS, () => this.#tick())
  }

  /** Messages to present members that were not sent. */
  get dropped(): number {
    let dropped = 0
    for (const { control, log } of this.#peers.values()) dropped += control.dropped + log.dropped
    return dropped
  }

  attach(shard: number, group: CarriedGroup): void {
    this.#groups.set(shard, { group, routes: new Map() })
    this.reroute()
  }

  /** Members came, went or moved: opens the lanes that are missing and closes those that nobody needs. */
  reroute(): void {
    const needed = new Set<Peer>()
    for (const attached of this.#groups.values()) {
      const before = attached.routes
      attached.routes = new Map()
      for (const member of attached.group.members.others) {
        const peer = this.#peerAt(member)
        const known = before.get(member.id)
        attached.routes.set(member.id, known?.peer === peer ? known : { peer, version: 0 })
        needed.add(peer)
      }
    }
    for (const [address, peer] of this.#peers) {
      if (needed.has(peer)) continue
      this.#peers.delete(address)
      peer.control.close()
      peer.log.close()
    }
  }

  /** The newest cluster version that another member accepts; 0 while it is not reached. */
  versionOf(shard: number, id: MemberId): number {
    return this.#groups.get(shard)?.routes.get(id)?.version ?? 0
  }

  /** Encodes the message before it returns; it may get lost. One to a member that nobody knows does. */
  send(shard: number, message: Message): void {
    const peer = this.#groups.get(shard)?.routes.get(message.to)?.peer
    // One that only asks must not overtake one with entries: it would be refused for what is on its way.
    const lane = message.type === 'append' ? peer?.log : peer?.control
    lane?.send(shard, wireMessage(message))
  }

  /**
   * What was sent leaves now, not a turn later. Except in the turn of a tick, whose heartbeats share a write.
   */
  flush(): void {
    if (this.#isTicking) return
    for (const { control, log } of this.#peers.values()) {
      control.connection?.flush()
      log.connection?.flush()
    }
  }

  close(): void {
    this.#cancelTicks()
    this.#groups.clear()
    this.reroute()
  }

  #tick(): void {
    for (const { group } of this.#groups.values()) group.onTick()
    this.#isTicking = true
    setImmediate(() => {
      this.#isTicking = false
    })
    this.#ticks += 1
    if (this.#ticks % INTRODUCTION_TICKS !== 0) return
    for (const peer of this.#peers.values()) this.#introduceTo(peer)
  }

  #peerAt({ host, port }: Member): Peer {
    const address = `${host}:${port}`
    const known = this.#peers.get(address)
    if (known !== undefined) return known
    const laneOf = (lane: string, queuedBytesMax: number): PeerLane => {
      let wasOpen: boolean | undefined
      const onChange = (isOpen: boolean, reason: string): void => {
        if (isOpen === wasOpen) return
        if (isOpen) this.#introduceTo(peer)
        else if (wasOpen) this.#noteGone(peer)
        wasOpen = isOpen
        const event = isOpen ? 'member-reached' : 'member-away'
        this.#options.logger.info({ address, lane, ...(isOpen ? {} : { reason }) }, event)
      }
      return new PeerLane({ ...this.#options, peer: { host, port }, queuedBytesMax, onChange })
    }
    const peer: Peer = { control: laneOf('control', CONTROL_BYTES_MAX), log: laneOf('log', LOG_BYTES_MAX) }
    this.#peers.set(address, peer)
    return peer
  }

  *#routesTo(peer: Peer) {
    for (const [shard, { group, routes }] of this.#groups) {
      for (const [id, route] of routes) if (route.peer === peer) yield { shard, group, id, route }
    }
  }

  #noteGone(peer: Peer): void {
    for (const { group, id, route } of this.#routesTo(peer)) {
      route.version = 0
      group.onGone(id)
    }
  }

  #introduceTo(peer: Peer): void {
    const { connection, version } = peer.control
    if (connection === undefined) return
    for (const { shard, group, id, route } of this.#routesTo(peer)) {
      const from = group.members.find(group.members.self)
      if (version < introduceMember.since) route.version = version
      if (version < introduceMember.since || from === undefined) continue
      connection.call(introduceMember, { from, to: id }, { shard }).then(
        answer => {
          route.version = answer.version
          for (const other of answer.reached) {
            if (other.id !== from.id && this.versionOf(shard, other.id) === 0) group.members.introduce(other)
          }
          if (answer.isRemoved) group.onRemoved()
        },
        ({ message }: Error) => this.#options.logger.debug({ member: id, message }, 'not-introduced'),
      )
    }
  }
}
