/** Operations on open files: making, opening and closing. */

import { FsError, isFsError } from '@hopbine/common/base/errors.ts'
import { inodePath } from '@hopbine/common/protocol/inode-path.ts'
import { access, create, IF_EXISTS, stat } from '@hopbine/common/protocol/metadata.ts'
import { FLAG, KIND, type FileStatus as WireStatus } from '@hopbine/common/protocol/types.ts'
import { EXECUTE, grants, MODE_BITS, READ, WRITE } from '@hopbine/common/rules/permission.ts'
import { FileMap } from '../../fs/file-map.ts'
import { LeasedFile } from '../../fs/leased-file.ts'
import { OPEN_FLAG, OPEN_KILL_PRIVILEGES } from '../protocol/constants.ts'
import { type Entry, encodeCreate, encodeOpen } from '../protocol/encode.ts'
import type { RequestHeader, RequestOf } from '../protocol/request.ts'
import { PosixError } from '../session/errno.ts'
import type { Reply } from '../session/session.ts'
import { withoutPrivileges } from './attribute-operations.ts'
import { noteRead, O_APPEND, O_DSYNC } from './content-operations.ts'
import type { FileHandleRow } from './handle-table.ts'
import { askOfInode } from './inode-caller.ts'
import type { Stamp } from './kernel-cache.ts'
import { KernelPages } from './kernel-pages.ts'
import type { MountContext } from './mount-context.ts'
import { OpenFile } from './open-file.ts'
import { versionOf } from './page-versions.ts'
import { after, done } from './reply.ts'

/** Bits of open(2)'s flags in Linux's numbers. */
const O_ACCESS_MODE = 3
const O_RDONLY = 0
const O_WRONLY = 1
const O_RDWR = 2
const O_EXCL = 0o200
const O_TRUNC = 0o1000
const O_DIRECT = 0o40000
/** The kernel's own: the file is opened to be executed. */
const FOR_EXECUTION = 0o40
/** Times that a name may be there for a create and gone for the open after it. */
const CREATE_TRIES_MAX = 64
/** From 7.39 (Linux 6.6) on, a direct write drops the pages that other descriptors have of its range. */
const DIRECT_WRITES_DROP_PAGES_MINOR = 39

export function openFile(context: MountContext, request: RequestOf<'open'>): Reply | Promise<Reply> {
  const inodeId = context.parts.nodes.inodeOf(request.header.nodeId)
  return (
    openHere(context, request) ?? context.removals.whileOpening(inodeId, () => openDeclared(context, request))
  )
}

/** A small file of a leased directory is opened for reading at once; undefined: nothing has happened. */
function openHere(context: MountContext, { header, body }: RequestOf<'open'>): Reply | undefined {
  const { flags, openFlags } = body
  const { session, cache, leases } = context.parts
  const isPlain = (flags & (O_ACCESS_MODE | O_TRUNC | FOR_EXECUTION)) === O_RDONLY && openFlags === 0
  if (leases === undefined || !isPlain || !context.removals.isUndisturbed(header.nodeId)) return undefined
  const stamp = cache.stamp()
  const map = FileMap.openNow(session, context.as(header), context.path(header.nodeId))
  if (map === undefined) return undefined
  context.refresh(map.status)
  const row = takeHandle(context, map.status, flags)
  row.file.useMap(map, stamp)
  return openReply(context, header, row, cacheFlags(row.file, map.status, flags))
}

function openReply(context: MountContext, header: RequestHeader, row: FileHandleRow, caching: number): Reply {
  const handle = addHandle(context, row, caching)
  // Reads of pages that the kernel kept are not heard of: opening the file to read it stands for them.
  const isReadFromPages = !row.isWritable && (caching & OPEN_FLAG.keepCache) !== 0
  if (isReadFromPages && row.file.isAccessDue) noteRead(context, row.file)
  const message = encodeOpen(header.unique, handle, caching | closingFlags(context, row))
  return { parts: [message], undo: () => void dropHandle(context, handle) }
}

