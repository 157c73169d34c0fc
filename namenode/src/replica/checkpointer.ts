/**
 * Keeps the WAL and the log bounded. A worker copies the bulk of the WAL into the database; then, between two
 * transactions, the replica's own connection copies the small rest and starts the WAL over. Only what such a
 * synced checkpoint holds may be cut from the log.
 */

import { closeSync, fdatasync, openSync, statSync } from 'node:fs'
import { promisify } from 'node:util'
import type { Host } from '@hopbine/common/base/host.ts'
import type { Logger } from '@hopbine/common/base/log.ts'
import Database from 'better-sqlite3'
import { Piscina } from 'piscina'
import type { DiskTask, StoreCopy } from './disk-work.ts'
import { fillInSteps } from './large-files.ts'
import type { Replica } from './replica.ts'

/** WAL size that starts a checkpoint, in bytes. */
const WAL_START_BYTES = 64 * 1024 * 1024
/** Rest of the WAL that the event loop may copy itself, in bytes: some 20 ms. */
const WAL_REST_BYTES = 4 * 1024 * 1024
/** Bound of the WAL, in bytes: beyond it the rest is copied whatever its size, and requests wait for that. */
const WAL_BYTES_MAX = 256 * 1024 * 1024
/** A stop leaves a larger WAL to the next start rather than keep its caller waiting, in bytes. */
const WAL_STOP_BYTES = 16 * 1024 * 1024
/** The worker takes some 45 MB, so it is not kept between checkpoints. In milliseconds. */
const WORKER_IDLE_MS = 1_000
const LOOK_MS = 500
/** A quiet shard is checkpointed after so long, so that a restart replays little, in milliseconds. */
const QUIET_MS = 30_000

/** A busy shard writes over its WAL: giving the file's space back and taking it again stalls the disk. */
type Ending = 'RESTART' | 'TRUNCATE'
/** What SQLite says of a checkpoint; `log` and `checkpointed` count pages. */
type CheckpointResult = Record<'busy' | 'log' | 'checkpointed', number>

export interface CheckpointerOptions {
  readonly replica: Replica
  /** Of the database. */
  readonly path: string
  readonly host: Host
  readonly logger: Logger
  /** An fsync failed. The kernel may have dropped the pages, so only a start from the WAL is safe. */
  readonly onFatal: (error: Error) => void
}

export class Checkpointer {
  readonly #replica: Replica
  readonly #path: string
  readonly #logger: Logger
  readonly #pool = diskWorker()
  /** Apart, since its thread gives up its priority for good. */
  readonly #copyPool = diskWorker()
  readonly #pageBytes: number
  readonly #host: Host
  readonly #onFatal: (error: Error) => void
  /** Asks how full the WAL is, which the replica's connection cannot within a transaction. */
  readonly #gauge: Database.Database
  /** Of the database file. Open until the end: closing it drops SQLite's locks on that file. */
  readonly #descriptor: number
  readonly #walDescriptor: number
  readonly #cancel: () => void
  #running: Promise<void> | undefined
  #writingBack: Promise<void> | undefined
  /** How much of the WAL was in use when its last sync began. */
  #writtenBackBytes = 0
  #lastMs: number
  #copies = 0
  #hasFailed = false
  #lookedAtIndex = 0
  /** Last entry that the database file holds durably, without WAL and log. */
  durableIndex: number

  constructor({ replica, path, host, logger, onFatal }: CheckpointerOptions) {
    this.#replica = replica
    this.#path = path
    this.#host = host
    this.#logger = logger
    this.#onFatal = onFatal
    this.#gauge = new Database(path)
    this.#descriptor = openSync(path, 'r')
    this.#walDescriptor = openSync(`${path}-wal`, 'r')
    this.#pageBytes = this.#gauge.pragma('page_size', { simple: true }) as number
    this.#lastMs = host.clock.monotonicMs()
    // Opening replayed and committed; until the first checkpoint only the log vouches for it.
    this.durableIndex = 0
    this.#cancel = host.timers.every(LOOK_MS, () => this.#look())
  }

  /** Size of the file, in use or not. */
  get walBytes(): number {
    return statSync(`${this.#path}-wal`, { throwIfNoEntry: false })?.size ?? 0
  }

  /** A checkpoint is under way: background work that writes much should wait. */
  get isRunning(): boolean {
    return this.#running !== undefined
  }

