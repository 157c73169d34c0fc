/**
 * Keeps a question open at the namenode, so that the end of a right is heard at once and not at a heartbeat.
 */
import { isFsError } from '@hopbine/common/base/errors.ts'
import { watchEpochs } from '@hopbine/common/protocol/revocations.ts'
import type { RpcCaller } from '@hopbine/common/rpc/client.ts'
import type { BlockService } from './service.ts'

/** Revocations at a new leader wait for this datanode, so it looks for one for so long, in milliseconds. */
const RETRY_MS = 3_000

export class EpochWatch {
  readonly #namenode: RpcCaller
  readonly #service: BlockService
  #isWatching = false

  constructor(namenode: RpcCaller, service: BlockService) {
    this.#namenode = namenode
    this.#service = service
  }

  /** Call it whenever the namenode has answered: a watch ends when it has been away for a while. */
  resume(): void {
    if (this.#isWatching) return
    this.#isWatching = true
    this.#watch().catch((error: unknown) => {
      if (!isFsError(error)) throw error
      // Heartbeats tell of a namenode that is away.
      this.#isWatching = false
    })
  }

  async #watch(): Promise<void> {
    for (let epoch = 0; ; ) {
      const valid = await this.#namenode.call(watchEpochs, { epoch }, { retryMs: RETRY_MS })
      this.#service.setValidEpochs(valid)
      epoch = valid.epoch
    }
  }
}
