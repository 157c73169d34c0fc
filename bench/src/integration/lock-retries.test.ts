/** Requests about locks that are sent again after the world has moved on. */
import { type LockResult, SessionLocks } from '@hopbine/client/locks/session-locks.ts'
import { FsError } from '@hopbine/common/base/errors.ts'
import { LOCK_TYPE } from '@hopbine/common/locks/lock-pieces.ts'
import { LOCK_KIND } from '@hopbine/common/locks/lock-queue.ts'
import { createAccount } from '@hopbine/common/protocol/accounts.ts'
import * as rpc from '@hopbine/common/protocol/locks.ts'
import { stat } from '@hopbine/common/protocol/metadata.ts'
import type { Method } from '@hopbine/common/protocol/method.ts'
import { createProject } from '@hopbine/common/protocol/projects.ts'
import type { RpcClient } from '@hopbine/common/rpc/client.ts'
import { principalOfPerson } from '@hopbine/common/rpc/principal.ts'
import { ServedNamenode } from '@hopbine/namenode/server/testing/served-namenode.ts'
import t, { type Test } from 'tap'

const PLACE = { inodeId: 5, kind: LOCK_KIND.posix }
const REFUSED = { conflict: { owner: '1' } }

class Locker {
  readonly client: RpcClient
  readonly locks: SessionLocks
  readonly lost: number[] = []

  constructor(client: RpcClient) {
    this.client = client
    this.locks = new SessionLocks(client, { settle: async () => undefined, lost: id => this.lost.push(id) })
  }

  static async start(t: Test, client: RpcClient): Promise<Locker> {
    const locker = new Locker(client)
    await locker.locks.start()
    t.teardown(() => locker.locks.end())
    return locker
  }

  lock(byte: number, { inodeId = PLACE.inodeId, wait = false } = {}): Promise<LockResult> {
    const wanted = { owner: '1', type: LOCK_TYPE.write, start: byte, end: byte, pid: 1 }
    const { signal } = new AbortController()
    return this.locks.lock({ place: { ...PLACE, inodeId }, wanted, handle: inodeId, wait, signal })
  }

  /** All tries of the next such call fail before they are sent, until it is let go. */
  stall<Req, Res>({ id }: Method<Req, Res>): { request: Promise<Req>; letGo(): void } {
    const { promise, resolve } = Promise.withResolvers<Req>()
    let stalled: unknown
    let isOver = false
    this.client.beforeEach((methodId, request) => {
      if (isOver || methodId !== id) return
      stalled ??= request
      resolve(request as Req)
      if (stalled === request) throw new FsError('UNAVAILABLE')
    })
    const letGo = (): void => {
      isOver = true
    }
    return { request: promise, letGo }
  }
}

async function twoLockers(t: Test) {
  const served = await ServedNamenode.start(t)
  const restart = async (): Promise<void> => {
    await served.stop()
    await served.start()
  }
  return { a: await Locker.start(t, served.client()), b: await Locker.start(t, served.client()), restart }
}

t.test('an opening that is sent again does not end the locks taken meanwhile', async t => {
  const { a, b, restart } = await twoLockers(t)
  await a.locks.confirm()
  await a.client.call(rpc.closeLocks, {})
  const opening = a.stall(rpc.openLocks)
  const confirmed = a.locks.confirm()
  await opening.request
  await restart()
  await a.client.call(stat, { path: '/', followLast: true })
  t.equal(await a.lock(0), 'granted')
  opening.letGo()
  await confirmed
  t.has([await b.lock(0)], [REFUSED])
})

t.test('a delegation that was returned without an answer is not claimed again', async t => {
  const { a, b, restart } = await twoLockers(t)
  await a.lock(0)
  const returning = a.stall(rpc.returnLocks)
  const other = b.lock(9)
  await a.client.call(rpc.returnLocks, { ...(await returning.request) })
  t.equal(await other, 'granted')
  await restart()
  await Promise.all([a.locks.confirm(), b.locks.confirm()])
  returning.letGo()
  t.same([a.lost, b.lost], [[], []])
  t.has([await a.lock(9), await b.lock(0)], [REFUSED, REFUSED])
})

t.test('a wait lasts through a rolling restart', async t => {
  const { a, b, restart } = await twoLockers(t)
  await a.lock(0)
  let sent = Promise.withResolvers<void>()
  const seen = new Set<unknown>()
  b.client.beforeEach((methodId, request) => {
    if (methodId === rpc.lock.id && (request as { wait: boolean }).wait && !seen.has(request)) sent.resolve()
    seen.add(request)
  })
  const waiting = b.lock(0, { wait: true })
  for (let round = 0; round < 3; round++) {
    await sent.promise
    sent = Promise.withResolvers()
    await restart()
  }
  await a.locks.confirm()
  await a.locks.closed(PLACE.inodeId, '1')
  t.equal(await waiting, 'granted')
})

t.test('an idle session comes back unasked, since the next namenode waits for it', async t => {
  const { a, restart } = await twoLockers(t)
  await a.locks.confirm()
  let connected = Promise.withResolvers<void>()
  await a.client.prepareEach(async () => connected.resolve())
  connected = Promise.withResolvers()
  await restart()
  await t.resolves(connected.promise)
})

t.test('a request that was given up between two tries is not sent any more', async t => {
  const { a } = await twoLockers(t)
  const stop = new AbortController()
  const [first, second] = [{}, {}]
  const tries: unknown[] = []
  a.client.beforeEach((_, request) => {
    if (tries.push(request) <= 2) throw new FsError('UNAVAILABLE')
  })
  const givenUp = a.client.call(rpc.closeLocks, first, { signal: stop.signal })
  const later = a.client.call(rpc.closeLocks, second)
  stop.abort()
  await t.rejects(givenUp, { code: 'CANCELLED' })
  await later
  t.equal(tries.filter(request => request === first).length, 1)
})

t.test("a file out of a person's reach costs them its locks, and no others", async t => {
  const served = await ServedNamenode.start(t)
  const operator = served.client()
  const ann = await operator.call(createAccount, { name: 'ann', email: 'ann@example.org', isAdmin: false })
  const lab = await operator.call(createProject, { name: 'lab', description: '', owner: 'ann' })
  const actAs = principalOfPerson({ userId: ann.id, projectId: lab.id, managed: false })
  const a = await Locker.start(t, served.client({ actAs }))
  const { status } = await a.client.call(stat, { path: '/Projects/lab/Logs', followLast: true })
  const claim = { incarnation: 1, inodes: [{ inodeId: 999_999, delegation: 1, locks: [] }], opened: [] }
  t.same((await served.client({ actAs }).call(rpc.openLocks, claim)).lost, [999_999])
  await t.rejects(a.lock(0, { inodeId: 999_999 }), { code: 'STALE' })
  await new Promise(setImmediate)
  t.equal(await a.lock(0, { inodeId: status.id }), 'granted')
})
