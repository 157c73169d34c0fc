/** What is to be said of a group of namenodes, in sentences and as a table. */
import { PRIORITY_MAX } from '@hopbine/common/protocol/replicas.ts'
import { tableLines } from '../output/table.ts'
import type { GroupAnswer, GroupStatus, MemberAnswer } from './group-members.ts'

/** A member so many entries behind is told of; less is what is on its way. */
const BEHIND_MAX = 10_000

/** `isSound`: somebody leads, and nothing needs a hand or is still under way. */
export function healthOf({ members, clusterVersion }: GroupAnswer): {
  isSound: boolean
  sentences: string[]
} {
  const leader = members.find(({ status }) => status?.serves)?.status
  const troubles = members.flatMap(member => troublesOf(member, leader))
  const sentences = [headOf(members, leader), ...troubles, ...outlookOf(members, leader)]
  for (const { id, priority = PRIORITY_MAX } of members) {
    if (priority < PRIORITY_MAX)
      sentences.push(`Member ${id} has election priority ${priority} of ${PRIORITY_MAX}.`)
  }
  if (members.some(({ version }) => version > clusterVersion)) {
    const older = members.filter(({ version, hasJoined }) => hasJoined && version <= clusterVersion)
    for (const { id } of older)
      sentences.push(`The cluster stays at version ${clusterVersion} until member ${id} is upgraded.`)
  }
  return { isSound: leader !== undefined && troubles.length === 0, sentences }
}

function headOf(members: readonly MemberAnswer[], leader: GroupStatus | undefined): string {
  const { length } = members.filter(({ hasJoined }) => hasJoined)
  if (length === 1) return 'One namenode: it serves while it runs.'
  if (leader === undefined) return `A group of ${length} namenodes, and none of them leads.`
  return `A group of ${length} namenodes: member ${leader.self} leads in term ${leader.term}.`
}

function troublesOf(member: MemberAnswer, leader: GroupStatus | undefined): string[] {
  const { id, part, votes, status, role, reason } = member
  if (!member.hasJoined) return [`Member ${id} has not joined yet: start it with --join, or remove it.`]
  if (part === 'leaving') return [`Member ${id} leaves as soon as a majority of the other voters answers.`]
  if (status === undefined) {
    const log = role === undefined ? 'look at its log' : `its log is logs/${role}.log`
    const remedy = `If it is lost for good, run \`hopbine admin cluster replace ${id}\`.`
    const isNew = part === 'voter' && !votes
    return [
      `Member ${id} does not answer (${reason}): ${log}.`,
      isNew ? 'It may still be fetching the state.' : remedy,
    ]
  }
  if (status.troubles.length > 0) return status.troubles.map(trouble => `Member ${id}: ${trouble}`)
  if (part === 'voter' && !votes) return [`Member ${id} gets its vote when it has caught up.`]
  const behind = (leader?.committed ?? 0) - status.applied
  return behind > BEHIND_MAX ? [`Member ${id} is ${behind} entries behind and catches up.`] : []
}

/** How many more voters may fail; below 0 where no majority answers. */
export function spareVoters(members: readonly MemberAnswer[]): number {
  const voters = members.filter(({ votes }) => votes)
  return voters.filter(({ status }) => status !== undefined).length - (Math.floor(voters.length / 2) + 1)
}

function outlookOf(members: readonly MemberAnswer[], leader: GroupStatus | undefined): string[] {
  const spare = spareVoters(members)
  if (spare < 0)
    return ['Nothing is served before a majority of the voters answers: start those that are away.']
  if (leader === undefined)
    return ['An election is under way, or members cannot reach one another: ask again in a moment.']
  if (spare > 0) return [`It goes on when ${spare === 1 ? 'one member fails' : `${spare} fail`}.`]
  return members.length > 1 ? ['It does not go on if a further voter fails.'] : []
}

export function memberLines(members: readonly MemberAnswer[]): string[] {
  const head = ['Member', 'Address', 'Role', 'Term', 'Log', 'Committed', 'Applied', 'Behind']
  const committed = Math.max(0, ...members.map(({ status }) => status?.committed ?? 0))
  const rows = members.map(({ id, host, port, part, votes, hasJoined, status }) => {
    const address = port === 0 ? '-' : `${host}:${port}`
    if (status === undefined)
      return [String(id), address, hasJoined ? 'away' : 'awaited', '-', '-', '-', '-', '-']
    const { role, term, firstIndex, lastIndex, applied } = status
    const figures = [term, `${firstIndex}–${lastIndex}`, status.committed, applied, committed - applied]
    const withoutVote = part === 'voter' ? 'learner' : part
    return [String(id), address, votes ? role : withoutVote, ...figures.map(String)]
  })
  const right = 'right' as const
  return tableLines([head, ...rows], [right, 'left', 'left', right, right, right, right, right])
}
