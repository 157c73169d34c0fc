/**
 * Opening, writing and closing files. The content of a small one travels whole in the queue; so do the
 * extents of a new one that is written in order into one block. Any other is opened at the namenode.
 */

import { FsError } from '@hopbine/common/base/errors.ts'
import { INLINE_BYTES_MAX } from '@hopbine/common/base/limits.ts'
import { appendExtent, writeInline } from '@hopbine/common/protocol/directory-leases.ts'
import type { commitExtents, punch } from '@hopbine/common/protocol/metadata.ts'
import {
  type abandon,
  type addBlock,
  type append,
  type complete,
  create,
  type open,
  type truncate,
} from '@hopbine/common/protocol/metadata.ts'
import type { RequestOf, ResponseOf } from '@hopbine/common/protocol/method.ts'
import { type Extent, type FileStatus, FLAG, KIND } from '@hopbine/common/protocol/types.ts'
import { READ, WRITE } from '@hopbine/common/rules/permission.ts'
import { Detour } from './detour.ts'
import { KEPT_BYTES_MAX } from './kept-content.ts'
import { setModified } from './local-names.ts'
import {
  hindranceOf,
  inodeOf,
  type LocalCaller,
  type LocalState,
  named,
  type Purpose,
  queueStep,
  requireRight,
} from './local-state.ts'
import type { StepTime } from './operation-queue.ts'
import type { LocalInode } from './overlay.ts'
import { chargeOf } from './quota-rooms.ts'
import { mayBeReadAhead } from './read-ahead.ts'

const NO_BYTES = new Uint8Array(0)

type StatusAnswer = { status: FileStatus }

export function localOpen(
  state: LocalState,
  request: RequestOf<typeof open>,
  caller: LocalCaller,
): ResponseOf<typeof open> | Detour {
  const { path, offset, length } = request
  if (offset < 0 || length < 0) throw new FsError('INVALID_ARGUMENT', `range ${offset}+${length}`)
  const inode = inodeOf(state, path, caller, 'look')
  if (inode instanceof Detour) return inode
  requireFile(inode, path)
  requireRight(inode.status, caller, READ)
  const content = inode.isOpenAtServer ? undefined : contentOf(inode)
  if (content === undefined) return elsewhereFor(inode)
  const [directory] = inode.places
  if (directory !== undefined) directory.wastedBytes = Math.max(0, directory.wastedBytes - 2 * content.length)
  const inline = content.length > 0 ? content : undefined
  return { status: named(inode.status, ''), inline, extents: [], blocks: [] }
}

/** Who reads a second file of a directory is likely to read the next ones, too. */
function elsewhereFor(inode: LocalInode): Detour {
  const [directory] = inode.places
  const isSmall = (inode.status.flags & FLAG.inline) !== 0
  if (directory === undefined || !isSmall || !mayBeReadAhead(inode)) return Detour.forward
  // It is read at random and too large to be kept.
  if (directory.wastedBytes > KEPT_BYTES_MAX) return Detour.forward
  directory.firstMissed ??= inode.id
  return directory.firstMissed === inode.id ? Detour.forward : Detour.content(inode.id)
}

/** Takes the write lease, which nobody else can have while the file's directories are leased. */
export function localAppend(
  state: LocalState,
  { path }: RequestOf<typeof append>,
  caller: LocalCaller,
): StatusAnswer | Detour {
  const inode = inodeOf(state, path, caller, 'change')
  if (inode instanceof Detour) return inode
  requireFile(inode, path)
  requireRight(inode.status, caller, WRITE)
  if (inode.isOpenHere) throw new FsError('LEASE_CONFLICT', `inode ${inode.id} is open for writing here`)
  if (inode.isOpenAtServer) return Detour.forward
  const { size, flags } = inode.status
  const isSmall = size <= INLINE_BYTES_MAX && (size === 0 || (flags & FLAG.inline) !== 0)
  if (!isSmall) return Detour.forward
  inode.isOpenHere = true
  inode.firstBlock = undefined
  inode.status.flags |= FLAG.open
  inode.status.generation += 1
  return { status: named(inode.status, '') }
}

