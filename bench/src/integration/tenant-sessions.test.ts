/**
 * People's sessions at a running cluster: capabilities, soft state, and limits under many callers at once.
 */

import { BlockPool } from '@hopbine/client/blocks/block-pool.ts'
import { readBlock } from '@hopbine/client/blocks/block-reader.ts'
import { present } from '@hopbine/common/base/assert.ts'
import { type ErrorCode, type FsError, isFsError } from '@hopbine/common/base/errors.ts'
import { createAccount } from '@hopbine/common/protocol/accounts.ts'
import { readAudit } from '@hopbine/common/protocol/audit.ts'
import { declareCaching, invalidations } from '@hopbine/common/protocol/cache-interest.ts'
import { fsck } from '@hopbine/common/protocol/cluster.ts'
import { acceptShare, shareDataset, unshareDataset } from '@hopbine/common/protocol/datasets.ts'
import { inodePath } from '@hopbine/common/protocol/inode-path.ts'
import { getProjectQuota, reserve, setProjectQuota } from '@hopbine/common/protocol/ledger.ts'
import { lock, openLocks } from '@hopbine/common/protocol/locks.ts'
import { abandon, append, list_, open } from '@hopbine/common/protocol/metadata.ts'
import { createProject } from '@hopbine/common/protocol/projects.ts'
import { PUSH } from '@hopbine/common/protocol/session.ts'
import { PROTOCOL_VERSION } from '@hopbine/common/protocol/version.ts'
import { RpcClient } from '@hopbine/common/rpc/client.ts'
import { Connection } from '@hopbine/common/rpc/connection.ts'
import { principalOfPerson } from '@hopbine/common/rpc/principal.ts'
import t from 'tap'
import { bootInProcess } from '../cluster/in-process.ts'
import { eachOf } from '../load/load.ts'

const CALLERS = 64
const LARGE = Buffer.alloc(200_000, 7)
// Heartbeats are too rare here to be what tells the datanode.
const cluster = await bootInProcess({ datanode: { heartbeatMs: 5_000 } })
const pool = new BlockPool()
t.teardown(() => cluster.stop())
t.teardown(() => pool.close())
const operator = await cluster.connect()

async function projectOf(name: string) {
  const userId = (await operator.call(createAccount, { name, email: `${name}@example.org`, isAdmin: false }))
    .id
  const projectId = (await operator.call(createProject, { name, description: '', owner: name })).id
  const person = { userId, projectId, managed: false }
  const rpc = new RpcClient({
    address: { path: `${cluster.home}/run/namenode.sock` },
    actAs: principalOfPerson(person),
  })
  t.teardown(() => rpc.close())
  return { projectId, fs: operator.as(person), rpc, logs: `/Projects/${name}/Logs` }
}
const [ada, bob] = [await projectOf('ada'), await projectOf('bob')]

t.test('when a share has ended the datanode refuses its capabilities, and those alone', async t => {
  const path = `${ada.logs}/large`
  await ada.fs.writeFile(path, LARGE)
  const terms = { projectId: ada.projectId, dataset: 'Logs', target: 'bob' }
  await ada.rpc.call(shareDataset, { ...terms, permission: 'READ_ONLY' })
  await bob.rpc.call(acceptShare, { projectId: bob.projectId, dataset: 'ada::Logs' })
  const readerOf = async (rpc: RpcClient) => {
    const block = present((await rpc.call(open, { path, offset: 0, length: 1 })).blocks[0], 'a block')
    const kept = { ...block, capability: Buffer.from(block.capability) }
    return () => Array.fromAsync(readBlock(pool, kept, 0, 10))
  }
  const [adas, bobs] = [await readerOf(ada.rpc), await readerOf(bob.rpc)]
  await bob.fs.writeFile(`${bob.logs}/own`, LARGE)
  const own = await bob.fs.openFile(`${bob.logs}/own`)
  await t.resolves(bobs())
  await ada.rpc.call(unshareDataset, terms)
  await t.rejects(bobs(), { code: 'BAD_CAPABILITY' })
  await t.resolves(adas())
  t.equal(await own.read(Buffer.alloc(100), 0), 100, 'who still has the right gets a new capability unasked')
  await own.close()
})

