import { setImmediate } from 'node:timers/promises'
import { FsError } from '@hopbine/common/base/errors.ts'
import { LockTable } from '@hopbine/common/locks/lock-table.ts'
import type { Method } from '@hopbine/common/protocol/method.ts'
import t from 'tap'
import { LockRequests, pieceOf } from './lock-requests.ts'

const place = { inodeId: 5, kind: 0 } as const
const wanted = { owner: '1', type: 1, start: 0, end: 9, pid: 1 } as const
const ASK = { place, wanted, signal: new AbortController().signal }

/** Requests whose answers the test gives, the newest first. */
function scripted() {
  const open: { name: string; request: unknown; end(error?: FsError): void }[] = []
  const call = <Req, Res>({ name, response }: Method<Req, Res>, request: unknown): Promise<Res> =>
    new Promise((resolve, reject) => {
      open.push({ name, request, end: error => (error ? reject(error) : resolve(response.missing)) })
    })
  const answer = async (error?: FsError): Promise<void> => {
    await setImmediate()
    open.pop()?.end(error)
    await setImmediate()
  }
  const table = new LockTable()
  return { open, answer, table, requests: new LockRequests({ call }, table) }
}

/** An unlock has failed, and the owner's remaining lock is on its way to the namenode. */
async function restoring() {
  const script = scripted()
  script.table.note(place, wanted)
  void script.requests.unlock(place, '1', pieceOf(0, { ...wanted, start: 20, end: 29 }), 0)
  await script.answer(new FsError('UNAVAILABLE'))
  void script.requests.makeGood()
  return script
}

t.test('no lock is asked for while a list without it may still arrive', async t => {
  const { open, answer, requests } = await restoring()
  void requests.lock(ASK, { wait: false, delegate: false })
  await answer()
  t.same(
    open.map(({ name }) => name),
    ['lock'],
  )
})

t.test('a list that an unlock may have overtaken is sent anew', async t => {
  const { open, answer, table, requests } = await restoring()
  table.unlock(place, '1', wanted)
  await answer()
  void requests.makeGood()
  t.has(open, [{ name: 'restoreLocks', request: { locks: { length: 0 } } }])
})

t.test('a long wait goes on when the leader steps down', async t => {
  const { answer, requests } = scripted()
  const granted = t.resolves(requests.lock(ASK, { wait: true, delegate: false }))
  await setImmediate()
  const now = performance.now.bind(performance)
  t.capture(performance, 'now', () => now() + 60_000)
  await answer(new FsError('NOT_LEADER'))
  await answer()
  await granted
})