export function localTruncate(
  state: LocalState,
  { path, size }: RequestOf<typeof truncate>,
  caller: LocalCaller,
): StatusAnswer | Detour {
  const inode = inodeOf(state, path, caller, 'change')
  if (inode instanceof Detour) return inode
  requireFile(inode, path)
  requireRight(inode.status, caller, WRITE)
  const isInline = inode.status.size === 0 || (inode.status.flags & FLAG.inline) !== 0
  const content = size === 0 && isInline ? NO_BYTES : contentOf(inode)
  if (inode.isOpenAtServer) return Detour.forward
  if (content === undefined || size < 0 || size > INLINE_BYTES_MAX) return elsewhere(inode)
  const detour = setContent(state, inode, resized(content, size))
  return detour ?? { status: named(inode.status, '') }
}

export function localComplete(
  state: LocalState,
  { inodeId, extents, size, inline }: RequestOf<typeof complete>,
): StatusAnswer | Detour {
  const inode = openHere(state, inodeId)
  if (inode instanceof Detour) return inode
  if (extents.length > 0) {
    const detour = extend(state, inode, extents, size)
    if (detour !== undefined) return detour
  } else if (inline !== undefined) {
    if (inline.length > INLINE_BYTES_MAX) return Detour.upgrade(inodeId)
    // As with any call, which may be sent again: the caller leaves these bytes alone.
    const detour = setContent(state, inode, inline)
    if (detour !== undefined) return detour
  } else if (size !== inode.status.size) {
    const content = contentOf(inode)
    if (content === undefined || size > INLINE_BYTES_MAX) return Detour.upgrade(inodeId)
    const detour = setContent(state, inode, resized(content, size))
    if (detour !== undefined) return detour
  }
  if (!isOpenForWriting(state, inode)) state.queue.writeDown()
  close(inode)
  return { status: named(inode.status, '') }
}

/** A file that was made here stays, empty: the name was answered. */
export function localAbandon(
  state: LocalState,
  { inodeId }: RequestOf<typeof abandon>,
): Record<string, never> | Detour {
  // It changes nothing that anybody sees, so that a full disk is no hindrance.
  const inode = openHere(state, inodeId, 'look')
  if (inode instanceof Detour) return inode
  if (!isOpenForWriting(state, inode)) state.queue.writeDown()
  close(inode)
  return {}
}

export function localAddBlock(
  state: LocalState,
  { inodeId }: RequestOf<typeof addBlock>,
): ResponseOf<typeof addBlock> | Detour {
  const inode = openHere(state, inodeId)
  if (inode instanceof Detour) return inode
  const block = inode.firstBlock
  if (block === 'none') return Detour.block(inodeId)
  if (typeof block !== 'object') return Detour.upgrade(inodeId)
  inode.firstBlock = block.blockId
  return { block }
}

export function localCommitExtents(
  state: LocalState,
  { inodeId, extents, size }: RequestOf<typeof commitExtents>,
): StatusAnswer | Detour {
  const inode = openHere(state, inodeId)
  if (inode instanceof Detour) return inode
  return extend(state, inode, extents, size) ?? { status: named(inode.status, '') }
}

export function localPunch(state: LocalState, { inodeId }: RequestOf<typeof punch>): Detour {
  const inode = openHere(state, inodeId)
  return inode instanceof Detour ? inode : Detour.upgrade(inodeId)
}

/**
 * Queues bytes that go on where the file and its first block end. Such a file has no waste, so no rewrite
 * takes the block away while the namenode believes it closed.
 */
function extend(
  state: LocalState,
  inode: LocalInode,
  extents: readonly Extent[],
  size: number,
): Detour | undefined {
  const { status, places } = inode
  const [extent] = extents
  const isInOrder =
    extent !== undefined &&
    extents.length === 1 &&
    extent.blockId === inode.firstBlock &&
    extent.offset === status.size &&
    extent.blockOffset === status.size &&
    extent.offset + extent.length === size
  if (!isInOrder || status.flags & FLAG.inline || status.nlink !== 1 || places[0] === undefined)
    return Detour.upgrade(inode.id)
  const charge = chargeOf(places[0].quotaRoot, 0, extent.length * status.replication)
  const detour = state.roomFor(charge)
  if (detour !== undefined) return detour.kind === 'forward' ? Detour.upgrade(inode.id) : detour
  const time = state.time()
  const request = { inodeId: inode.id, extent }
  queueStep(state, { method: appendExtent, request, caller: state.self, time, about: [inode], charge })
  // A removal must reach the namenode now, which frees the block.
  inode.own = undefined
  inode.draft = undefined
  inode.content = undefined
  status.size = size
  setModified(status, time)
  return undefined
}

