/** Operations on the content of open files: reading, writing and saving. */

import { KIND } from '@hopbine/common/protocol/types.ts'
import { SET_GID, SET_UID } from '@hopbine/common/rules/permission.ts'
import { WRITE_FLAG } from '../protocol/constants.ts'
import { encodeDataHeader, encodeSize } from '../protocol/encode.ts'
import type { RequestOf } from '../protocol/request.ts'
import type { Reply } from '../session/session.ts'
import { withoutPrivileges } from './attribute-operations.ts'
import type { MountContext } from './mount-context.ts'
import type { OpenFile } from './open-file.ts'
import { after, done, reply } from './reply.ts'
import { dropCapabilities } from './xattr-operations.ts'

const SET_IDS = SET_UID | SET_GID
/** Bits of open(2)'s flags in Linux's numbers; O_SYNC includes O_DSYNC. */
export const O_DSYNC = 0o10000
export const O_APPEND = 0o2000

export function readFile(context: MountContext, request: RequestOf<'read'>): Reply | Promise<Reply> {
  const { header, body } = request
  const { file } = context.parts.handles.file(body.handle)
  file.pages.noteRead()
  const bytes = file.readNow(body.offset, body.size)
  if (bytes === undefined) return fetchAndRead(context, request)
  if (file.isAccessDue) noteRead(context, file)
  return { parts: [encodeDataHeader(header.unique, bytes.length), bytes] }
}

async function fetchAndRead(context: MountContext, { header, body }: RequestOf<'read'>): Promise<Reply> {
  const { file } = context.parts.handles.file(body.handle)
  const { buffers } = context.parts.session.blocks
  const memory = buffers.take(body.size)
  // After a failure bytes may still be landing in the memory: it is left to the garbage collector then.
  const length = await file.read(memory.subarray(0, body.size), body.offset, (source, target, offset) =>
    context.stridedReads.read(body.handle, source, target, offset),
  )
  if (file.isAccessDue) noteRead(context, file)
  return {
    parts: [encodeDataHeader(header.unique, length), memory.subarray(0, length)],
    free: () => buffers.give(memory),
  }
}

/** The kernel follows a write with O_SYNC by an fsync only where it went through pages; appends do not. */
export function writeFile(context: MountContext, request: RequestOf<'write'>): Reply | Promise<Reply> {
  const taken = takeWrite(context, request)
  if ((request.body.flags & O_DSYNC) === 0) return taken
  const { file } = context.parts.handles.file(request.body.handle)
  return after(taken, answer => commit(context, file).then(() => answer))
}

function takeWrite(context: MountContext, request: RequestOf<'write'>): Reply | Promise<Reply> {
  const { header, body } = request
  const { file } = context.parts.handles.file(body.handle)
  const isPlain = (body.writeFlags & WRITE_FLAG.killPrivileges) === 0 || (file.mode & SET_IDS) === 0
  if (!isPlain || file.mayHaveCapabilities || !context.writeMemory.hasRoom)
    return writeInTurn(context, request)
  if (!file.writeNow(body.data, positionOf(context, body))) return writeInTurn(context, request)
  file.isAccessDue = true
  context.writeMemory.note(file)
  return reply(encodeSize(header.unique, body.data.length))
}

/** Undefined: the end, wherever that is. fcntl(2) may have taken O_APPEND away since the open. */
function positionOf(
  context: MountContext,
  { handle, flags, offset }: RequestOf<'write'>['body'],
): number | undefined {
  return flags & O_APPEND && context.parts.handles.file(handle).isAppending ? undefined : offset
}

async function writeInTurn(context: MountContext, { header, body }: RequestOf<'write'>): Promise<Reply> {
  const { file } = context.parts.handles.file(body.handle)
  // The message's memory is used again as soon as this function waits.
  const data = Buffer.from(body.data)
  const position = positionOf(context, body)
  if (body.writeFlags & WRITE_FLAG.killPrivileges) {
    const { mode, group } = file
    file.mode = (await withoutPrivileges(context, header, { mode, group, kind: KIND.file }))?.mode ?? mode
  }
  if (file.mayHaveCapabilities && (body.writeFlags & WRITE_FLAG.fromCache) === 0)
    await dropCapabilities(context, file)
  file.isAccessDue = true
  await context.writeMemory.room()
  await file.write(data, position)
  context.writeMemory.note(file)
  return reply(encodeSize(header.unique, data.length))
}

export function flushFile(
  context: MountContext,
  { header, body }: RequestOf<'flush'>,
): Reply | Promise<Reply> {
  const { file, isWritable } = context.parts.handles.file(body.handle)
  const saved = file.flushNow(isWritable) ? undefined : file.flush(isWritable)
  return after(saved, () => {
    context.writeMemory.note(file)
    if (isWritable) context.parts.leases?.writeDown(file.inodeId)
    return done(header)
  })
}

export async function syncFile(context: MountContext, { header, body }: RequestOf<'fsync'>): Promise<Reply> {
  await commit(context, context.parts.handles.file(body.handle).file)
  return done(header)
}

async function commit(context: MountContext, file: OpenFile): Promise<void> {
  if (!file.syncNow()) await file.sync()
  await context.parts.leases?.sync(file.inodeId)
}

/** The access time moves. */
export function noteRead(context: MountContext, file: OpenFile): void {
  file.isAccessDue = false
  context.parts.accessTimes.note(file.inodeId, context.now())
}
