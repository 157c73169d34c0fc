/** The leader's side of the state check: puts checks into the log, collects the digests, and acts on them. */
import { FsError } from '@hopbine/common/base/errors.ts'
import {
  type Comparison,
  FIRST_ROW,
  rebuildState,
  type StateCursor,
  type StateDigest,
  stateDigest,
} from '@hopbine/common/protocol/replicas.ts'
import { checkState } from '../../operations/check-state.ts'
import { membersOf } from '../../raft/configuration.ts'
import type { MemberId } from '../../raft/messages.ts'
import type { Foundation } from '../parts.ts'
import type { Peers } from './peers.ts'
import type { StateDigests } from './state-digests.ts'
import { type Difference, judge } from './verdict.ts'

/** A check is due after so many entries or so many milliseconds, whichever comes first. */
export interface CheckPace {
  readonly entries: number
  readonly ms: number
}

export const CHECK_PACE: CheckPace = { entries: 4096, ms: 30_000 }

export interface StateCheckOptions {
  readonly foundation: Foundation
  readonly peers: Peers
  readonly digests: StateDigests
  readonly pace: CheckPace
  /** This member itself is outvoted. */
  readonly onDiffers: (index: number, what: string) => void
}

export class StateCheck {
  readonly #options: StateCheckOptions
  #cursor = FIRST_ROW
  #last: { readonly index: number; readonly ms: number }
  #isRunning = false
  checks = 0
  /** Members found to differ. */
  alarms = 0
  /** A difference that no majority has decided: its slice is checked again until one does. */
  undecided: { readonly from: StateCursor; readonly what: string } | undefined

  constructor(options: StateCheckOptions) {
    this.#options = options
    this.#last = this.#now()
  }

  /** Compares the next slice if that is due. Only the leader calls it. */
  async look(): Promise<void> {
    const { entries, ms } = this.#options.pace
    if (this.#options.foundation.replica.state.roster.version < checkState.method.since) return
    const now = this.#now()
    if (this.#isRunning || (now.index - this.#last.index < entries && now.ms - this.#last.ms < ms)) return
    this.#last = now
    this.#isRunning = true
    try {
      const again = this.undecided?.from
      const { next = FIRST_ROW } = await this.compare(again ?? this.#cursor, [])
      if (again === undefined) this.#cursor = next
    } finally {
      this.#isRunning = false
    }
  }

  /** Throws what a proposal does, and INVALID_ARGUMENT for a cursor that is none. */
  async compare(from: StateCursor, without: readonly MemberId[]): Promise<Comparison> {
    const { foundation, peers, digests } = this.#options
    const { replica } = foundation
    const self = replica.leader
    const { index } = await replica.proposeOwn<{ index: number }>(checkState, from)
    const own = digests.at(index)
    const { configuration } = replica.consensus
    const found = new Map<MemberId, StateDigest>([[self, own]])
    const findings: Comparison['findings'] = []
    const collect = async (member: MemberId): Promise<void> => {
      const answer = await peers.ask(member, stateDigest, { index })
      if (!(answer instanceof FsError) && answer.format === own.format) found.set(member, answer)
      else {
        const reason = answer instanceof FsError ? answer.message : 'it runs another version'
        findings.push({ member, sentence: `Member ${member} was not compared: ${reason}.` })
      }
    }
    await Promise.all(
      membersOf(configuration)
        .filter(id => id !== self && !without.includes(id))
        .map(collect),
    )
    this.checks += 1
    const differences = judge(found, configuration.voters)
    const open = [...differences.values()].find(({ isOutvoted }) => !isOutvoted)
    if (open !== undefined) this.undecided = { from, what: open.what }
    else if (from === this.undecided?.from) this.undecided = undefined
    for (const [member, difference] of differences) {
      findings.push({ member, sentence: await this.#act(member, index, difference) })
    }
    const outvoted = differences.get(self)
    // After the answer has left: stepping down ends the connection of whoever asked.
    if (outvoted?.isOutvoted) setImmediate(() => this.#options.onDiffers(index, outvoted.what))
    const equal = [...found.keys()].filter(id => !differences.has(id)).sort((a, b) => a - b)
    return { rows: own.rows, next: own.next, equal, findings }
  }

  async #act(member: MemberId, index: number, { what, isOutvoted }: Difference): Promise<string> {
    const { foundation, peers } = this.#options
    this.alarms += 1
    foundation.logger.error({ member, index, what }, isOutvoted ? 'replica-differs' : 'replicas-disagree')
    if (!isOutvoted) {
      const advice = 'start all voters, or replace the one that is wrong'
      return `Member ${member} differs ${what}, and no majority agrees: ${advice}.`
    }
    const told =
      member === foundation.members?.self || (await peers.ask(member, rebuildState, { index, what }))
    const outcome =
      told instanceof FsError ? `it could not be told (${told.message}), verify again` : 'it is being rebuilt'
    return `Member ${member} differs from the majority ${what}: ${outcome}.`
  }

  #now(): { index: number; ms: number } {
    const { replica, host } = this.#options.foundation
    return { index: replica.machine.appliedIndex, ms: host.clock.monotonicMs() }
  }
}
