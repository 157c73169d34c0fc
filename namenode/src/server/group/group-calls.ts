/** What every namenode answers about its group, whether it leads or not. */
import { FsError } from '@hopbine/common/base/errors.ts'
import {
  addNamenode,
  enrolCertifiedNamenode,
  enrolNamenode,
  introduceMember,
  listNamenodes,
  removeNamenode,
} from '@hopbine/common/protocol/members.ts'
import { PROTOCOL_VERSION } from '@hopbine/common/protocol/version.ts'
import type { RequestHeader, ServerConnection } from '@hopbine/common/rpc/server-connection.ts'
import type { Reader } from '@hopbine/common/wire/reader.ts'
import type { Foundation } from '../parts.ts'

const CALLS: ReadonlySet<number> = new Set(
  [introduceMember, listNamenodes, addNamenode, enrolNamenode, enrolCertifiedNamenode, removeNamenode].map(
    ({ id }) => id,
  ),
)

/** True if it was answered. Changes of the roster are only looked at: they go on to the leader's service. */
export function dispatchGroupCall(
  { steward, replica, growIntoGroup }: Foundation,
  connection: ServerConnection,
  header: RequestHeader,
  payload: Reader,
): boolean {
  const { method, principal } = header
  if (!CALLS.has(method)) return false
  if (!principal.superuser) throw new FsError('NOT_PERMITTED', 'the group of namenodes is for superusers')
  if (method === listNamenodes.id) {
    const list = steward?.list() ?? { clusterVersion: PROTOCOL_VERSION, members: [] }
    connection.respondAtOnce(header, listNamenodes.response, list)
    return true
  }
  if (steward === undefined) {
    const newcomer = [addNamenode, enrolNamenode, enrolCertifiedNamenode]
      .find(({ id }) => id === method)
      ?.request.decode(payload)
    if (!newcomer?.port) throw new FsError('INVALID_ARGUMENT', 'this namenode has no group')
    growIntoGroup()
    throw new FsError('BUSY', 'this namenode is becoming a group')
  }
  if (method === introduceMember.id) {
    const isTrusted = principal.calls === undefined
    const answer = steward.introduced(introduceMember.request.decode(payload), isTrusted)
    connection.respondAtOnce(header, introduceMember.response, answer)
    return true
  }
  if (replica.isLeader) steward.requireRoster()
  return false
}
