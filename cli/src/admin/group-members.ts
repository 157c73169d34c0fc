/** Asks each namenode of a group for itself, whether it leads or not: those of the home, then the others. */
import { existsSync } from 'node:fs'
import { isFsError } from '@hopbine/common/base/errors.ts'
import { homeProof } from '@hopbine/common/pki/home-proof.ts'
import { listNamenodes } from '@hopbine/common/protocol/members.ts'
import type { ResponseOf } from '@hopbine/common/protocol/method.ts'
import { groupStatus } from '@hopbine/common/protocol/raft.ts'
import { memberPriority } from '@hopbine/common/protocol/replicas.ts'
import { RpcClient } from '@hopbine/common/rpc/client.ts'
import { provenSeed, type Seed } from '@hopbine/common/rpc/server-choice.ts'
import { CommandError } from '../exit.ts'
import { memberIds } from '../home/group.ts'
import type { HomeLayout } from '../home/layout.ts'
import { socketPath } from '../home/socket-path.ts'
import { readUpFile, type UpNamenode } from '../home/up-file.ts'

export type GroupStatus = ResponseOf<typeof groupStatus>
type Listing = ResponseOf<typeof listNamenodes>

export type MemberAnswer = Listing['members'][number] & {
  /** Its name in this home; undefined: it runs elsewhere. */
  readonly role?: string | undefined
  readonly status?: GroupStatus | undefined
  readonly priority?: number | undefined
  /** Why it did not answer. */
  readonly reason?: string | undefined
}

export interface GroupAnswer {
  /** 0: nobody said it. */
  readonly clusterVersion: number
  readonly takesTls: boolean
  /** In the order of their numbers. */
  readonly members: readonly MemberAnswer[]
}

interface Heard {
  readonly status?: GroupStatus
  readonly priority?: number | undefined
  readonly listing?: Listing | undefined
  readonly takesTls?: boolean | undefined
  readonly reason?: string
}

/** How long one member may take to answer, in milliseconds. */
const ANSWER_MS = 2_000
/** What a namenode counts as where no roster says more. */
const UNLISTED = { part: 'voter', hasJoined: true, votes: true, replaces: 0, version: 0 }

/** Those of `up`, or the one that `hopbine namenode` runs in the home. Throws CommandError for none. */
export function localNamenodes(layout: HomeLayout): readonly UpNamenode[] {
  const up = readUpFile(layout)
  if (up !== undefined) return up.namenodes ?? [{ role: 'namenode', rpc: up.rpc, socket: up.socket }]
  const socket = existsSync(layout.home) ? socketPath(layout, 'namenode.sock') : ''
  if (existsSync(socket)) return [{ role: 'namenode', rpc: { host: '', port: 0 }, socket }]
  throw new CommandError(`No Hopbine is running at ${layout.home}; start one with \`hopbine up\``)
}

/** Throws CommandError where nothing runs on the home. */
export async function askMembers(layout: HomeLayout): Promise<GroupAnswer> {
  const namenodes = localNamenodes(layout)
  const ids = memberIds(layout)
  const local = await Promise.all(
    namenodes.map(async ({ role, rpc, socket }, index) => {
      const heard = await askOne({ address: { path: socket } })
      return { ...heard, role, rpc, id: heard.status?.self ?? ids[index] ?? 1 }
    }),
  )
  const [newest] = local.toSorted((a, b) => (b.status?.applied ?? -1) - (a.status?.applied ?? -1))
  const { listing, takesTls = false } = newest ?? {}
  const listed = listing?.members.length
    ? listing.members
    : local.map(({ id, rpc }) => ({ ...UNLISTED, ...rpc, id }))
  const members = listed.map(async (member): Promise<MemberAnswer> => {
    const { id, host, port, hasJoined } = member
    if (!hasJoined) return member
    const own = local.find(namenode => namenode.id === id)
    const { status, priority, reason } =
      own ?? (await askOne(provenSeed({ address: { host, port } }, await homeProof(layout.home, takesTls))))
    if (status !== undefined && status.self !== id)
      return { ...member, reason: `member ${status.self} has its address` }
    return { ...member, role: own?.role, status, priority, reason }
  })
  return { clusterVersion: listing?.clusterVersion ?? 0, takesTls, members: await Promise.all(members) }
}

async function askOne(seed: Seed): Promise<Heard> {
  const client = new RpcClient({ ...seed, isPinned: true, retryMs: 0 })
  try {
    const signal = AbortSignal.timeout(ANSWER_MS)
    const status = await client.call(groupStatus, {}, { signal })
    const { version, group } = await client.welcome()
    const listing =
      version < listNamenodes.since ? undefined : await client.call(listNamenodes, {}, { signal })
    const rank =
      version < memberPriority.since ? undefined : await client.call(memberPriority, {}, { signal })
    return { status, listing, priority: rank?.priority, takesTls: group?.takesTls }
  } catch (error) {
    if (!isFsError(error)) throw error
    if (error.code === 'CANCELLED') return { reason: 'it is silent' }
    return { reason: error.code === 'UNAVAILABLE' ? 'it does not run' : error.message }
  } finally {
    client.close()
  }
}
