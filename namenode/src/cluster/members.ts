/**
 * The namenodes of a shard's group as one of them knows them: their numbers and where they listen. What a
 * member says of itself counts most, then the command line, then the roster, then what was told at joining.
 * So a member that was away can answer a leader of which its own log knows nothing yet.
 */
import type { MemberId } from '../raft/messages.ts'

export interface Member {
  readonly id: MemberId
  readonly host: string
  readonly port: number
}

/** A row of the roster; see store/tables/roster.ts. */
export interface ListedMember extends Member {
  readonly part: 'voter' | 'observer' | 'leaving' | 'removed'
  readonly replaces: MemberId
  /** Empty while its number is only reserved. */
  readonly key: string
}

export interface MembersOptions {
  readonly self: MemberId
  readonly voters: readonly MemberId[]
  /** From the command line. */
  readonly given: readonly Member[]
  /** What this member was told when it joined. */
  readonly seeds: readonly Member[]
  readonly roster: () => readonly ListedMember[]
}

export class Members {
  readonly self: MemberId
  /** The group's first voters, none for a member that joined; what its log says later counts more. */
  readonly voters: readonly MemberId[]
  readonly #options: MembersOptions
  readonly #introduced = new Map<MemberId, Member>()

  constructor(options: MembersOptions) {
    this.self = options.self
    this.voters = options.voters
    this.#options = options
  }

  /** In order of their numbers. */
  get all(): Member[] {
    const { seeds, roster, given } = this.#options
    const told = [
      ...seeds,
      ...roster().filter(({ key }) => key !== ''),
      ...given,
      ...this.#introduced.values(),
    ]
    const latest = new Map(told.map(({ id, host, port }) => [id, { id, host, port }]))
    return [...latest.values()].filter(({ id }) => !this.isRemoved(id)).sort((a, b) => a.id - b.id)
  }

  get others(): Member[] {
    return this.all.filter(({ id }) => id !== this.self)
  }

  find(id: MemberId): Member | undefined {
    return this.all.find(member => member.id === id)
  }

  /** Also true of the numbers that a restore skipped: the next row behind them is a removed one. */
  isRemoved(id: MemberId): boolean {
    return this.#options.roster().find(row => row.id >= id)?.part === 'removed'
  }

  /** A member, this one included, said where it listens, or another one reaches it there. */
  introduce(member: Member): void {
    this.#introduced.set(member.id, member)
  }
}
