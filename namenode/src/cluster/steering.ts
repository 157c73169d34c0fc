/**
 * What a leader does next to bring Raft's configuration to what the roster asks for. Pure, and without any
 * memory of its own, so that the next leader goes on where this one stopped.
 */
import {
  type Configuration,
  hasQuorum,
  makeConfiguration,
  membersOf,
  sameMembers,
} from '../raft/configuration.ts'
import type { MembershipChange } from '../raft/membership.ts'
import type { MemberId } from '../raft/messages.ts'
import type { ListedMember } from './members.ts'

export interface GroupView {
  readonly leader: MemberId
  /** Committed, and not joint. */
  readonly configuration: Configuration
  /** In order of id, with a row for each member of the configuration. */
  readonly roster: readonly ListedMember[]
  /** It answers and has the log; true of the leader. */
  isLevel(id: MemberId): boolean
}

export type Step =
  | { readonly kind: 'change'; readonly change: MembershipChange }
  | { readonly kind: 'hand-over'; readonly to: MemberId }
  /** These have left the configuration: their rows shall say so. */
  | { readonly kind: 'note-left'; readonly left: MemberId[] }

/** Undefined if nothing is to be done, or nothing can be done safely now. */
export function nextStep(view: GroupView): Step | undefined {
  const { configuration, roster, isLevel } = view
  const { voters } = configuration
  const joined = roster.filter(({ key, part }) => key !== '' && part !== 'removed')
  const settled = joined.filter(({ id, part }) => voters.includes(id) || (part === 'observer' && isLevel(id)))
  const leaves = ({ id, part }: ListedMember): boolean =>
    part === 'leaving' || settled.some(({ replaces }) => replaces === id)
  const left = idsOf(joined.filter(row => leaves(row) && !membersOf(configuration).includes(row.id)))
  if (left.length > 0) return { kind: 'note-left', left }
  const staying = joined.filter(row => !leaves(row))
  // A newcomer gets the log first, and a vote when it has caught up (thesis 4.2.1).
  const learners = idsOf(staying).filter(id => !voters.includes(id))
  if (!sameMembers(learners, configuration.learners)) return { kind: 'change', change: { voters, learners } }
  const ready = staying.filter(({ id, part }) => part === 'voter' && (voters.includes(id) || isLevel(id)))
  const wanted = idsOf(ready).filter(id => !ready.some(({ replaces }) => replaces === id))
  return changeOfVoters(view, wanted)
}

function changeOfVoters({ leader, configuration, isLevel }: GroupView, wanted: MemberId[]): Step | undefined {
  if (sameMembers(wanted, configuration.voters)) return undefined
  // A configuration is in force at once: one without a living majority would stop the group.
  if (!hasQuorum(makeConfiguration(wanted), isLevel)) return undefined
  const learners = configuration.learners.filter(id => !wanted.includes(id))
  if (wanted.includes(leader)) return { kind: 'change', change: { voters: wanted, learners } }
  // A leader that leaves hands over first, which spares the group an election time.
  const to = wanted.find(id => configuration.voters.includes(id) && isLevel(id))
  if (to !== undefined) return { kind: 'hand-over', to }
  return { kind: 'change', change: { voters: [...wanted, leader], learners } }
}

function idsOf(rows: readonly ListedMember[]): MemberId[] {
  return rows.map(({ id }) => id)
}
