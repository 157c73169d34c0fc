/**
 * Copies of the store that operators download piece by piece. A copy nobody asks about is removed after a
 * while.
 */

import { randomUUID } from 'node:crypto'
import { mkdirSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { FsError } from '@hopbine/common/base/errors.ts'
import type { Timers } from '@hopbine/common/base/host.ts'
import type { Logger } from '@hopbine/common/base/log.ts'
import type { Checkpointer } from '../replica/checkpointer.ts'
import { removeInSteps } from '../replica/large-files.ts'
import { type Db, usedBytes } from '../store/database.ts'
import { requireCopyRoom } from './disk-space.ts'

/** Copies at a time; more: BUSY. */
const BACKUPS_MAX = 2
/** Bytes in one answer. */
const PIECE_BYTES_MAX = 1024 * 1024
const FORGET_MS = 10 * 60_000

interface Backup {
  readonly path: string
  cancel: () => void
}

export class Backups {
  /** Emptied at each start; images for other members lie here too. */
  readonly folder: string
  readonly #checkpointer: Checkpointer
  readonly #logger: Logger
  readonly #timers: Timers
  readonly #backups = new Map<string, Backup>()

  constructor(folder: string, checkpointer: Checkpointer, timers: Timers, logger: Logger) {
    this.#logger = logger
    this.folder = folder
    this.#checkpointer = checkpointer
    this.#timers = timers
  }

  /** Copies the store. Throws BUSY or NO_SPACE. */
  async begin(store: Db): Promise<{ backupId: string; sizeBytes: number; index: number }> {
    if (this.#backups.size >= BACKUPS_MAX)
      throw new FsError('BUSY', `${BACKUPS_MAX} backups are open already`)
    const backupId = randomUUID()
    const path = join(this.folder, backupId)
    mkdirSync(this.folder, { recursive: true })
    this.#backups.set(backupId, { path, cancel: () => undefined })
    try {
      // The other copy may not have taken its room yet.
      await requireCopyRoom(this.folder, usedBytes(store) * this.#backups.size, 'no room for a backup')
      const { index, bytes } = await this.#checkpointer.copyTo(path)
      this.#keep(backupId)
      return { backupId, sizeBytes: bytes, index }
    } catch (error) {
      this.end(backupId)
      throw error
    }
  }

  async read(backupId: string, offset: number, length: number): Promise<Buffer> {
    const backup = this.#keep(backupId)
    const handle = await open(backup.path, 'r')
    try {
      const piece = Buffer.alloc(Math.min(length, PIECE_BYTES_MAX))
      const { bytesRead } = await handle.read(piece, 0, piece.length, offset)
      return piece.subarray(0, bytesRead)
    } finally {
      await handle.close()
    }
  }

  end(backupId: string): void {
    const backup = this.#backups.get(backupId)
    if (backup === undefined) return
    backup.cancel()
    this.#backups.delete(backupId)
    removeInSteps(backup.path).catch(({ message }: Error) =>
      this.#logger.warn({ message }, 'backup-not-removed'),
    )
  }

  #keep(backupId: string): Backup {
    const backup = this.#backups.get(backupId)
    if (backup === undefined) throw new FsError('NOT_FOUND', `backup ${backupId} is not open: begin anew`)
    backup.cancel()
    backup.cancel = this.#timers.after(FORGET_MS, () => this.end(backupId))
    return backup
  }
}
