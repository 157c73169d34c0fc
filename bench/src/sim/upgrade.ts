/**
 * A rolling upgrade in the middle of all other faults. The founders begin with an old program that knows no
 * `rename`, and an operator restarts one after the other with the new one. Leaders raise the cluster version
 * by the real rules; a member that meets a command which it does not know is a violation.
 */
import { commonVersion, isAllowed } from '@hopbine/namenode/raft/cluster-version.ts'
import { membersOf } from '@hopbine/namenode/raft/configuration.ts'
import type { MemberId } from '@hopbine/namenode/raft/messages.ts'
import { Chance } from './chance.ts'
import { encodeContent } from './content.ts'
import type { Group } from './group.ts'
import type { SimulatedMember, Surroundings } from './simulated-member.ts'
import { Violation } from './violation.ts'

const OLD = 1
const NEW = 2
/** Stands in the log for the command that raises the cluster version. */
const RAISE = -3
const LOOK_MS = 500

export class Upgrade {
  readonly #world: Surroundings
  readonly #group: Group
  /** Members that run the old program. */
  readonly #old: Set<MemberId>
  restarts = 0

  /** All restarts are over after `withinMs`. */
  constructor(world: Surroundings, group: Group, seed: number, withinMs: number) {
    this.#world = world
    this.#group = group
    this.#old = new Set(group.members.map(({ id }) => id))
    const chance = new Chance(seed)
    const turnMs = withinMs / this.#old.size
    for (const [turn, member] of group.members.entries()) {
      world.time.after((turn + chance.between(0, 0.5)) * turnMs, () =>
        this.#restart(member, chance.between(0, 0.5) * turnMs),
      )
    }
    this.#lookLater()
  }

  mayPropose({ state }: SimulatedMember, content: number): boolean {
    return isAllowed(this.#sinceOf(content), state.version)
  }

  noteApplied({ id, state }: SimulatedMember, content: number): void {
    if (this.#sinceOf(content) > this.#versionOf(id)) {
      throw new Violation('unknown command', `member ${id} runs the old program and meets a new command`)
    }
    if (content === RAISE) state.version = NEW
  }

  /** After the quiet time. */
  checkDone(): void {
    const { leader } = this.#group
    if (leader === undefined || this.#commonAt(leader) <= leader.state.version) return
    throw new Violation('liveness', 'every member was upgraded, and the cluster version did not rise')
  }

  #sinceOf(content: number): number {
    return content === RAISE || this.#world.writeOf(content)?.call.f === 'rename' ? NEW : OLD
  }

  #versionOf(id: MemberId): number {
    return this.#old.has(id) ? OLD : NEW
  }

  #restart(member: SimulatedMember, forMs: number): void {
    this.#old.delete(member.id)
    if (member.core === undefined) return
    this.restarts += 1
    member.crash()
    this.#world.time.after(forMs, () => {
      if (member.core === undefined && !member.isWiped) member.start()
    })
  }

  #commonAt({ core }: SimulatedMember): number {
    const heard = (id: MemberId): number => (this.#group.memberOf(id)?.core ? this.#versionOf(id) : 0)
    return core?.role === 'leader' && !core.isChanging ? commonVersion(core.configuration, heard) : 0
  }

  #lookLater(): void {
    this.#world.time.after(LOOK_MS, () => {
      for (const member of this.#group.up)
        if (member.state.version < NEW) member.run(() => this.#raise(member))
      this.#lookLater()
    })
  }

  #raise(member: SimulatedMember): void {
    const { core } = member
    if (core === undefined || this.#commonAt(member) < NEW) return
    core.propose(encodeContent(RAISE))
    // Whoever is outside the group now can only enrol with the new program.
    for (const id of this.#old) if (!membersOf(core.configuration).includes(id)) this.#old.delete(id)
  }
}
