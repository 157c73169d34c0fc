/**
 * Saves what programs write and neither sync nor close, as a kernel does with dirty pages: a job's log shows
 * at other mounts and outlives this one. A file that is not written any more also gives its lease and its
 * open block back, which would not outlast a sleep of this machine or a restart of a datanode.
 */

import type { MountContext } from './mount-context.ts'
import type { OpenFile } from './open-file.ts'
import { SoleOwner } from './project-view.ts'

/** Between two rounds, in milliseconds: well within the life of a block's capability. */
const ROUND_MS = 10_000

/**
 * Returns what ends it. Not for a mount that mode bits bind: it could not lease again what was made read-only
 * while it is open.
 */
export function startWriteBack(context: MountContext): () => void {
  const { isOperator, identity } = context.parts
  if (!isOperator && !(identity instanceof SoleOwner)) return () => undefined
  let isSaving = false
  let seen = new Set<OpenFile>()
  const timer = setInterval(async () => {
    if (isSaving) return
    isSaving = true
    // Most files are closed before their second round.
    const old = seen
    seen = new Set()
    await context.withEachWritten(async file => {
      seen.add(file)
      if (old.has(file)) await save(context, file)
    })
    isSaving = false
  }, ROUND_MS).unref()
  return () => clearInterval(timer)
}

async function save({ parts, writeMemory }: MountContext, file: OpenFile): Promise<void> {
  try {
    // Writes go on during a sync, but would wait for a spill that finds no datanode.
    await file.sync()
    if (file.hasWriter && performance.now() - file.writtenMs >= ROUND_MS) await file.spill()
  } catch (error) {
    // The bytes are kept, so the program's own fsync or close tries again and hears of it.
    parts.logger.warn({ inodeId: file.inodeId, message: (error as Error).message }, 'write-back-failed')
  }
  writeMemory.note(file)
}
