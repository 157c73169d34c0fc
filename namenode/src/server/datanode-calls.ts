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
