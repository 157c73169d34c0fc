/**
 * How a namenode becomes a member: a newcomer enrols and fetches its first state, and a namenode that was
 * alone makes itself a group of one when the first newcomer is announced. Each step may be repeated.
 */
import { randomBytes } from 'node:crypto'
import { existsSync, mkdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { FsError, isFsError } from '@hopbine/common/base/errors.ts'
import type { Logger } from '@hopbine/common/base/log.ts'
import { readIfThere, writeWhole } from '@hopbine/common/pki/pki-folder.ts'
import { enrolCertifiedNamenode, enrolNamenode } from '@hopbine/common/protocol/members.ts'
import { PROTOCOL_VERSION } from '@hopbine/common/protocol/version.ts'
import type { RpcCaller } from '@hopbine/common/rpc/client.ts'
import type { Member } from '../../cluster/members.ts'
import { noteMembers, raiseVersion } from '../../operations/group-members.ts'
import type { Replica } from '../../replica/replica.ts'
import { JOINING_KEY_FILE, readMembership, writeMembership } from '../membership.ts'
import type { Reopen } from '../reopening.ts'
import { acceptedVersion, advertisedHost, type GroupConfig } from './group-member.ts'

type Place = Omit<Member, 'id'>

/**
 * Gets an empty folder its number in a group; its next start fetches the state. A folder that has a number
 * keeps it. Throws ALREADY_EXISTS for the folder of a namenode without a group, and what `enrolNamenode`
 * does. `certificateName`: of a certificate that is to be a member's only until this member is removed.
 */
export async function enrol(
  dataDir: string,
  group: Pick<RpcCaller, 'call'>,
  own: Place,
  certificateName?: string,
): Promise<number> {
  const known = readMembership(dataDir)
  if (known !== undefined) return known.self
  if (existsSync(join(dataDir, 'shard-0', 'store.db'))) {
    throw new FsError('ALREADY_EXISTS', `${dataDir} holds a filesystem of its own: join with an empty folder`)
  }
  mkdirSync(dataDir, { recursive: true, mode: 0o700 })
  const keyFile = join(dataDir, JOINING_KEY_FILE)
  const key = readIfThere(keyFile) ?? randomBytes(16).toString('hex')
  writeWhole(keyFile, key)
  const request = { ...own, key, version: PROTOCOL_VERSION }
  const { id, members } = await (certificateName === undefined
    ? group.call(enrolNamenode, request)
    : group.call(enrolCertifiedNamenode, { ...request, certificateName }).catch((error: unknown) => {
        if (!isFsError(error, 'VERSION_MISMATCH') && !isFsError(error, 'UNKNOWN_METHOD')) throw error
        // A dead member keeps the cluster version from rising, so replacing it must work without.
        return group.call(enrolNamenode, request)
      }))
  writeMembership(dataDir, { self: id, voters: [], seeds: members, isNew: true })
  rmSync(keyFile)
  return id
}

/** Has a namenode without a group open again as the only voter of one. Throws INVALID_ARGUMENT. */
export function growIntoGroup(config: GroupConfig, replica: Replica, reopen: Reopen, logger: Logger): void {
  const { roster } = replica.state
  const self = roster.present[0]?.id ?? roster.nextId
  const host = advertisedHost(config, self)
  const version = acceptedVersion(config, noteMembers.method.since)
  reopen(async ({ port }) => {
    try {
      await replica.proposeOwn(raiseVersion, { version })
      await replica.proposeOwn(noteMembers, { found: [{ id: self, host, port }], left: [] })
    } catch (error) {
      if (!isFsError(error)) throw error
      // Its log is busy or full. The caller was told to ask again.
      logger.warn({ message: error.message }, 'group-not-founded')
      return false
    }
    writeMembership(config.dataDir, { self, voters: [self] })
    return true
  })
}
