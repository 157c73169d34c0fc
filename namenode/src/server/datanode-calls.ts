/** What a datanode with a certificate may call; see datanode/server and datanode/rewrite. */

import { renewCertificate } from '@hopbine/common/protocol/certificates.ts'
import {
  beginRewrite,
  confirmTombstones,
  finishRewrite,
  heartbeat,
  liveBlocks,
  locateExtents,
  registerDatanode,
  sparseBlocks,
} from '@hopbine/common/protocol/cluster.ts'
import { introduceMember, listNamenodes } from '@hopbine/common/protocol/members.ts'
import { tellMember } from '@hopbine/common/protocol/raft.ts'
import { watchEpochs } from '@hopbine/common/protocol/revocations.ts'

export const DATANODE_CALLS: ReadonlySet<number> = new Set(
  [
    registerDatanode,
    heartbeat,
    watchEpochs,
    confirmTombstones,
    liveBlocks,
    sparseBlocks,
    // Of the files that it rewrites: their extents, and the right to read their blocks.
    locateExtents,
    beginRewrite,
    finishRewrite,
    renewCertificate,
  ].map(({ id }) => id),
)

/**
 * What is left to the certificate of a removed member: the datanodes beside it go on, and it can learn of its
 * removal. Its Raft messages are dropped instead of refused, which would end the connection before that.
 */
export const REMOVED_MEMBER_CALLS: ReadonlySet<number> = new Set([
  ...DATANODE_CALLS,
  introduceMember.id,
  listNamenodes.id,
  tellMember.id,
])
