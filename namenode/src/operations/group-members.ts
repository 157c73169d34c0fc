/** Changes of the roster. They only say what is wanted: see cluster/steering.ts for how it comes about. */
import { FsError } from '@hopbine/common/base/errors.ts'
import { isPeerId } from '@hopbine/common/pki/peer-name.ts'
import * as methods from '@hopbine/common/protocol/members.ts'
import { method, type RequestOf, type ResponseOf } from '@hopbine/common/protocol/method.ts'
import { memberAddress } from '@hopbine/common/protocol/session.ts'
import { int, list, nothing, record, u16 } from '@hopbine/common/wire/codec.ts'
import { FOUNDER_KEY, type MemberRow, type Roster } from '../store/tables/roster.ts'
import type { CommandContext, Tx } from '../store/tx.ts'
import { plainWrite, type WriteOperation } from './operation.ts'

/** Members of one group, reserved numbers included; more: INVALID_ARGUMENT. */
const MEMBERS_MAX = 64
/** A full disk is a reason to replace a member, so these are served then too. */
const ALWAYS = { frees: true }

const addNamenode = plainWrite(
  methods.addNamenode,
  ({ roster }, context, { host, port, isObserver, replaces }) => {
    requireOperator(context)
    const asked = isObserver ? 'observer' : 'voter'
    const part = replaces === 0 ? asked : partToTakeOver(roster, replaces)
    const reserved = reservedAt(roster, host, port)
    const rival = roster.present.find(row => replaces !== 0 && row.replaces === replaces && row !== reserved)
    if (rival !== undefined) {
      throw new FsError('ALREADY_EXISTS', `member ${rival.id} replaces member ${replaces}: remove it first`)
    }
    requirePlace(roster, host, port, replaces)
    const id = reserved?.id ?? roster.nextId
    roster.put({ id, host, port, part, replaces, key: '' })
    return { id }
  },
  ALWAYS,
)

const enrolNamenode = plainWrite(methods.enrolNamenode, enrol, ALWAYS)

const enrolCertifiedNamenode = plainWrite(
  methods.enrolCertifiedNamenode,
  (tx, context, request) => {
    if (!isPeerId(request.certificateName)) throw new FsError('INVALID_ARGUMENT', 'no node has such a name')
    const enrolled = enrol(tx, context, request)
    tx.roster.noteCertificate(enrolled.id, request.certificateName)
    return enrolled
  },
  ALWAYS,
)

const removeNamenode = plainWrite(
  methods.removeNamenode,
  ({ roster }, context, { id }) => {
    requireOperator(context)
    const row = requireMember(roster, id)
    if (!roster.present.some(other => other !== row && other.part === 'voter' && other.key !== '')) {
      throw new FsError('INVALID_ARGUMENT', `member ${id} is the last voter: add another one first`)
    }
    roster.put({ ...row, part: row.key === '' ? 'removed' : 'leaving' })
    return {}
  },
  ALWAYS,
)

/** The leader's own: where founders and members that moved listen, and who has left the configuration. */
export const noteMembers = plainWrite(
  method(325, 'noteMembers', 'write', 2, record({ found: list(memberAddress), left: list(int) }), nothing),
  ({ roster }, _context, { found, left }) => {
    for (const address of found) {
      const known = roster.all.find(({ id }) => id === address.id)
      roster.put({ part: 'voter', replaces: 0, key: FOUNDER_KEY, ...known, ...address })
    }
    for (const row of roster.present) if (left.includes(row.id)) roster.put({ ...row, part: 'removed' })
    return {}
  },
)

/** The leader's own. It counts as version 1 because it opens the gate: every member knows it by then. */
export const raiseVersion = plainWrite(
  method(326, 'raiseVersion', 'write', 1, record({ version: u16 }), nothing),
  ({ roster }, _context, { version }) => {
    roster.raiseVersion(version)
    return {}
  },
)

export const ROSTER_WRITES: readonly WriteOperation[] = [
  addNamenode,
  enrolNamenode,
  enrolCertifiedNamenode,
  removeNamenode,
]

function enrol(
  { roster }: Tx,
  context: CommandContext,
  { host, port, key, version }: RequestOf<typeof methods.enrolNamenode>,
): ResponseOf<typeof methods.enrolNamenode> {
  requireOperator(context)
  if (!/^[0-9a-f]{32}$/.test(key)) throw new FsError('INVALID_ARGUMENT', 'a key has 32 hexadecimal digits')
  if (version < roster.version) {
    const what = `the cluster is at version ${roster.version} and this namenode at ${version}`
    throw new FsError('VERSION_MISMATCH', `${what}: upgrade it, then join again`)
  }
  const known = roster.present.find(row => row.key === key) ?? reservedAt(roster, host, port)
  if (known === undefined) requirePlace(roster, host, port, 0)
  const row: MemberRow = { id: roster.nextId, host, port, part: 'voter', replaces: 0, ...known, key }
  roster.put(row)
  return { id: row.id, members: roster.present.filter(member => member.key !== '') }
}

function requireOperator({ superuser }: CommandContext): void {
  if (!superuser) throw new FsError('NOT_PERMITTED', 'only a superuser may change the group of namenodes')
}

function requireMember(roster: Roster, id: number): MemberRow {
  const row = roster.present.find(member => member.id === id)
  if (row !== undefined) return row
  throw new FsError('NOT_FOUND', `the group has no member ${id}: see \`hopbine admin cluster status\``)
}

function partToTakeOver(roster: Roster, id: number): MemberRow['part'] {
  const { part, key } = requireMember(roster, id)
  if (part !== 'leaving' && key !== '') return part
  throw new FsError('INVALID_ARGUMENT', `member ${id} is leaving or has not joined: add a new one instead`)
}

function reservedAt(roster: Roster, host: string, port: number): MemberRow | undefined {
  return roster.present.find(row => row.key === '' && row.host === host && row.port === port)
}

/** There is room for a newcomer, and its address is free or that of the member it replaces. */
function requirePlace({ present }: Roster, host: string, port: number, replaces: number): void {
  if (!/^[\w.:-]{1,253}$/.test(host) || host === '0.0.0.0' || host === '::' || port === 0) {
    throw new FsError('INVALID_ARGUMENT', `${host}:${port} is no address at which a member can be reached`)
  }
  if (present.length >= MEMBERS_MAX) {
    throw new FsError('INVALID_ARGUMENT', `a group has at most ${MEMBERS_MAX} members: remove one first`)
  }
  const holder = present.find(row => row.host === host && row.port === port && row.key !== '')
  if (holder === undefined || holder.id === replaces) return
  const remedy = `if it lost its state, run \`hopbine admin cluster replace ${holder.id}\` first`
  throw new FsError('ALREADY_EXISTS', `${host}:${port} is the address of member ${holder.id}: ${remedy}`)
}