async function openDeclared(context: MountContext, { header, body }: RequestOf<'open'>): Promise<Reply> {
  const { flags } = body
  const stamp = context.parts.cache.stamp()
  const path = context.path(header.nodeId)
  const { status, map } = await proveAccess(context, header, path, flags)
  if (status.kind !== KIND.file) throw new PosixError('ENXIO', 'only files are opened through the mount')
  context.refresh(status)
  const row = takeHandle(context, status, flags)
  try {
    if (map !== undefined) row.file.useMap(map, stamp)
    if (body.openFlags & OPEN_KILL_PRIVILEGES) await withoutPrivileges(context, header, status)
    if (flags & O_TRUNC) await row.file.truncate(0, 'through-writer')
    const caching = (await isShared(row)) ? OPEN_FLAG.directIo : cacheFlags(row.file, status, flags)
    return openReply(context, header, row, caching)
  } catch (error) {
    await letGo(context, row)
    throw error
  }
}

export function createFile(
  context: MountContext,
  asked: RequestOf<'create'>,
  tries = 1,
): Reply | Promise<Reply> {
  const { header, body } = asked
  const stamp = context.parts.cache.stamp()
  const path = context.child(header.nodeId, body.name)
  const request = {
    path,
    mode: body.mode & MODE_BITS,
    umask: body.umask,
    ifExists: IF_EXISTS.fail,
    createParents: false,
    replication: 0,
    blockSize: 0,
    stays: true,
  }
  const { flags } = body
  const missed = (error: unknown): Promise<Reply> => {
    if (!isFsError(error, 'ALREADY_EXISTS') || flags & O_EXCL) throw error
    return openExisting(context, header, path, flags).catch((later: unknown) => {
      const isGone = isFsError(later, 'STALE') || isFsError(later, 'NOT_FOUND')
      if (!isGone || tries === CREATE_TRIES_MAX) throw later
      return createFile(context, asked, tries + 1)
    })
  }
  let known: { readonly status: WireStatus } | undefined
  try {
    if ((flags & O_ACCESS_MODE) !== O_RDONLY) known = context.as(header).tryLocal?.(create, request)
  } catch (error) {
    return missed(error)
  }
  if (known !== undefined) return createdHere(context, header, { status: known.status, stamp }, flags)
  return LeasedFile.create(context.provenBy(header), request, {}).then(
    lease => created(context, header, { status: lease.status, stamp }, flags, lease),
    missed,
  )
}

/** Nobody else knows of the file, and who asks for its directory waits for us. */
function createdHere(
  context: MountContext,
  header: RequestHeader,
  { status, stamp }: { readonly status: WireStatus; readonly stamp: Stamp },
  flags: number,
): Reply {
  const row = takeHandle(context, status, flags, true)
  row.file.adoptNew(LeasedFile.taken(context.parts.session, status))
  const entry = context.entry(status, header.nodeId, stamp)
  return createReply(context, header, entry, row, isDirectWhenNew(context, flags) ? OPEN_FLAG.directIo : 0)
}

async function created(
  context: MountContext,
  header: RequestHeader,
  { status, stamp }: { readonly status: WireStatus; readonly stamp: Stamp },
  flags: number,
  lease: LeasedFile,
): Promise<Reply> {
  const row = takeHandle(context, status, flags)
  try {
    await row.file.adopt(lease)
    // The lease has kept it from being removed before it counted as open.
    if (!row.isWritable) await row.file.settle()
  } catch (error) {
    await letGo(context, row)
    throw error
  }
  return createReply(
    context,
    header,
    context.entry(status, header.nodeId, stamp),
    row,
    // Nobody else knows of a file that was just made, but of a name that many use.
    isDirectWhenNew(context, flags) || ((flags & O_EXCL) === 0 && (await isShared(row)))
      ? OPEN_FLAG.directIo
      : 0,
  )
}

