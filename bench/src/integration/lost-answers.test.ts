/** A writer whose close was applied and never answered. */
import { BlockPool } from '@hopbine/client/blocks/block-pool.ts'
import { FileHandle } from '@hopbine/client/fs/file-handle.ts'
import { connectSession } from '@hopbine/client/fs/find-server.ts'
import { LeaseRenewer } from '@hopbine/client/fs/lease-renewer.ts'
import { FsError } from '@hopbine/common/base/errors.ts'
import { complete } from '@hopbine/common/protocol/metadata.ts'
import type { RpcCaller } from '@hopbine/common/rpc/client.ts'
import t, { type Test } from 'tap'
import { bootInProcess } from '../cluster/in-process.ts'
import { patternAt } from './content.ts'

const cluster = await bootInProcess()
const fs = await cluster.connect()
const real = await connectSession({ home: cluster.home })
const session = { blocks: new BlockPool(), leases: new LeaseRenewer(real), home: '/', umask: 0 }
t.teardown(async () => {
  session.blocks.close()
  real.close()
  await cluster.stop()
})

async function closedUnanswered(t: Test, path: string, bytes: number): Promise<FileHandle> {
  let completes = 0
  const rpc: RpcCaller = {
    async call(method, request, options) {
      const answer = await real.call(method, request, options)
      if (method.id === complete.id && ++completes === 1) throw new FsError('UNAVAILABLE')
      return answer
    },
  }
  const file = await FileHandle.open({ ...session, rpc }, path, { create: true })
  await file.write(patternAt(0, bytes), 0)
  await t.rejects(file.close(), { code: 'UNAVAILABLE' })
  return file
}

for (const bytes of [100, 100_000]) {
  t.test(`it writes on behind ${bytes} bytes`, async t => {
    const file = await closedUnanswered(t, `/${bytes}`, bytes)
    await file.write(patternAt(bytes, 100), bytes)
    await file.close()
    t.ok(patternAt(0, bytes + 100).equals(await fs.readFile(`/${bytes}`)))
  })
}

t.test('it does not undo what another has written since', async t => {
  const file = await closedUnanswered(t, '/taken', 5)
  const other = await fs.openFile('/taken', { write: true })
  await other.write(Buffer.from('other'), 0)
  await other.close()
  await t.rejects(file.close(), { code: 'LEASE_LOST' })
  t.equal(String(await fs.readFile('/taken')), 'other')
})