  /** Writes a consistent copy of the store to `target`, with at least what is applied now. */
  async copyTo(target: string): Promise<StoreCopy> {
    this.#replica.commit()
    const task: DiskTask = { kind: 'copy', path: this.#path, target }
    this.#copies += 1
    try {
      return await fillInSteps(target, () => this.#copyPool.run(task))
    } finally {
      this.#copies -= 1
    }
  }

  /** Ends the background work. True if the WAL is empty now; else the database is better left unclosed. */
  async stop(): Promise<boolean> {
    this.#cancel()
    await this.#running
    await this.#writingBack
    await Promise.all([this.#pool.destroy(), this.#copyPool.destroy()])
    const isSmall = !this.#hasFailed && this.#measure().restBytes <= WAL_STOP_BYTES
    this.#gauge.close()
    if (isSmall) this.#finish('TRUNCATE')
    closeSync(this.#walDescriptor)
    closeSync(this.#descriptor)
    return isSmall
  }

  /** How much of the WAL is in use, and how much of that the database file lacks. */
  #measure(): { usedBytes: number; restBytes: number } {
    const [{ log, checkpointed }] = this.#gauge.pragma('wal_checkpoint(NOOP)') as [CheckpointResult]
    return { usedBytes: log * this.#pageBytes, restBytes: (log - checkpointed) * this.#pageBytes }
  }

  /** Copies what is left, and blocks for that; the log before it may go then. */
  #finish(ending: Ending): void {
    this.#replica.commit()
    const index = this.#replica.machine.committedIndex
    const [{ busy }] = this.#replica.state.db.pragma(`wal_checkpoint(${ending})`) as [CheckpointResult]
    if (busy !== 0) return
    this.durableIndex = index
    this.#replica.cutLog(index)
  }

  #look(): void {
    const { appliedIndex } = this.#replica.machine
    const isIdle = appliedIndex === this.#lookedAtIndex
    this.#lookedAtIndex = appliedIndex
    if (this.isRunning || this.#hasFailed || this.walBytes === 0) return
    const { usedBytes, restBytes } = this.#measure()
    const isFull = usedBytes >= WAL_START_BYTES && restBytes > 0
    const isDue = isFull || this.#host.clock.monotonicMs() - this.#lastMs > QUIET_MS
    // A copy keeps the WAL as it is.
    if (!isDue || this.#copies > 0) return this.#writeBack(usedBytes)
    this.#running = this.#checkpoint(isIdle ? 'TRUNCATE' : 'RESTART')
      .catch((error: NodeJS.ErrnoException) => this.#failed(error))
      .finally(() => {
        this.#running = undefined
        this.#lastMs = this.#host.clock.monotonicMs()
      })
  }

  /** Else the WAL would go to the disk in one piece when a checkpoint begins, with commits behind it. */
  #writeBack(usedBytes: number): void {
    if (this.#writingBack !== undefined || usedBytes === this.#writtenBackBytes) return
    this.#writtenBackBytes = usedBytes
    this.#writingBack = promisify(fdatasync)(this.#walDescriptor)
      .catch((error: NodeJS.ErrnoException) => this.#failed(error))
      .finally(() => {
        this.#writingBack = undefined
      })
  }

  async #checkpoint(ending: Ending): Promise<void> {
    await this.#writingBack
    if (this.#hasFailed) return
    const task: DiskTask = { kind: 'checkpoint', path: this.#path }
    for (let before = Number.POSITIVE_INFINITY; ; ) {
      this.#replica.commit()
      await this.#pool.run(task)
      // SQLite syncs the file only when it has caught up, which under load would be on the event loop.
      await promisify(fdatasync)(this.#descriptor)
      const { usedBytes, restBytes } = this.#measure()
      if (restBytes < WAL_REST_BYTES || restBytes >= before || usedBytes > WAL_BYTES_MAX) break
      before = restBytes
    }
    // A copy reads the WAL: starting it over would hold the event loop until the copy is done.
    if (this.#copies === 0) this.#finish(ending)
  }

  #failed(error: NodeJS.ErrnoException): void {
    this.#logger.error({ message: error.message }, 'checkpoint-failed')
    if (error.syscall !== 'fdatasync' && error.code !== 'SQLITE_IOERR_FSYNC') return
    this.#hasFailed = true
    this.#onFatal(error)
  }
}

function diskWorker(): Piscina {
  return new Piscina({
    filename: new URL('./disk-work.ts', import.meta.url).href,
    name: 'runDiskTask',
    minThreads: 0,
    maxThreads: 1,
    idleTimeout: WORKER_IDLE_MS,
  })
}
