/**
 * rename(2) looks up both names, and succeeds without asking us if they are one inode. They can seem so when
 * another mount moves the file in between: then two programs would both have won it. So a thread in rename(2)
 * is shown a file that was just moved elsewhere as a node of its own, which makes the kernel ask.
 */
import { open, readFile } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { PATH_BYTES_MAX } from '@hopbine/common/base/limits.ts'
import { within } from '@hopbine/common/base/within.ts'
import { KIND, type FileStatus as WireStatus } from '@hopbine/common/protocol/types.ts'
import { type Entry, encodeInvalidateInode } from '../protocol/encode.ts'
import { attributesOf } from './attributes.ts'
import { hashOfPlace } from './hashes.ts'
import type { Stamp } from './kernel-cache.ts'
import type { MountContext } from './mount-context.ts'

/**
 * Which arguments are the two paths, by the numbers of rename, renameat and renameat2; Linux's newer
 * architectures share theirs.
 */
const PATH_ARGUMENTS: Readonly<Record<string, readonly number[]>> =
  process.arch === 'x64' ? { 82: [0, 1], 264: [1, 3], 316: [1, 3] } : { 38: [1, 3], 276: [1, 3] }
/** How long it may take to learn what a thread is doing, in milliseconds. */
const ASK_MS = 2_000
/** The thread is gone, in another namespace, or not to be looked at without CAP_SYS_PTRACE. */
const HIDDEN_CODES = ['ENOENT', 'ESRCH', 'EPERM', 'EACCES', 'EIO']

/** Whether the kernel may still hold the inode by a name that it has lost; `stamp` is the lookup's. */
export function mayHaveOldName(
  context: MountContext,
  parent: number,
  { id, name }: WireStatus,
  stamp: Stamp,
): boolean {
  const { nodes, cache } = context.parts
  if (cache.wasMoved(id)) return true
  return cache.mayHaveMissed(stamp) && nodes.isElsewhere(id, hashOfPlace(nodes.inodeOf(parent), name))
}

/**
 * Whether a thread that waits for this entry does so in rename(2); false where that cannot be learnt. A
 * directory must be the new name itself: one on the way to the names needs its one node.
 */
export async function needsAlias(thread: number, { kind, name }: WireStatus): Promise<boolean> {
  const addresses = await renamedPaths(thread)
  if (addresses.length === 0) return false
  if (kind !== KIND.directory) return true
  const paths = await Promise.all(addresses.map(address => unlessHidden(readPath(thread, address))))
  const names = paths.flatMap(path => path.split('/')).filter(each => each !== '')
  return !paths.includes('') && names.pop() === name && !names.includes(name)
}

/** Where in its memory a thread has the paths of its rename(2); none if it is in another call. */
async function renamedPaths(thread: number): Promise<number[]> {
  for (const untilMs = performance.now() + ASK_MS; performance.now() < untilMs; await sleep(1)) {
    const line = await unlessHidden(readFile(`/proc/${thread}/syscall`, 'latin1'))
    const [call = '', ...args] = line.split(/\s/)
    // It has asked, and not gone to sleep yet.
    if (call !== 'running') return PATH_ARGUMENTS[call]?.map(index => Number(args[index])) ?? []
  }
  return []
}

async function readPath(thread: number, address: number): Promise<string> {
  // A pointer with a tag in its upper bits.
  if (!Number.isSafeInteger(address)) return ''
  const memory = await open(`/proc/${thread}/mem`)
  const buffer = Buffer.alloc(PATH_BYTES_MAX + 1)
  await memory.read(buffer, 0, PATH_BYTES_MAX, address).finally(() => memory.close())
  return buffer.toString('utf8', 0, buffer.indexOf(0))
}

/** What is read from `/proc`; empty if it cannot be, or not in time. */
async function unlessHidden(reading: Promise<string>): Promise<string> {
  const read = reading.catch((error: NodeJS.ErrnoException) => {
    if (!HIDDEN_CODES.includes(error.code ?? '')) throw error
    return ''
  })
  return (await within(read, ASK_MS)) ? read : ''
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
