/** The table of operations that a mount serves. An operation without a line is answered ENOSYS, once. */
import { isFsError } from '@hopbine/common/base/errors.ts'
import { OPCODE } from '../protocol/constants.ts'
import type { ForgetOne, Request, RequestName, RequestOf } from '../protocol/request.ts'
import { PosixError } from '../session/errno.ts'
import type { FuseService, Reply } from '../session/session.ts'
import * as attributes from './attribute-operations.ts'
import * as content from './content-operations.ts'
import { copyRange } from './copy-operations.ts'
import * as directories from './directory-operations.ts'
import * as files from './file-operations.ts'
import type { Invalidator } from './invalidation.ts'
import * as locks from './lock-operations.ts'
import type { MountContext } from './mount-context.ts'
import * as names from './name-operations.ts'
import * as ranges from './range-operations.ts'
import { createUnnamedFile } from './unnamed-files.ts'
import * as xattrs from './xattr-operations.ts'

type Operation<Name extends RequestName> = (
  context: MountContext,
  request: RequestOf<Name>,
) => Reply | Promise<Reply>

const OPERATIONS: { readonly [Name in RequestName]?: Operation<Name> } = {
  lookup: names.lookup,
  getattr: attributes.getAttributes,
  setattr: attributes.setAttributes,
  readlink: names.readLink,
  symlink: names.makeLink,
  mknod: names.makeNode,
  mkdir: names.makeDirectory,
  unlink: names.unlink,
  rmdir: names.removeDirectory,
  rename: names.move,
  link: names.hardLink,
  rename2: names.move,
  open: files.openFile,
  create: files.createFile,
  tmpfile: createUnnamedFile,
  read: content.readFile,
  write: content.writeFile,
  flush: locks.flushFile,
  fsync: content.syncFile,
  release: locks.releaseFile,
  getlk: locks.testLock,
  setlk: locks.setLock,
  setlkw: locks.setLock,
  fallocate: ranges.allocate,
  lseek: ranges.seek,
  copyFileRange: copyRange,
  statfs: attributes.room,
  setxattr: xattrs.setAttribute,
  getxattr: xattrs.getAttribute,
  listxattr: xattrs.listAttributes,
  removexattr: xattrs.removeAttribute,
  opendir: directories.openDirectory,
  readdir: directories.readDirectory,
  readdirplus: directories.readDirectoryPlus,
  releasedir: directories.releaseDirectory,
  fsyncdir: directories.syncDirectory,
}

/** Operations that are refused to handles whose locks were lost. */
const WITH_KEPT_LOCKS: ReadonlySet<RequestName> = new Set<RequestName>([
  'read',
  'write',
  'fsync',
  'fallocate',
  'lseek',
  'copyFileRange',
  'getlk',
  'setlk',
  'setlkw',
])

/** Operations that change names in a directory. */
const NAMING: ReadonlySet<RequestName> = new Set<RequestName>([
  'symlink',
  'mknod',
  'mkdir',
  'unlink',
  'rmdir',
  'rename',
  'rename2',
  'link',
  'create',
])

/** Operations that change attributes. What is written counts at its close. */
const SETTING: ReadonlySet<RequestName> = new Set<RequestName>(['setattr', 'setxattr', 'removexattr'])

interface Service {
  readonly operate: Operation<RequestName>
  readonly needsKeptLocks: boolean
  readonly isNaming: boolean
  readonly isChanging: boolean
}

/** By opcode: a key of text would be looked up at every request. */
const SERVICES: readonly (Service | undefined)[] = Array.from({ length: 64 }, (_, opcode) => {
  const name = (Object.keys(OPCODE) as RequestName[]).find(each => OPCODE[each] === opcode)
  const operate = name === undefined ? undefined : (OPERATIONS[name] as Operation<RequestName> | undefined)
  if (name === undefined || operate === undefined) return undefined
  const isNaming = NAMING.has(name)
  return {
    operate,
    needsKeptLocks: WITH_KEPT_LOCKS.has(name),
    isNaming,
    isChanging: isNaming || SETTING.has(name),
  }
})

export class MountService implements FuseService {
  readonly #context: MountContext
  readonly #invalidator: Invalidator
  readonly #changed = (): void => this.#context.parts.cache.changedHere()

  constructor(context: MountContext, invalidator: Invalidator) {
    this.#invalidator = invalidator
    this.#context = context
  }

  serve(request: Request): Reply | Promise<Reply> | undefined {
    if (SERVICES[request.header.opcode]?.needsKeptLocks === true) {
      const { locks } = this.#context.parts
      const { handle } = request.body as { readonly handle: number }
      locks.requireKept(handle)
      if (locks.session.isDoubtful(handle)) return this.#serveWhenSure(request, handle)
    }
    return this.#serveNow(request)
  }

  /** A mount that was not heard of for long may have lost the lock under which this is asked. */
  async #serveWhenSure(request: Request, handle: number): Promise<Reply> {
    const { locks } = this.#context.parts
    // The message's memory is used again as soon as this function waits.
    const kept: Request =
      request.name === 'write'
        ? { ...request, body: { ...request.body, data: Buffer.from(request.body.data) } }
        : request
    await locks.session.confirm()
    locks.requireKept(handle)
    const reply = this.#serveNow(kept)
    if (reply === undefined) throw new PosixError('ENOSYS')
    return reply
  }

  #serveNow(request: Request): Reply | Promise<Reply> | undefined {
    const service = SERVICES[request.header.opcode]
    const reply = service?.operate(this.#context, request)
    if (service?.isChanging) this.#noteChange(reply)
    if (!(reply instanceof Promise)) return reply
    reply.catch((error: unknown) => {
      if (isFsError(error, 'STALE')) this.#context.secondTries.begin(request.header.pid)
    })
    if (service?.isNaming) this.#noteNaming(request, reply)
    if (service?.isNaming || request.name === 'lookup') {
      // Registered before the session's own reaction, which answers.
      const catchUp = (): void =>
        this.#invalidator.catchUp(this.#context.parts.nodes.inodeOf(request.header.nodeId))
      reply.then(catchUp, catchUp)
    }
    return reply
  }

  interrupt(unique: number): boolean {
    return this.#context.copies.running.delete(unique) || this.#context.parts.locks.interrupt(unique)
  }

  #noteChange(reply: Reply | Promise<Reply> | undefined): void {
    if (reply instanceof Promise) reply.then(this.#changed, this.#changed)
    else this.#changed()
  }

  /** The kernel holds locks of the directories until it is answered. */
  #noteNaming({ name, header, body }: Request, reply: Promise<Reply>): void {
    const { cache, nodes } = this.#context.parts
    const ends = [cache.beginNaming(nodes.inodeOf(header.nodeId))]
    if (name === 'rename' || name === 'rename2') {
      ends.push(cache.beginNaming(nodes.inodeOf(body.newParent)))
      // The new name inherits the old one's lifetime, and others may change it before the answer is here.
      cache.tell(nodes.inodeOf(body.newParent), body.newName)
    }
    const end = (): void => {
      for (const endOne of ends) endOne()
    }
    reply.then(end, end)
  }

  forget(forgotten: readonly ForgetOne[]): void {
    const { nodes } = this.#context.parts
    for (const { nodeId, lookups } of forgotten) nodes.forget(nodeId, lookups)
  }
}