/** Someone made the name between the kernel's look and ours: it is opened, as open(2) without O_EXCL does. */
async function openExisting(
  context: MountContext,
  header: RequestHeader,
  path: string,
  flags: number,
): Promise<Reply> {
  const stamp = context.parts.cache.stamp()
  const { status } = await context.as(header).call(stat, { path, followLast: false })
  if (status.kind === KIND.symlink) throw new PosixError('ESTALE', 'the kernel looks again')
  return context.removals.whileOpening(status.id, async () => {
    const proven = await proveAccess(context, header, inodePath(status.id), flags)
    // The kernel has checked nothing of this file, so only the namenode's word counts.
    if (proven.status.nlink === 0) throw new FsError('STALE', `${path} was removed`)
    if (flags & O_TRUNC && header.uid !== 0) await withoutPrivileges(context, header, proven.status)
    const named = { ...proven.status, name: status.name }
    const row = takeHandle(context, named, flags)
    try {
      if (flags & O_TRUNC) await row.file.truncate(0, 'through-writer')
      const openFlags = isDirect(flags) || (await isShared(row)) ? OPEN_FLAG.directIo : 0
      return createReply(context, header, context.entry(named, header.nodeId, stamp), row, openFlags)
    } catch (error) {
      await letGo(context, row)
      throw error
    }
  })
}

export function createReply(
  context: MountContext,
  header: RequestHeader,
  entry: Entry,
  row: FileHandleRow,
  openFlags: number,
): Reply {
  const handle = addHandle(context, row, openFlags)
  return {
    parts: [encodeCreate(header.unique, entry, handle, openFlags)],
    undo: () => {
      context.forgetEntry(entry)
      void dropHandle(context, handle)
    },
  }
}

function addHandle(context: MountContext, row: FileHandleRow, openFlags: number): number {
  const isReadable = !row.isWritable || row.isShared !== undefined
  if (isReadable && (openFlags & OPEN_FLAG.directIo) === 0) row.file.pages.addReader()
  return context.parts.handles.add(row)
}

export function releaseFile(
  context: MountContext,
  { header, body }: RequestOf<'release'>,
): Reply | Promise<Reply> {
  return after(dropHandle(context, body.handle), () => done(header))
}

/** Who may do what the flags ask for; for reading it brings along where the content is. */
function proveAccess(
  context: MountContext,
  header: RequestHeader,
  path: string,
  flags: number,
): Promise<{ status: WireStatus; map: FileMap | undefined }> {
  const mode = flags & O_ACCESS_MODE
  const byMode = mode === O_RDONLY ? READ : mode === O_RDWR ? READ | WRITE : WRITE
  const wanted = flags & FOR_EXECUTION ? EXECUTE : byMode | (flags & O_TRUNC ? WRITE : 0)
  const asCaller = async () => {
    const map = wanted === READ ? await FileMap.open(context.provenBy(header), path, 0, {}) : undefined
    const { status } = map ?? (await context.as(header).call(access, { path, wanted }))
    return { status, map }
  }
  const { rpc, identity } = context.parts
  if (context.as(header) === rpc) return asCaller()
  const look = () => rpc.call(access, { path, wanted: 0 })
  return askOfInode(asCaller, look, (status, denial) => {
    // The kernel has checked the way there, and any ACL.
    const caller = { ...identity.speakerOf(header), superuser: false }
    const may =
      status.flags & FLAG.accessAcl || grants(caller, status.mode, status.owner, status.group, wanted)
    if (!may) throw denial
    return { status, map: undefined }
  })
}

