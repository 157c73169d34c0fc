/**
 * The receiver's side of a snapshot transfer: pulls the leader's image window by window, on a connection of
 * its own, into a staging file. A broken connection or a restart goes on where that file ends. Newcomers,
 * members that the log has left behind and members of a restored group all come this way.
 */

import { mkdirSync, rmSync, statSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { FsError } from '@hopbine/common/base/errors.ts'
import type { Logger } from '@hopbine/common/base/log.ts'
import type { TlsDialer } from '@hopbine/common/pki/credentials.ts'
import { writeWhole } from '@hopbine/common/pki/pki-folder.ts'
import { pullSnapshot } from '@hopbine/common/protocol/members.ts'
import type { ResponseOf } from '@hopbine/common/protocol/method.ts'
import { RpcClient } from '@hopbine/common/rpc/client.ts'
import { provenSeed } from '@hopbine/common/rpc/server-choice.ts'
import type { Members } from '../cluster/members.ts'
import { syncPath } from '../log/sync-path.ts'
import type { MemberId } from '../raft/messages.ts'
import { type SnapshotOffer, SnapshotReceiving } from '../raft/snapshot-transfer.ts'
import { checksumOf } from '../replica/disk-work.ts'
import { requireSnapshotRoom } from './disk-space.ts'
import { incomingPaths, stagedOffer } from './snapshot-install.ts'

export interface SnapshotFetchOptions {
  readonly members: Members
  /** How members show who they are: by their certificates, or by the token. */
  readonly token: string
  readonly tls: TlsDialer | undefined
  /** Folder of the shard. */
  readonly folder: string
  readonly logger: Logger
  /** What `need` asked for is whole and durable: the shard must be opened again to have it. */
  readonly onFetched?: () => void
}

/** How long a leader is looked for, in milliseconds. */
const RETRY_MS = 60_000
/** The leader's event loop, and the disks at both ends, also serve requests. */
const BYTES_PER_SECOND_MAX = 32 * 1024 * 1024
/** Images with a wrong checksum in a row; then the fetch fails. */
const DAMAGED_MAX = 3

export class SnapshotFetch {
  readonly #options: SnapshotFetchOptions
  #running: Promise<void> | undefined
  #client: RpcClient | undefined
  #isStopped = false
  /** Of the image being fetched, or fetched last. */
  progress = { storedBytes: 0, bytes: 0 }

  constructor(options: SnapshotFetchOptions) {
    this.#options = options
  }

  /** Fetches in the background. What fails is taken up again at the next call. */
  need(leader: MemberId): void {
    const { logger, onFetched } = this.#options
    if (this.#isStopped) return
    this.#running ??= this.fetch(leader).then(onFetched, ({ message }: Error) => {
      logger.warn({ leader, message }, 'snapshot-not-fetched')
      this.#running = undefined
    })
  }

  /** What was stored so far stays for the next start. */
  async stop(): Promise<void> {
    this.#isStopped = true
    this.#client?.close()
    await this.#running
  }

  /** Resolves when an image waits for `installFetched`. Asks `leader` first, then whoever leads. */
  async fetch(leader: MemberId): Promise<void> {
    const { members, token, tls, folder, logger } = this.#options
    const [first, ...others] = members.others
      .sort((a, b) => Number(b.id === leader) - Number(a.id === leader))
      .map(({ id, host, port }) => provenSeed({ member: id, address: { host, port } }, { token, tls }))
    if (first === undefined) throw new FsError('INVALID_ARGUMENT', 'no other member is known: give --member')
    const client = new RpcClient({ ...first, others, retryMs: RETRY_MS })
    this.#client = client
    const incoming = incomingPaths(folder)
    try {
      for (let tries = 0; tries < DAMAGED_MAX; tries++) {
        const offer = await this.#download(client)
        if ((await checksumOf(incoming.store)) === offer.crc) return await this.#finish(client, offer)
        logger.warn({ index: offer.snapshot.index }, 'snapshot-damaged')
        rmSync(incoming.folder, { recursive: true })
      }
      throw new FsError(
        'CORRUPT',
        `${DAMAGED_MAX} snapshots had a wrong checksum: check the disk of ${folder}`,
      )
    } finally {
      client.close()
    }
  }

  async #download(client: RpcClient): Promise<SnapshotOffer> {
    const { members, folder, logger } = this.#options
    const incoming = incomingPaths(folder)
    mkdirSync(incoming.folder, { recursive: true, mode: 0o700 })
    // A fetch that failed at its very end has left the mark, and the file is about to change.
    rmSync(incoming.complete, { force: true })
    syncPath(incoming.folder)
    const offer = stagedOffer(folder)
    // The last byte is asked for again, so that an image which the leader has dropped is never installed.
    const size = statSync(incoming.store, { throwIfNoEntry: false })?.size ?? 0
    const staged = offer && { offer, offset: Math.min(size, offer.bytes - 1) }
    if (staged !== undefined) logger.info({ offset: staged.offset }, 'snapshot-resumed')
    const receiving = new SnapshotReceiving(members.self, staged)
    for (;;) {
      const { term = 0, number = 0 } = receiving.offer ?? {}
      const offset = receiving.offer === undefined ? 0 : receiving.progressOf(receiving.offer).offset
      const beganMs = performance.now()
      const window = await client.call(pullSnapshot, { member: members.self, term, number, offset })
      await this.#store(receiving, window)
      if (receiving.isComplete) return window.offer
      const bytes = window.chunks.reduce((sum, { data }) => sum + data.length, 0)
      await sleep(Math.max(0, beganMs + (bytes / BYTES_PER_SECOND_MAX) * 1000 - performance.now()))
    }
  }

  async #store(
    receiving: SnapshotReceiving,
    { offer, chunks }: ResponseOf<typeof pullSnapshot>,
  ): Promise<void> {
    const { members, folder, logger } = this.#options
    const incoming = incomingPaths(folder)
    await using file = await open(incoming.store, 'a', 0o600)
    await requireSnapshotRoom(folder, offer.bytes - (await file.stat()).size, members.self)
    let storedBytes = 0
    for (const chunk of chunks) {
      const acceptance = receiving.accept({ offer, ...chunk })
      if (acceptance.kind !== 'store')
        throw new FsError('UNAVAILABLE', 'the image is that of a former leader')
      if (storedBytes === 0) await file.truncate(chunk.offset)
      if (acceptance.isNewImage) {
        writeWhole(incoming.offer, JSON.stringify(offer))
        logger.info({ leader: offer.from, index: offer.snapshot.index, bytes: offer.bytes }, 'snapshot-begun')
      }
      await file.appendFile(chunk.data)
      storedBytes = chunk.offset + chunk.data.length
    }
    await file.datasync().catch((error: unknown) => {
      // The page cache would vouch for what the disk may lack.
      rmSync(incoming.folder, { recursive: true })
      throw error
    })
    receiving.noteStored(storedBytes)
    this.progress = { storedBytes, bytes: offer.bytes }
  }

  async #finish(client: RpcClient, { term, number, bytes }: SnapshotOffer): Promise<void> {
    const { members, folder, logger } = this.#options
    writeWhole(incomingPaths(folder).complete, '')
    syncPath(folder)
    await client
      .call(pullSnapshot, { member: members.self, term, number, offset: bytes }, { retryMs: 0 })
      .catch(({ message }: Error) => logger.info({ message }, 'image-left-to-expire'))
  }
}
