/** What `hopbine admin cluster add | remove | replace` do. The leader does the steps; these ask and tell. */
import { existsSync, mkdirSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { pkiFolder } from '@hopbine/common/pki/pki-folder.ts'
import { addNamenode, listNamenodes, removeNamenode } from '@hopbine/common/protocol/members.ts'
import type { RpcClient } from '@hopbine/common/rpc/client.ts'
import { setAside, writeMembership } from '@hopbine/namenode/server/membership.ts'
import { CommandError } from '../exit.ts'
import { memberIds, noteMemberIds } from '../home/group.ts'
import type { HomeLayout } from '../home/layout.ts'
import type { TcpAddress } from '../options/addresses.ts'
import { ownCommand, quoted } from '../output/shell-word.ts'
import { spareVoters } from './group-health.ts'
import { askMembers, type MemberAnswer } from './group-members.ts'

export interface Operator {
  readonly layout: HomeLayout
  /** Follows the leader. */
  readonly session: RpcClient
}

export interface Outcome {
  readonly member: number
  readonly sentences: readonly string[]
  /** For `hopbine namenode --join`, where a newcomer is awaited. */
  readonly join?: string
}

/** How long a command waits for a change, which goes on without it, and between looks, in milliseconds. */
const CHANGE_MS = 120_000
const LOOK_MS = 100
/** A member that fails at its start holds its folder for a moment; so long is waited, in milliseconds. */
const LOCK_MS = 10_000

export async function add(
  operator: Operator,
  place: TcpAddress,
  isObserver: boolean,
  replaces = 0,
): Promise<Outcome> {
  const { layout, session } = operator
  // Namenodes of such a home show one another the token, which other machines do not take.
  const isOneMachine = existsSync(pkiFolder(layout.pkiFolder).oneMachineFile)
  if (isOneMachine && !/^(127\.[\d.]+|localhost|::1)$/.test(place.host)) {
    throw new CommandError(
      'this home is set up for one machine: run `hopbine admin init` and restart it first',
    )
  }
  const { id } = await session.call(addNamenode, { ...place, isObserver, replaces })
  const takesTls = (await session.welcome()).group?.takesTls
  const { members } = await askMembers(layout)
  // Only a namenode of this home can turn its token into a certificate.
  const local = members.filter(({ role, port }) => role !== undefined && port !== 0)
  const own = local.find(({ status }) => status !== undefined) ?? local[0]
  const token = takesTls ? await tokenFor(layout, id) : undefined
  const address =
    own === undefined ? 'HOST:PORT' : `${own.host.includes(':') ? `[${own.host}]` : own.host}:${own.port}`
  const join = token === undefined ? address : `${token}@${address}`
  const words = [`--host ${place.host} --port ${place.port} --data-dir DIR/namenode`]
  if (!takesTls || isOneMachine) words.push(`--token-file ${quoted(layout.tokenFile)}`)
  const sentences = [
    `Member ${id} is awaited. Start it with an empty folder${token ? ', within the hour' : ''}:`,
    `  ${ownCommand()} namenode --join ${join} ${words.join(' ')}`,
  ]
  if (takesTls && token === undefined) {
    sentences.push(
      'It needs a certificate first: run `hopbine admin invite --role namenode` where the issuer is.',
    )
  }
  if (replaces !== 0)
    sentences.push(
      `Member ${replaces} leaves when it has caught up.`,
      ...issuerWarning(layout, members, replaces),
    )
  return { member: id, join, sentences }
}

export async function remove({ layout, session }: Operator, id: number): Promise<Outcome> {
  const { members } = await askMembers(layout)
  const rest = members.filter(member => member.id !== id)
  if (requireMember(members, id).votes && rest.some(({ votes }) => votes) && spareVoters(rest) < 0) {
    const what = `without member ${id} no majority of the voters would answer`
    throw new CommandError(`${what}: start, replace or remove those that are away first`)
  }
  await session.call(removeNamenode, { id })
  await untilGone(session, id)
  const slot = memberIds(layout).indexOf(id) + 1
  // One that cannot start would never learn of it, and `up` would go on trying.
  if (slot > 0) writeMembership(layout.memberFolder(slot), { self: id, voters: [], isRemoved: true })
  return {
    member: id,
    sentences: [
      `Member ${id} has left the group. If it still runs, it stops by itself.`,
      ...issuerWarning(layout, members, id),
    ],
  }
}

/** Without a place the newcomer gets the old address; a member of `up` is then started by `up`. */
export async function replace(
  operator: Operator,
  id: number,
  place: TcpAddress | undefined,
): Promise<Outcome> {
  if (place !== undefined) return add(operator, place, false, id)
  const { layout, session } = operator
  const { host, port, status } = requireMember((await askMembers(layout)).members, id)
  if (status !== undefined) {
    throw new CommandError(
      `member ${id} still runs at ${host}:${port}: give another HOST:PORT for its successor`,
    )
  }
  const ids = memberIds(layout)
  if (!ids.includes(id)) return add(operator, { host, port }, false, id)
  const folder = layout.memberFolder(ids.indexOf(id) + 1)
  const { enrol } = await import('@hopbine/namenode/server/group/joining.ts')
  const former = await whileLocked(folder, async () => {
    await session.call(addNamenode, { host, port, isObserver: false, replaces: id })
    return setAside(folder, `member-${id}`)
  })
  const member = await enrol(folder, session, { host, port })
  noteMemberIds(layout, ids.with(ids.indexOf(id), member))
  await untilGone(session, id)
  const kept = former === undefined ? [] : [`What was left of its state lies in ${former}.`]
  return { member, sentences: [`Member ${member} has taken the place of member ${id}.`, ...kept] }
}

/** Other machines renew their certificates at a namenode of the issuer's home. */
function issuerWarning(layout: HomeLayout, members: readonly MemberAnswer[], leaving: number): string[] {
  const isLast = members.every(({ id, role }) => (role !== undefined) === (id === leaving))
  if (!isLast || !existsSync(pkiFolder(layout.pkiFolder).issuerFile)) return []
  return [
    `Warning: only member ${leaving} renews the certificates of nodes, and the first may expire in 10 days.`,
    'Add a member or an observer that runs in this home, at the same address.',
  ]
}

/** A member that is only silent still has its folder. Throws BUSY then. */
async function whileLocked<T>(folder: string, work: () => Promise<T>): Promise<T> {
  const { lockFolder } = await import('@hopbine/namenode/server/folder-lock.ts')
  mkdirSync(folder, { recursive: true, mode: 0o700 })
  const lock = lockFolder(folder, LOCK_MS)
  return work().finally(() => lock.release())
}

function requireMember(members: readonly MemberAnswer[], id: number): MemberAnswer {
  const member = members.find(listed => listed.id === id)
  if (member !== undefined) return member
  throw new CommandError(`the group has no member ${id}, only ${members.map(listed => listed.id).join(', ')}`)
}

async function untilGone(session: RpcClient, id: number): Promise<void> {
  const deadline = performance.now() + CHANGE_MS
  while ((await session.call(listNamenodes, {})).members.some(member => member.id === id)) {
    if (performance.now() > deadline) {
      throw new CommandError(
        `member ${id} has not left yet; the change goes on: see \`hopbine admin cluster status\``,
      )
    }
    await sleep(LOOK_MS)
  }
}

/** Undefined where the home has no issuer. */
async function tokenFor(layout: HomeLayout, id: number): Promise<string | undefined> {
  const folder = pkiFolder(layout.pkiFolder)
  const signer = (await import('@hopbine/common/pki/signer.ts')).Signer.load(folder)
  const { INVITATION_MS, invite } = await import('@hopbine/common/pki/invitations.ts')
  return (
    signer &&
    invite(folder, signer, { role: 'namenode', id: `member-${id}`, expiresMs: Date.now() + INVITATION_MS })
  )
}
