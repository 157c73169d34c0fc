/** A read is no command, so its refusal becomes one. */

import type { Principal } from '@hopbine/common/rpc/principal.ts'
import type { Refusal } from '../namespace/refusal.ts'
import { recordAudit } from '../operations/tenancy/audit.ts'
import { DENIALS_PER_MINUTE_MAX, roomForDenials } from '../tenancy/audit.ts'
import type { Parts } from './parts.ts'

/** Records on their way through the log, of one account; further refusals are answered without one. */
const PENDING_PER_ACCOUNT_MAX = DENIALS_PER_MINUTE_MAX

export class ReadRefusals {
  readonly #parts: Parts
  readonly #pending = new Map<number, number>()

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Never rejects: a record that cannot be written is told in the log. */
  async note(who: Principal, action: string, { denial }: Refusal): Promise<void> {
    const { replica, host, housekeeping, logger } = this.#parts
    const userId = who.person?.userId ?? 0
    const room = roomForDenials(replica.state, userId, denial.projectId, host.clock.wall().seconds)
    if (room <= 0 || (this.#pending.get(userId) ?? 0) >= PENDING_PER_ACCOUNT_MAX) return
    this.#count(userId, 1)
    try {
      housekeeping.requireSpace(recordAudit)
      await replica.proposeOwn(recordAudit, { ...denial, action, decision: 'denied' }, who)
    } catch (error) {
      logger.warn(
        { ...denial, action, user: who.user, message: (error as Error).message },
        'refusal-not-audited',
      )
    } finally {
      this.#count(userId, -1)
    }
  }

  #count(userId: number, change: number): void {
    const count = (this.#pending.get(userId) ?? 0) + change
    if (count === 0) this.#pending.delete(userId)
    else this.#pending.set(userId, count)
  }
}
