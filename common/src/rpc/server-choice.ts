/**
 * Which member of a group a session speaks to next. One leads, and may change at any time: whoever is asked
 * and does not lead says who does, one that is dead or silent is passed over for a while. Members that joined
 * later are learned from the servers. Pure: the clock is the caller's.
 */
import { assert } from '../base/assert.ts'
import type { FsError } from '../base/errors.ts'
import type { TlsDialer } from '../pki/credentials.ts'
import type { ServerGroup } from '../protocol/session.ts'
import type { Address } from './connection.ts'

/** A place where a server may be. */
export interface Seed {
  readonly address: Address
  /** Needed on TCP. */
  readonly token?: string
  /** Its number in the group; absent: not known. */
  readonly member?: number
}

/** What a session shows to members that it was told of. */
export interface Proof {
  readonly token?: string | undefined
  readonly tls?: TlsDialer | undefined
}

/** One that did not answer is not asked again for so long, if there are others, in milliseconds. */
const PASSED_OVER_MS = 1_000

export class ServerChoice {
  readonly #given: readonly Seed[]
  #seeds: readonly Seed[]
  /** What servers said of their numbers; it counts more than what a seed was given with. */
  readonly #numbers = new WeakMap<Seed, number>()
  /** Undefined: no seed is on TCP. */
  readonly #proof: Proof | undefined
  readonly #mayLearn: boolean
  #current: Seed
  readonly #failedMs = new WeakMap<Seed, number>()

  /** `mayLearn`: whether members besides the seeds are spoken to. Default: if a seed is on TCP. */
  constructor(seeds: readonly Seed[], mayLearn?: boolean) {
    assert(seeds.length > 0, 'a session has a server')
    const onTcp = seeds.find(({ address }) => tcpOf(address) !== undefined)
    this.#proof = onTcp && { token: onTcp.token, tls: tcpOf(onTcp.address)?.tls }
    this.#mayLearn = mayLearn ?? onTcp !== undefined
    this.#given = seeds
    this.#seeds = seeds
    this.#current = seeds[0] as Seed
  }

  /** How many there are. */
  get seeds(): number {
    return this.#seeds.length
  }

  /** Whether there is more than one. */
  get isGroup(): boolean {
    return this.#seeds.length > 1
  }

  get current(): Seed {
    return this.#current
  }

  /** Those that were given, then those that were learned. */
  get all(): readonly Seed[] {
    return this.#seeds
  }

  isLearned(seed: Seed): boolean {
    return !this.#given.includes(seed)
  }

  /** A server said who belongs to its group. Learned members that have left are forgotten. */
  learn(from: Seed, { self, members }: ServerGroup): void {
    this.#numbers.set(from, self)
    const seeds = members.flatMap(({ id, host, port }) =>
      id === self ? from : (this.#seedOf(id, host, port) ?? []),
    )
    this.#seeds = [...new Set([...this.#given, ...seeds])]
  }

  /** Adds members that may still be there. */
  recall(members: ServerGroup['members']): void {
    const seeds = members.flatMap(({ id, host, port }) => this.#seedOf(id, host, port) ?? [])
    this.#seeds = [...new Set([...this.#seeds, ...seeds])]
  }

  /** It could not be reached, or broke off. */
  failed(seed: Seed, nowMs: number): void {
    this.#failedMs.set(seed, nowMs)
    if (seed === this.#current) this.#advance(nowMs)
  }

  /** It answered NOT_LEADER. True if it said who leads, and that is somebody else. */
  refused(seed: Seed, { details }: FsError, nowMs: number): boolean {
    if (seed !== this.#current) return true
    const hinted = this.#hinted(details)
    if (hinted === undefined || hinted === seed || this.#isPassedOver(hinted, nowMs)) {
      this.#advance(nowMs)
      return false
    }
    this.#current = hinted
    return true
  }

  #hinted({ leader, host, port }: FsError['details']): Seed | undefined {
    if (typeof leader !== 'number' || leader === 0) return undefined
    if (typeof host === 'string' && typeof port === 'number') return this.#seedOf(leader, host, port)
    return this.#seeds.find(seed => this.#numberOf(seed) === leader)
  }

  /** A Unix socket is known by its member's number, a seed on TCP by its address. */
  #seedOf(member: number, host: string, port: number): Seed | undefined {
    const known = this.#seeds.find(seed => {
      const tcp = tcpOf(seed.address)
      return tcp === undefined ? this.#numberOf(seed) === member : tcp.host === host && tcp.port === port
    })
    if (known !== undefined || !this.#mayLearn) return known
    return provenSeed({ address: { host, port }, member }, this.#proof ?? {})
  }

  #numberOf(seed: Seed): number | undefined {
    return this.#numbers.get(seed) ?? seed.member
  }

  #isPassedOver(seed: Seed, nowMs: number): boolean {
    return nowMs - (this.#failedMs.get(seed) ?? Number.NEGATIVE_INFINITY) < PASSED_OVER_MS
  }

  #advance(nowMs: number): void {
    const at = this.#seeds.indexOf(this.#current)
    const others = [...this.#seeds.slice(at + 1), ...this.#seeds.slice(0, Math.max(at, 0))]
    this.#current = others.find(seed => !this.#isPassedOver(seed, nowMs)) ?? others[0] ?? this.#current
  }
}

/** A seed on TCP with what is to be shown there. The token does not travel where a certificate does. */
export function provenSeed(seed: Seed, { token, tls }: Proof): Seed {
  if (tls !== undefined) return { ...seed, address: { ...seed.address, tls } }
  return token === undefined ? seed : { ...seed, token }
}

function tcpOf(address: Address): Exclude<Address, { path: string }> | undefined {
  return 'path' in address ? undefined : address
}
