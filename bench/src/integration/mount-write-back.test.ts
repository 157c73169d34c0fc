/** What a program writes and keeps open, without ever syncing it. */
import { randomBytes } from 'node:crypto'
import * as fs from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { connectSession } from '@hopbine/client/fs/find-server.ts'
import { stat } from '@hopbine/common/protocol/metadata.ts'
import { FLAG } from '@hopbine/common/protocol/types.ts'
import t from 'tap'
import { bootInProcess } from '../cluster/in-process.ts'
import { requireMounting } from '../testing/require-mounting.ts'
import { Mounted } from './mounted.ts'

requireMounting(t, 'WRITE-BACK WAS NOT TESTED')

t.setTimeout(300_000)
const cluster = await bootInProcess({ datanodes: 1, logLevel: 'error' })
const client = await cluster.connect()
const rpc = await connectSession({ home: cluster.home })
const mount = await Mounted.start(cluster.home)
t.teardown(async () => {
  rpc.close()
  await mount.remove()
  await cluster.stop()
})

const statusOf = async (path: string) => (await rpc.call(stat, { path, followLast: false })).status

t.test('is saved by itself; an idle writer lets go of its lease and can go on', async t => {
  const bytes = randomBytes(200_000)
  await using small = await fs.open(mount.path('small'), 'w')
  await using idle = await fs.open(mount.path('idle'), 'w')
  await using busy = await fs.open(mount.path('busy'), 'a')
  await small.write('one line')
  await idle.write(bytes)
  await busy.write(bytes)
  do {
    await sleep(100)
    await busy.write('more')
  } while ((await statusOf('/idle')).flags & FLAG.open || (await statusOf('/busy')).size < bytes.length)
  t.equal(String(await client.readFile('/small')), 'one line')
  t.ok((await client.readFile('/idle')).equals(bytes))
  await idle.write(bytes)
  await idle.sync()
  t.ok((await client.readFile('/idle')).equals(Buffer.concat([bytes, bytes])))
})

t.test('more large files are written at a time than a datanode takes streams from one client', async t => {
  const script = [
    'import os',
    'files = [os.open(f"log-{n}", os.O_WRONLY | os.O_CREAT) for n in range(540)]',
    'for file in files: os.write(file, bytes(70_000)); os.fsync(file)',
    'os.write(file, b"end"); os.close(file)',
  ]
  await mount.run('python3', '-c', script.join('\n'))
  t.equal((await client.readFile('/log-539')).length, 70_003)
})
