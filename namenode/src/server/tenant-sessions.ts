/**
 * Soft state is kept by inode, and inode numbers can be guessed. So a person's session locks, holds open and
 * hears of nothing but what the person may reach.
 */

import { FsError } from '@hopbine/common/base/errors.ts'
import type { Invalidation } from '@hopbine/common/protocol/cache-interest.ts'
import { declareOpens, lock, openLocks, restoreLocks, testLock } from '@hopbine/common/protocol/locks.ts'
import type { RequestOf } from '@hopbine/common/protocol/method.ts'
import { declareOpenInodes } from '@hopbine/common/protocol/open-inodes.ts'
import type { Person } from '@hopbine/common/protocol/session.ts'
import { READ, WRITE } from '@hopbine/common/rules/permission.ts'
import { Tenant } from '../namespace/tenant.ts'
import type { Tx } from '../store/tx.ts'
import type { Opening } from './locks/lock-messages.ts'

/** The request of a session method without the inodes of others; throws STALE where it is about one alone. */
export function narrowRequest(state: Tx, person: Person, methodId: number, request: unknown): unknown {
  const tenant = new Tenant(state, person)
  const mayOpen = (inodeId: number): boolean => {
    const row = state.entries.findId(inodeId)
    return row !== undefined && (tenant.may(row, READ) || tenant.may(row, WRITE))
  }
  switch (methodId) {
    case lock.id:
    case testLock.id:
    case restoreLocks.id: {
      const { inodeId, locks } = request as { inodeId: number; locks?: unknown[] }
      // Giving everything up needs no right.
      if (locks?.length === 0) return request
      if (!mayOpen(inodeId)) throw new FsError('STALE', `inode ${inodeId} is gone`)
      return request
    }
    case openLocks.id: {
      const asked = request as RequestOf<typeof openLocks>
      return {
        ...asked,
        inodes: asked.inodes.filter(({ inodeId }) => mayOpen(inodeId)),
        unreachable: asked.inodes.map(({ inodeId }) => inodeId).filter(inodeId => !mayOpen(inodeId)),
        opened: asked.opened.filter(mayOpen),
      } satisfies Opening
    }
    case declareOpens.id:
    case declareOpenInodes.id: {
      const asked = request as RequestOf<typeof declareOpens | typeof declareOpenInodes>
      return { ...asked, opened: asked.opened.filter(mayOpen) }
    }
    default:
      return request
  }
}

/** Invalidations carry names. */
export function visibleItems(state: Tx, person: Person, items: readonly Invalidation[]): Invalidation[] {
  const tenant = new Tenant(state, person)
  return items.filter(({ inodeId, parentId, name }) => {
    if (!tenant.sees(parentId)) return name === '' && tenant.sees(inodeId)
    return !tenant.seesPartOf(state.directories.slotOf(parentId)) || tenant.sees(inodeId)
  })
}
