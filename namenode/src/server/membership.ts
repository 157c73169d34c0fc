/**
 * Who a namenode is in its group: a file beside its state that says its number, and once, before its first
 * start, what the state of all members begins with. The right to begin is used up by the first start, so that
 * a member that lost its state cannot come back as one that never voted.
 */
import { randomBytes } from 'node:crypto'
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { FsError } from '@hopbine/common/base/errors.ts'
import { writeWhole } from '@hopbine/common/pki/pki-folder.ts'
import { PROTOCOL_VERSION } from '@hopbine/common/protocol/version.ts'
import type { Member } from '../cluster/members.ts'
import { syncPath } from '../log/sync-path.ts'
import type { MemberId } from '../raft/messages.ts'
import type { FirstState } from '../store/database.ts'

const MEMBER_FILE = 'member.json'
/** Holds the key by which a newcomer that enrols again gets the same number. */
export const JOINING_KEY_FILE = 'joining.key'

export interface Membership {
  readonly self: MemberId
  /** The group's first voters; none for a member that joined. */
  readonly voters: readonly MemberId[]
  /** Present until the first start: what every member begins with. */
  readonly first?: FirstFacts
  /** Where the members were when this one joined. */
  readonly seeds?: readonly Member[]
  /** It has a number and has never taken part: its start fetches the state. */
  readonly isNew?: true
  readonly isRemoved?: true
}

/** The same for all members. */
export interface FirstFacts {
  readonly clusterId: string
  /** Hexadecimal digits. */
  readonly capabilityKey: string
  readonly owner: string
  readonly group: string
  readonly seconds: number
  /** The first cluster version; absent: 1. */
  readonly version?: number
}

/** Drawn once for a group. */
export function drawFirstFacts(owner: string, seconds: number): FirstFacts {
  return {
    clusterId: randomBytes(8).toString('hex'),
    capabilityKey: randomBytes(32).toString('hex'),
    owner,
    group: owner,
    seconds,
    version: PROTOCOL_VERSION,
  }
}

/** Undefined where no member of a group has its folder. Throws CORRUPT for a damaged file. */
export function readMembership(dataDir: string): Membership | undefined {
  const path = join(dataDir, MEMBER_FILE)
  if (!existsSync(path)) return undefined
  try {
    const membership = JSON.parse(readFileSync(path, 'utf8')) as Membership
    if (!Number.isInteger(membership.self) || !Array.isArray(membership.voters))
      throw new Error('it names no member')
    return membership
  } catch (error) {
    throw new FsError('CORRUPT', `${path} is damaged: ${(error as Error).message}`, {}, { cause: error })
  }
}

/** Makes the folder of a member that has never started. Throws ALREADY_EXISTS where there is state. */
export function foundMember(dataDir: string, membership: Membership): void {
  if (existsSync(join(dataDir, MEMBER_FILE)) || existsSync(join(dataDir, 'shard-0'))) {
    throw new FsError('ALREADY_EXISTS', `${dataDir} holds the state of a namenode: nothing begins anew there`)
  }
  writeMembership(dataDir, membership)
}

/** What the state of a shard begins with; throws CORRUPT for a member whose state is gone. */
export function firstStateOf(
  dataDir: string,
  { self, first }: Membership,
  store: string,
): FirstState | undefined {
  if (first !== undefined)
    return { ...first, shard: 0, capabilityKey: Buffer.from(first.capabilityKey, 'hex') }
  if (existsSync(store)) return undefined
  throw new FsError(
    'CORRUPT',
    `the state of member ${self} in ${dataDir} is gone: it may have voted, so it must not begin anew; ` +
      `let the other members go on, and run \`hopbine admin cluster replace ${self}\``,
  )
}

/** The state is durable: from now on its loss is known as one. */
export function noteBegun(dataDir: string, { first, isNew, ...lasting }: Membership): void {
  // From now on it may vote, so its number must never go to an emptied folder.
  rmSync(join(dataDir, JOINING_KEY_FILE), { force: true })
  if (first !== undefined || isNew) writeMembership(dataDir, lasting)
}

/** Durable when it returns. */
export function writeMembership(dataDir: string, membership: Membership): void {
  mkdirSync(dataDir, { recursive: true, mode: 0o700 })
  writeWhole(join(dataDir, MEMBER_FILE), `${JSON.stringify(membership, undefined, 2)}\n`)
}

/**
 * Empties a namenode's folder, whose lock the caller holds. State and identity go together to
 * `shard-0.LABEL`, which is returned; undefined if there was no state.
 */
export function setAside(dataDir: string, label: string): string | undefined {
  const [shard, identity] = [join(dataDir, 'shard-0'), join(dataDir, MEMBER_FILE)]
  const hasState = existsSync(shard) && readdirSync(shard).length > 0
  const former = hasState ? freeName(`${shard}.${label}`) : undefined
  if (former !== undefined) renameSync(shard, former)
  if (former !== undefined && existsSync(identity)) renameSync(identity, join(former, MEMBER_FILE))
  rmSync(identity, { force: true })
  syncPath(dataDir)
  return former
}

/** The name itself, or with the first number that nothing has. */
function freeName(path: string): string {
  for (let number = 1; ; number++) {
    const name = number === 1 ? path : `${path}-${number}`
    if (!existsSync(name)) return name
  }
}
