/** Where calls under a lease meet calls that the namenode decides: no queue fails, and nothing is lost. */
import { join } from 'node:path'
import { connectSession } from '@hopbine/client/fs/find-server.ts'
import { LeasedNamespace } from '@hopbine/client/leases/leased-namespace.ts'
import { makeLogger } from '@hopbine/common/base/log.ts'
import { childPath, inodePath } from '@hopbine/common/protocol/inode-path.ts'
import {
  chmod,
  complete,
  create,
  link,
  mkdir,
  open,
  REMOVE,
  remove,
  stat,
} from '@hopbine/common/protocol/metadata.ts'
import t, { type Test } from 'tap'
import { bootInProcess } from '../cluster/in-process.ts'

const FILE = { mode: 0o644, ifExists: 0, createParents: false, replication: 0, blockSize: 0, stays: true }
const WHOLE = { extents: [], size: 3, inline: Buffer.from('new') }

/** `/outer` cannot be leased, since another session writes there; `/outer/inner` can. */
async function openBorder(t: Test) {
  const cluster = await bootInProcess({ datanodes: 0 })
  const plain = await connectSession({ home: cluster.home })
  const rpc = await connectSession({ home: cluster.home })
  const make = async (path: string) => (await plain.call(mkdir, { path, mode: 0o777, umask: 0 })).status.id
  const [outer, inner] = [await make('/outer'), await make('/outer/inner')]
  await plain.call(create, { ...FILE, path: '/outer/busy' })
  const journalPath = join(cluster.home, 'run', 'border.journal')
  const leased = await LeasedNamespace.open({
    rpc,
    journalPath,
    owner: '',
    logger: makeLogger('test', 'silent'),
  })
  t.teardown(async () => {
    await leased.finish(5_000)
    leased.close()
    plain.close()
    await cluster.stop()
  })
  const path = childPath(inner, 'f')
  const inodeId = (await leased.call(create, { ...FILE, path })).status.id
  t.equal(leased.figures().directories, 1)
  return { plain, leased, outer, inner, path, inodeId }
}

t.test('a file is linked out of the lease while it is written', async t => {
  const { plain, leased, outer, inodeId } = await openBorder(t)
  await leased.call(link, { from: inodePath(inodeId), to: childPath(outer, 'g') })
  await leased.call(complete, { inodeId, ...WHOLE })
  await leased.sync()
  t.equal((await plain.call(stat, { path: '/outer/g', followLast: false })).status.size, 3)
})

t.test('a file without a name is written and changed', async t => {
  const { leased, path, inodeId } = await openBorder(t)
  await leased.call(remove, { path, recursive: false, only: REMOVE.file, keepOpen: [inodeId] })
  await leased.call(complete, { inodeId, ...WHOLE })
  await leased.call(chmod, { path: inodePath(inodeId), mode: 0o600 })
  t.equal(String((await leased.call(open, { path: inodePath(inodeId), offset: 0, length: 3 })).inline), 'new')
})

t.test('a leased directory is removed from one that is not', async t => {
  const { leased, outer, inner, path } = await openBorder(t)
  await leased.call(remove, { path, recursive: false, only: REMOVE.file })
  await leased.call(remove, { path: childPath(outer, 'inner'), recursive: false, only: REMOVE.directory })
  await t.rejects(leased.call(chmod, { path: inodePath(inner), mode: 0o700 }), { code: 'STALE' })
  await t.resolves(leased.sync())
})

t.test('the way to a leased directory is closed while somebody works in it', async t => {
  const { leased, outer, inner } = await openBorder(t)
  const ada = leased.as({ user: 'ada', groups: ['ada'] })
  let closing: Promise<unknown> | undefined
  await t.rejects(
    async () => {
      for (let number = 0; ; number++) {
        await ada.call(mkdir, { path: childPath(inner, String(number)), mode: 0o755 })
        closing ??= leased.call(chmod, { path: inodePath(outer), mode: 0o700 })
        await new Promise(setImmediate)
      }
    },
    { code: 'ACCESS_DENIED' },
  )
  await closing
  await leased.sync()
  t.equal(leased.counters.lost, 0)
})

t.test('a file is closed while the last batch is on its way', async t => {
  const { plain, leased, path, inodeId } = await openBorder(t)
  const finished = leased.finish(60_000)
  await new Promise(setImmediate)
  await leased.call(complete, { inodeId, ...WHOLE })
  await finished
  t.equal((await plain.call(stat, { path, followLast: false })).status.size, 3)
})

t.test('files that come and go unsent do not use up the ids of a queue', async t => {
  const { leased, inner } = await openBorder(t)
  const path = childPath(inner, 'lock')
  for (let round = 0; round < 270; round++) {
    for (let file = 0; file < 1000; file++) {
      await leased.call(create, { ...FILE, path, inline: WHOLE.inline })
      await leased.call(remove, { path, recursive: false, only: REMOVE.file })
    }
    await leased.sync()
  }
})