t.test("a guessed inode number lets nobody lock another project's file or hear its names", async t => {
  const directory = await ada.fs.getFileStatus(ada.logs)
  const file = await ada.fs.writeFile(`${ada.logs}/db`, '')
  const { incarnation } = await bob.rpc.call(openLocks, { incarnation: 0, inodes: [], opened: [] })
  await t.rejects(bob.rpc.call(lock, { ...lock.request.missing, incarnation, inodeId: file.id }), {
    code: 'STALE',
  })
  const heard: string[] = []
  bob.rpc.listen(PUSH.invalidate, payload =>
    heard.push(...invalidations.decode(payload).items.map(({ name }) => name)),
  )
  await bob.rpc.call(declareCaching, { caching: true })
  await t.rejects(bob.rpc.call(list_, { path: inodePath(directory.id), after: '', max: 0 }), {
    code: 'STALE',
  })
  await ada.fs.mkdir(`${ada.logs}/patient-17`)
  await bob.rpc.call(declareCaching, { caching: false })
  t.same(heard, [])
})

t.test('the session that an error names cannot be taken over', async t => {
  const path = `${bob.logs}/busy`
  const file = await bob.fs.openFile(path, { create: true, write: true })
  const holder = await bob.rpc.call(append, { path }).catch((error: FsError) => error.details.holder)
  t.match(holder, /^[0-9a-f]{32}$/)
  const { person } = await bob.rpc.welcome()
  const greeting = {
    version: PROTOCOL_VERSION,
    versionOldest: 1,
    clientId: String(holder),
    actAs: { user: 'bob', groups: [], person },
  }
  const events = { onClose: () => undefined, onPush: () => undefined }
  const { connection } = await Connection.open(
    { path: `${cluster.home}/run/namenode.sock` },
    greeting,
    events,
  )
  const inodeId = (await bob.fs.getFileStatus(path)).id
  await t.rejects(connection.call(abandon, { inodeId }, { sequence: 1_000_000, behind: 0, principal: 0 }), {
    code: 'LEASE_LOST',
  })
  connection.close()
  await file.close()
})

t.test('a refused read is in the audit when it is answered', async t => {
  await t.rejects(operator.readFile(`${ada.logs}/large`), { code: 'ACCESS_DENIED' })
  const { items } = await ada.rpc.call(readAudit, {
    projectId: ada.projectId,
    after: 0,
    max: 1,
    newestFirst: true,
  })
  t.match(items, [{ role: 'operator', action: 'open', decision: 'denied' }])
})

t.test(`${CALLERS} writers and reservers at once fill each quota exactly`, async t => {
  const { projectId, fs, rpc, logs } = await projectOf('cy')
  const limits = {
    bytes: 101 * 70_000,
    names: 6 + 500,
    cpuSeconds: 999,
    memoryBytes: 333,
    gpus: 333,
    executions: 333,
  }
  await operator.call(setProjectQuota, { projectId, limits })
  let made = 0
  const untilFull = (code: ErrorCode, call: () => Promise<unknown>) =>
    eachOf(CALLERS, CALLERS, async () => {
      try {
        for (;;) await call()
      } catch (error) {
        if (!isFsError(error, code)) throw error
      }
    })
  await Promise.all([
    untilFull('SPACE_QUOTA_EXCEEDED', () =>
      fs.writeFile(`${logs}/${made++}`, LARGE.subarray(0, 70_000), { replication: 1 }),
    ),
    untilFull('COMPUTE_QUOTA_EXCEEDED', () =>
      rpc.call(reserve, { projectId, purpose: '', cpuSeconds: 3, memoryBytes: 1, gpus: 1 }),
    ),
  ])
  await untilFull('NAME_QUOTA_EXCEEDED', () => fs.mkdir(`${logs}/${made++}`))
  t.same((await rpc.call(getProjectQuota, { projectId })).used, limits)
  t.same((await operator.call(fsck, { repair: false })).problems, [])
})
