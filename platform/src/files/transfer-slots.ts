/** Bounds the uploads, downloads, copies and archives in progress, and with them the service's memory. */
import { FsError } from '@hopbine/common/base/errors.ts'
import type { Limits } from '../config.ts'

declare module 'fastify' {
  interface FastifyInstance {
    transfers: TransferSlots
  }
}

export class TransferSlots {
  readonly #limits: Limits
  readonly #running = new Set<{ readonly userId: number }>()

  constructor(limits: Limits) {
    this.#limits = limits
  }

  get inUse(): number {
    return this.#running.size
  }

  async run<T>(userId: number, work: () => Promise<T>): Promise<T> {
    const own = [...this.#running].filter(slot => slot.userId === userId).length
    if (own >= this.#limits.transfersPerAccount) {
      throw new FsError('RATE_LIMITED', `you have ${own} transfers in progress; wait for one to end`)
    }
    if (this.inUse >= this.#limits.transfers) throw new FsError('BUSY')
    const slot = { userId }
    this.#running.add(slot)
    try {
      return await work()
    } finally {
      this.#running.delete(slot)
    }
  }
}
