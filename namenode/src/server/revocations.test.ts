/** A revocation that is asked for again is not answered before the datanodes know of it either. */
import { setImmediate } from 'node:timers/promises'
import { createAccount, getAccount, updateAccount } from '@hopbine/common/protocol/accounts.ts'
import { registerDatanode } from '@hopbine/common/protocol/cluster.ts'
import { createProject } from '@hopbine/common/protocol/projects.ts'
import { watchEpochs } from '@hopbine/common/protocol/revocations.ts'
import { PROTOCOL_VERSION } from '@hopbine/common/protocol/version.ts'
import { Connection } from '@hopbine/common/rpc/connection.ts'
import t from 'tap'
import { DATANODE_MS } from './revocations.ts'
import { outcomeOf } from './testing/member-probes.ts'
import { ServedNamenode } from './testing/served-namenode.ts'

const HELLO = { version: PROTOCOL_VERSION, versionOldest: 1, clientId: 'f'.repeat(32) }
const EVENTS = { onClose: () => undefined, onPush: () => undefined }

t.test('a retried revocation waits for the datanodes, at the next leader too', async t => {
  const served = await ServedNamenode.start(t)
  const client = served.client()
  await client.call(registerDatanode, { nodeId: 'd1', host: '127.0.0.1', port: 1, rack: '/r' })
  await client.call(createAccount, { name: 'ann', email: 'ann@example.org', isAdmin: false })
  await client.call(createProject, { name: 'lab', description: '', owner: 'ann' })
  const block = async () => {
    const { connection } = await Connection.open({ path: served.socketPath }, HELLO, EVENTS)
    t.teardown(() => connection.close())
    const answer = connection.call(updateAccount, { user: 'ann', state: 'blocked' }, { sequence: 1 })
    for (let trip = 0; trip < 2; trip++) await connection.call(getAccount, { user: 'ann' })
    return { answer, isHeld: await Promise.race([answer.then(() => false), setImmediate(true)]) }
  }
  const retry = async (where: string, epoch: number, sinceMs: number): Promise<void> => {
    const { answer, isHeld } = await block()
    // On a machine that stood still the datanode has had its time.
    t.ok(isHeld || performance.now() - sinceMs > DATANODE_MS / 2, where)
    void outcomeOf(client.call(watchEpochs, { epoch }, { retryMs: 0 }))
    t.has(await answer, { state: 'blocked' })
  }
  const changed = client.call(watchEpochs, await client.call(watchEpochs, { epoch: 0 }))
  const beganMs = performance.now()
  const first = await block()
  const { epoch } = await changed
  await retry('at the same leader', epoch, beganMs)
  await first.answer
  await served.stop()
  const startedMs = performance.now()
  await served.start()
  await retry('at one that the datanode has not found yet', epoch, startedMs)
  await served.stop()
})
