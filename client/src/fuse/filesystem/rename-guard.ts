/**
 * rename(2) looks up both names, and succeeds without asking us if they are one inode. They can seem so when
 * another mount moves the file in between: then two programs would both have won it. So a thread in rename(2)
 * is shown a file that was just moved elsewhere as a node of its own, which makes the kernel ask.
 */
import { readFile } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { within } from '@hopbine/common/base/within.ts'
import { KIND, type FileStatus as WireStatus } from '@hopbine/common/protocol/types.ts'
import { type Entry, encodeInvalidateInode } from '../protocol/encode.ts'
import { attributesOf } from './attributes.ts'
import { hashOfPlace } from './hashes.ts'
import type { MountContext } from './mount-context.ts'

/** Numbers of rename, renameat and renameat2; Linux's newer architectures share theirs. */
const RENAME_CALLS = process.arch === 'x64' ? ['82', '264', '316'] : ['38', '276']
/** How long it may take to learn what a thread is doing, in milliseconds. */
const ASK_MS = 2_000
/** The thread is gone, in another namespace, or not to be looked at without CAP_SYS_PTRACE. */
const HIDDEN_CODES = ['ENOENT', 'ESRCH', 'EPERM', 'EACCES']

/**
 * Whether the kernel may still hold the file by a name that it has lost. Never of a directory: that may be on
 * the way to the names, and needs its one node.
 */
export function mayHaveOldName(
  context: MountContext,
  parent: number,
  { id, kind, name }: WireStatus,
): boolean {
  const { nodes, cache } = context.parts
  if (kind === KIND.directory) return false
  // A mount that caches nothing is told of no changes.
  return cache.cacheMs > 0
    ? cache.wasMoved(id)
    : nodes.isElsewhere(id, hashOfPlace(nodes.inodeOf(parent), name))
}

/** Whether a thread that waits for us does so in rename(2); false where that cannot be learnt. */
export async function isRenaming(thread: number): Promise<boolean> {
  for (const untilMs = performance.now() + ASK_MS; performance.now() < untilMs; await sleep(1)) {
    const asked = readFile(`/proc/${thread}/syscall`, 'latin1').catch((error: NodeJS.ErrnoException) => {
      if (!HIDDEN_CODES.includes(error.code ?? '')) throw error
      return ''
    })
    if (!(await within(asked, ASK_MS))) return false
    const [call = ''] = (await asked).split(/\s/)
    // It has asked, and not gone to sleep yet.
    if (call !== 'running') return RENAME_CALLS.includes(call)
  }
  return false
}

/** An entry for this one call: the next use of the name looks again and finds the true node. */
export function aliasEntry(context: MountContext, status: WireStatus): Entry {
  const { nodes, identity, accessTimes } = context.parts
  // The kernel will not know that the rename changes the true node, too.
  context.device?.write([encodeInvalidateInode(nodes.nodeIdOf(status.id), -1, 0)])
  const lifetimes = { entryMs: 0, attributesMs: 0 }
  const attributes = attributesOf(status, status.id, identity, undefined, accessTimes.shown(status))
  return { nodeId: nodes.alias(status.id), attributes, lifetimes }
}