/** `isNew`: it was made here just now, under a directory lease. */
export function takeHandle(
  context: MountContext,
  status: WireStatus,
  flags: number,
  isNew = false,
): FileHandleRow {
  const { nodes, session, cache } = context.parts
  let file = nodes.openFile(status.id)
  if (file === undefined) {
    const content = { version: versionOf(status), size: status.size }
    const pages = new KernelPages(context.pageNotifier, status.id, content, nodes.node(status.id).pages)
    file = new OpenFile(session, cache, status, pages, context.now)
    nodes.setOpen(status.id, file)
  }
  const isWritable = (flags & O_ACCESS_MODE) !== O_RDONLY
  file.addHandle(isWritable)
  file.mayHaveCapabilities ||= (status.flags & FLAG.xattrs) !== 0
  file.isAccessDue ||= context.parts.accessTimes.isDue(status, context.now())
  const isMappable = (flags & O_ACCESS_MODE) === O_RDWR
  const { opens } = context.parts.locks.session
  const isShared = isMappable ? (isNew ? opens.openNew(status.id) : opens.open(status.id)) : undefined
  const isAppending = isWritable && (flags & O_APPEND) !== 0
  return { kind: 'file', file, isWritable, isAppending, isSynchronous: (flags & O_DSYNC) !== 0, isShared }
}

/**
 * Past the kernel's pages go O_DIRECT, and O_APPEND for writing: the end of the file is where the lease
 * says, which may be behind the end that the kernel knows.
 */
export function isDirect(flags: number): boolean {
  const isAppending = (flags & O_APPEND) !== 0 && (flags & O_ACCESS_MODE) !== O_RDONLY
  return isAppending || (flags & O_DIRECT) !== 0
}

/**
 * So does a new file that is only written. Its pages would go at the next open anyway, and filling them costs
 * a copy, a question about capabilities, and a second request for each write that begins within a page.
 */
function isDirectWhenNew(context: MountContext, flags: number): boolean {
  const isCoherent = context.protocolMinor >= DIRECT_WRITES_DROP_PAGES_MINOR
  return isDirect(flags) || (isCoherent && (flags & O_ACCESS_MODE) === O_WRONLY)
}

/**
 * Two kernels have two page caches: a file that another session has open for reading and writing, too, goes
 * past this one's, which also refuses to map it shared.
 */
async function isShared(row: FileHandleRow): Promise<boolean> {
  return (await row.isShared) === true
}

/** Whoever only reads has nothing to save; but where there are locks, any close ends those of its process. */
function closingFlags(context: MountContext, { isWritable, file }: FileHandleRow): number {
  return isWritable || context.parts.locks.session.knows(file.inodeId) ? 0 : OPEN_FLAG.noFlush
}

/** Pages that the kernel holds stay good while the content is what it was when they were read. */
function cacheFlags(file: OpenFile, status: WireStatus, flags: number): number {
  if (isDirect(flags)) return OPEN_FLAG.directIo
  return file.pages.kept === file.contentOf(status).version ? OPEN_FLAG.keepCache : 0
}

function dropHandle(context: MountContext, handle: number): void | Promise<void> {
  const row = context.parts.handles.file(handle)
  context.parts.handles.remove(handle)
  context.stridedReads.forget(handle)
  if (!row.file.releaseNow(row.isWritable)) return letGo(context, row)
  gone(context, row)
}

/**
 * A failure now can be told to nobody: close(2) had its answer at FLUSH. It is counted, and logged by the
 * mount.
 */
async function letGo(context: MountContext, row: FileHandleRow): Promise<void> {
  try {
    await row.file.release(row.isWritable)
  } catch (error) {
    context.tellLateFailure(row.file.inodeId, error)
  } finally {
    gone(context, row)
  }
}

function gone(context: MountContext, { file, isShared, isWritable }: FileHandleRow): void {
  const { nodes, locks, cache } = context.parts
  if (isWritable) cache.changedHere()
  context.writeMemory.note(file)
  if (isShared !== undefined) locks.session.opens.close(file.inodeId)
  if (file.handles > 0 || nodes.openFile(file.inodeId) !== file) return
  nodes.node(file.inodeId).pages = file.pages.kept
  nodes.setClosed(file.inodeId)
}
