/** Room on the disk of a folder. */
import { statfs } from 'node:fs/promises'
import { FsError } from '@hopbine/common/base/errors.ts'
import type { Logger } from '@hopbine/common/base/log.ts'

/** A namenode that finds less cannot even replay its log, in bytes. */
const START_BYTES = 32 * 1024 * 1024
const LOOK_MS = 1_000
/** Writes are refused while less is free, in bytes; on a small disk at most this share of it. */
const RESERVE_BYTES = 384 * 1024 * 1024
const RESERVE_SHARE_MAX = 1 / 4

export async function diskSpace(folder: string): Promise<{ free: number; total: number }> {
  const { bavail, blocks, bsize } = await statfs(folder)
  return { free: bavail * bsize, total: blocks * bsize }
}

/** What is free, and what should be, in bytes. */
export async function diskReserve(
  folder: string,
  wantedBytes = RESERVE_BYTES,
): Promise<{ free: number; reserveBytes: number }> {
  const { free, total } = await diskSpace(folder)
  return { free, reserveBytes: Math.min(wantedBytes, total * RESERVE_SHARE_MAX) }
}

/** Throws NO_SPACE if so many bytes of a snapshot would take the last room of the log and the store. */
export function requireSnapshotRoom(folder: string, bytes: number, member: number): Promise<void> {
  return requireCopyRoom(folder, bytes, `member ${member} has no room for a snapshot`)
}

/** The same for any copy of the store; the message begins with `refusal`. */
export async function requireCopyRoom(folder: string, bytes: number, refusal: string): Promise<void> {
  const missing = bytes + START_BYTES - (await diskSpace(folder)).free
  if (missing <= 0) return
  const remedy = `free ${Math.ceil(missing / 2 ** 20)} MiB on the disk of ${folder}`
  throw new FsError('NO_SPACE', `${refusal}: ${remedy}`)
}

/** Resolves when there is room to start; says in the log what it waits for. */
export async function waitForSpace(folder: string, logger: Logger): Promise<void> {
  for (let told = false; ; told = true) {
    const { free } = await diskSpace(folder)
    if (free >= START_BYTES) return
    if (!told) logger.error({ folder, free, needed: START_BYTES }, 'waiting-for-disk-space')
    await new Promise(resolve => setTimeout(resolve, LOOK_MS))
  }
}
