/** Becoming a member, when a step of it is refused or broken off. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { addNamenode } from '@hopbine/common/protocol/members.ts'
import { mkdir } from '@hopbine/common/protocol/metadata.ts'
import t from 'tap'
import { type LogDisk, realLogDisk } from '../../log/log-disk.ts'
import { setAside } from '../membership.ts'
import { outcomeOf } from '../testing/member-probes.ts'
import { ServedGroup } from '../testing/served-group.ts'
import { ServedNamenode } from '../testing/served-namenode.ts'
import { enrol } from './joining.ts'

const SMALL = { logSegmentBytes: 4096 }
const OBSERVER = { host: '127.0.0.1', port: 2, isObserver: true, replaces: 0 }

t.test('a namenode whose log refuses writes stays alone, and becomes a group later', async t => {
  let isFull = false
  const logDisk = (folder: string): LogDisk => {
    const disk = realLogDisk(folder)
    return {
      ...disk,
      prepare: (name, bytes) => (isFull ? Promise.reject(new Error('ENOSPC')) : disk.prepare(name, bytes)),
    }
  }
  const served = await ServedNamenode.start(t, { ...SMALL, logDisk })
  const client = served.client({ retryMs: 0 })
  const make = (name: number) => outcomeOf(client.call(mkdir, { path: `/${name}`, mode: 0o755 }))
  isFull = true
  let made = 0
  while ((await make(made)) === 'done') made += 1
  await t.rejects(client.call(addNamenode, OBSERVER), { code: 'BUSY' })
  for (const step of ['version', 'roster']) t.equal(await make(made), 'NO_SPACE', `behind the ${step}`)
  isFull = false
  t.same(await served.client().call(addNamenode, OBSERVER), { id: 2 })
})

t.test('a key that a crash left behind does not get an emptied folder its old number', async t => {
  const group = await ServedGroup.start(t, 1, SMALL)
  await group.clientOverTcp().call(addNamenode, OBSERVER)
  const leaveKey = (): void => writeFileSync(join(group.dataDir(2), 'joining.key'), 'a'.repeat(32))
  mkdirSync(group.dataDir(2))
  leaveKey()
  await group.enrol(2)
  leaveKey()
  await group.startMember(2, SMALL)
  await group.stopMember(2)
  setAside(group.dataDir(2), 'lost')
  t.equal(await enrol(group.dataDir(2), group.clientOverTcp(), { host: '127.0.0.1', port: 3 }), 3)
})