function openHere(state: LocalState, inodeId: number, purpose: Purpose = 'change'): LocalInode | Detour {
  const inode = state.overlay.inodes.get(inodeId)
  if (inode === undefined) return Detour.forward
  const detour = hindranceOf(state, inode, purpose)
  if (detour !== undefined) return detour
  // It may have got a name in a directory that is not leased.
  return inode.isOpenHere && inode.isCovered ? inode : elsewhere(inode)
}

function isOpenForWriting(state: LocalState, inode: LocalInode): boolean {
  return state.isOpenForWriting?.(inode.id) === true
}

function close(inode: LocalInode): void {
  inode.isOpenHere = false
  inode.status.flags &= ~FLAG.open
}

function elsewhere(inode: LocalInode): Detour {
  return inode.isOpenHere ? Detour.upgrade(inode.id) : Detour.forward
}

/** The whole content, where it is known. */
function contentOf(inode: LocalInode): Uint8Array | undefined {
  return inode.status.size === 0 ? NO_BYTES : inode.content
}

/**
 * Gives a file its whole content, with the times of now. Nothing has changed where the answer is a detour:
 * there is no room for it that this mount knows of.
 */
function setContent(state: LocalState, inode: LocalInode, content: Uint8Array): Detour | undefined {
  const { status } = inode
  // What has no name has no place in a batch.
  if (status.nlink === 0) return elsewhere(inode)
  const time = state.time()
  const detour = queueContent(state, inode, content, time)
  if (detour !== undefined) return detour.kind === 'forward' ? elsewhere(inode) : detour
  state.kept.keep(inode, content)
  status.size = content.length
  if (content.length > 0) status.flags |= FLAG.inline
  else status.flags &= ~FLAG.inline
  setModified(status, time)
  return undefined
}

function queueContent(
  state: LocalState,
  inode: LocalInode,
  content: Uint8Array,
  time: StepTime,
): Detour | undefined {
  const { status, draft, places } = inode
  const quotaRoot = places[0]?.quotaRoot ?? 0
  // Several quotas count it: the namenode knows them all.
  if (places.some(place => place.quotaRoot !== quotaRoot)) return Detour.forward
  const bytesOf = (size: number): number => (content.length - size) * status.replication * places.length
  if (draft === undefined || !state.queue.isLast(draft.step)) {
    const charge = chargeOf(quotaRoot, 0, bytesOf(status.size))
    const detour = state.roomFor(charge)
    if (detour !== undefined) return detour
    const request = { inodeId: inode.id, inline: content }
    const caller = state.self
    const isOfOpenFile = isOpenForWriting(state, inode)
    const whole = { method: writeInline, request, caller, time, about: [inode], charge, isOfOpenFile }
    const step = queueStep(state, whole)
    inode.addOwn(step)
    inode.draft = { step, request: undefined, sizeBefore: status.size }
    return undefined
  }
  const { step, request, sizeBefore } = draft
  const charge = chargeOf(quotaRoot, request === undefined ? 0 : 1, bytesOf(sizeBefore))
  const detour = state.roomFor(charge, step.charge)
  if (detour !== undefined) return detour
  step.isOfOpenFile = isOpenForWriting(state, inode)
  if (request === undefined) {
    state.queue.amend(step, writeInline, { inodeId: inode.id, inline: content }, time, charge)
    return undefined
  }
  // It is made now, as far as the namenode will know, and so its directory changes now.
  state.queue.amend(step, create, { ...request, inline: content }, time, charge)
  status.atime = time.seconds
  status.atimeNs = time.nanos
  for (const { status: parent } of places) setModified(parent, time)
  return undefined
}

function resized(content: Uint8Array, size: number): Uint8Array {
  const whole = Buffer.alloc(size)
  whole.set(content.subarray(0, size))
  return whole
}

function requireFile(inode: LocalInode, path: string): void {
  if (inode.isDirectory) throw new FsError('IS_A_DIRECTORY', `${path} is a directory`, { path })
  if (inode.status.kind === KIND.file) return
  throw new FsError('INVALID_ARGUMENT', `${path} is not a file`, { path })
}
