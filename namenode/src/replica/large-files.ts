/**
 * Files of the store's size on the disk of the log. A commit waits for whatever that disk is doing, and to
 * write or discard such a file in one go takes longer than an election time: so both are done in steps.
 */
import { statSync } from 'node:fs'
import { open, rm, truncate } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'

/** Between two steps, in milliseconds. */
const STEP_MS = 5
const REMOVAL_STEP_BYTES = 512 * 1024

/** Makes an empty file, and keeps syncing it while `fill` writes it. */
export async function fillInSteps<T>(path: string, fill: () => Promise<T>): Promise<T> {
  await using file = await open(path, 'wx', 0o600)
  let isOver = false
  const filled = fill().finally(() => {
    isOver = true
  })
  const synced = (async () => {
    for (; !isOver; await sleep(STEP_MS)) await file.datasync()
  })()
  await Promise.allSettled([filled, synced])
  await synced
  return filled
}

/** Fine if it is not there. Nobody may read it any more. It does not keep the process alive. */
export async function removeInSteps(path: string): Promise<void> {
  const size = statSync(path, { throwIfNoEntry: false })?.size ?? 0
  for (let left = size - REMOVAL_STEP_BYTES; left > 0; left -= REMOVAL_STEP_BYTES) {
    await truncate(path, left)
    await sleep(STEP_MS, undefined, { ref: false })
  }
  await rm(path, { force: true })
}
