/** What a project may use and does use, from its directory and its ledger. */

import { present } from '@hopbine/common/base/assert.ts'
import type { ProjectQuota } from '@hopbine/common/protocol/ledger.ts'
import { bytesUsed, namesUsed } from '../namespace/quota.ts'
import type { Tx } from '../store/tx.ts'

export function quotaOf(tx: Tx, projectId: number): ProjectQuota {
  const { directories, tenancy } = tx
  const slot = directories.slotOf(projectId)
  return {
    limits: {
      bytes: directories.spaceQuota[slot] as number,
      names: directories.nameQuota[slot] as number,
      ...present(tenancy.ledger.limits.get(projectId), 'a ledger'),
    },
    used: {
      bytes: bytesUsed(tx, slot),
      names: namesUsed(tx, slot),
      ...present(tenancy.ledger.used.get(projectId), 'a ledger'),
    },
  }
}

/** Start of the hour, in seconds since 1970. */
export function hourOf(seconds: number): number {
  return seconds - (seconds % 3600)
}
