/** What monitoring sees of one member of one group: its figures, labelled by shard, and the two probes. */
import { membersOf } from '../../raft/configuration.ts'
import type { Foundation } from '../parts.ts'
import type { MemberCare } from './member-care.ts'

const ROLES = ['follower', 'pre-candidate', 'candidate', 'leader', 'observer']

export function addGroupMetrics(
  { metrics, replica, members, snapshots }: Foundation,
  care: MemberCare,
): void {
  const group = metrics.ofGroup(replica.state.meta.shard)
  const firstTerm = replica.term
  group.gauge('term', 'Term of the group.', () => replica.term)
  group.gauge('leader', 'Member that leads; 0: not known.', () => replica.leader)
  group.gauges('role', '1 for the role of this member.', 'role', () => {
    const { role, configuration } = replica.consensus
    const own = configuration.learners.some(id => id === members?.self) ? 'observer' : role
    return ROLES.map(name => [name, name === own])
  })
  group.counter('elections_total', 'Terms begun since this member started.', () => replica.term - firstTerm)
  group.gauge(
    'commit_lag_entries',
    'In the log here and not yet committed.',
    () => replica.consensus.lastIndex - replica.consensus.committed,
  )
  group.gauge(
    'apply_lag_entries',
    'Committed and not yet applied.',
    () => replica.consensus.committed - replica.machine.appliedIndex,
  )
  group.gauge('proposals_in_flight', 'Proposed here and not yet applied.', () => replica.pending)
  group.gauges('member_lag_entries', 'At the leader: not yet stored by a member.', 'member', () => {
    const { configuration, lastIndex, matchedOf } = replica.consensus
    if (!replica.isLeader || members === undefined) return []
    return membersOf(configuration).map(id => [String(id), lastIndex - matchedOf(id)])
  })
  group.gauge('snapshot_bytes', 'Size of the snapshot being fetched.', () => snapshots?.progress.bytes ?? 0)
  group.gauge('snapshot_stored_bytes', 'How much of it is here.', () => snapshots?.progress.storedBytes ?? 0)
  group.counter('state_checks_total', 'Slices that this member compared as leader.', () => care.check.checks)
  group.counter('state_alarms_total', 'Members that it found to differ.', () => care.check.alarms)
  group.gauges('trouble', '1 while this member has the trouble.', 'trouble', () =>
    Object.entries(care.troubles),
  )
  replica.log.timeSync = group.timer('fsync_seconds', 'Time of a sync of the log.')
  replica.timeProposal = group.timer('proposal_seconds', 'From proposal to answer, of one write at a time.')

  // No trouble of a member is one that a restart would end, so a process that answers is alive.
  metrics.probe('/healthz', async () => ({ isGood: true, lines: ['alive', ...care.sentences] }))
  metrics.probe('/readyz', async () => {
    const hindrance = await care.hindrance()
    return { isGood: hindrance === '', lines: [hindrance || 'ready'] }
  })
}
