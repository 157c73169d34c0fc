/** A snapshot from a real leader: resumed where it broke off, and fetched anew when it was damaged. */
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { makeLogger } from '@hopbine/common/base/log.ts'
import { create, IF_EXISTS, summary } from '@hopbine/common/protocol/metadata.ts'
import { transferLeadership } from '@hopbine/common/protocol/raft.ts'
import t from 'tap'
import { Members } from '../cluster/members.ts'
import { DEFAULT_TRANSFER } from '../raft/snapshot-transfer.ts'
import { SnapshotFetch } from './snapshot-fetch.ts'
import { incomingPaths } from './snapshot-install.ts'
import { ServedGroup } from './testing/served-group.ts'
import { TOKEN } from './testing/served-namenode.ts'

const SMALL = { logSegmentBytes: 1024 * 1024 }
const FILES = 120
const FILE = { mode: 0o644, ifExists: IF_EXISTS.fail, createParents: true, replication: 0, blockSize: 0 }

/** Fetches as member 2, or only the first window of it; answers what was logged. */
async function fetchInto(group: ServedGroup, folder: string, how: 'whole' | 'broken off'): Promise<string[]> {
  const events: string[] = []
  const note = (_fields: object, event: string): void => {
    events.push(event)
    if (how === 'broken off') void fetching.stop()
  }
  const logger = Object.assign(makeLogger('test', 'silent'), { info: note, warn: note })
  const members = new Members({ self: 2, voters: [], given: group.members, seeds: [], roster: () => [] })
  const fetching = new SnapshotFetch({ members, token: TOKEN, tls: undefined, folder, logger })
  await fetching.fetch(1)
  return events
}

t.test('a snapshot that was broken off', async t => {
  const group = await ServedGroup.start(t, 1, SMALL)
  const client = group.clientOverTcp()
  for (let i = 0; i < FILES; i++)
    await client.call(create, { ...FILE, path: `/a/${i}`, inline: Buffer.alloc(60_000, i) })
  await group.enrol(2)
  const brokenOff = async (folder: string): Promise<string> => {
    await t.rejects(fetchInto(group, folder, 'broken off'), { code: 'CANCELLED' })
    t.equal(statSync(incomingPaths(folder).store).size, DEFAULT_TRANSFER.windowBytes)
    return folder
  }

  const sound = await brokenOff(join(group.folder, 'sound'))
  t.same(await fetchInto(group, sound, 'whole'), ['snapshot-resumed'], 'goes on where it was')
  await t.rejects(fetchInto(group, sound, 'broken off'), { code: 'CANCELLED' })
  t.notOk(existsSync(incomingPaths(sound).complete), 'does not pass for the whole one before it')

  const rotten = await brokenOff(join(group.folder, 'rotten'))
  const { store } = incomingPaths(rotten)
  writeFileSync(store, readFileSync(store).fill('rot', 100_000, 100_003))
  const again = ['snapshot-resumed', 'snapshot-damaged', 'snapshot-begun']
  t.same(await fetchInto(group, rotten, 'whole'), again, 'comes again if the disk changed it')

  await brokenOff(join(group.dataDir(2), 'shard-0'))
  await group.stopMember(1)
  await group.startMember(1, SMALL)
  await group.startMember(2, SMALL)
  await group.untilMembers('1 2')
  await client.call(transferLeadership, { to: 2 })
  t.equal((await client.call(summary, { path: '/a' })).files, FILES, "gives way to a later term's image")
})
