/** A store that was changed behind a member's back is found, and replaced by the leader's. */

import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { readAt } from '@hopbine/common/protocol/member-reads.ts'
import { chown, mkdir, stat } from '@hopbine/common/protocol/metadata.ts'
import { type Comparison, compareState, FIRST_ROW, rebuildState } from '@hopbine/common/protocol/replicas.ts'
import type { RpcClient } from '@hopbine/common/rpc/client.ts'
import t from 'tap'
import { until } from '../../testing/until.ts'
import {
  makeLeader,
  PATIENT_MS,
  pageOf,
  statusOf,
  tamper,
  untilTroubles,
  WATCHED,
} from '../testing/member-probes.ts'
import { ServedGroup } from '../testing/served-group.ts'
import type { Ending } from '../testing/served-namenode.ts'

const NEVER = Number.POSITIVE_INFINITY
const ON_DEMAND = { ...WATCHED, checkPace: { entries: NEVER, ms: NEVER } }
const SECRET = { path: '/secret', followLast: true }
const anyStat = readAt(stat, { atLeastIndex: 0 })
const NO_ROWS = { ...FIRST_ROW, table: '~' }

/** Member 3 believes that /secret is open to all. */
async function tamperedGroup(t: Ending, config = ON_DEMAND, others = 0) {
  const group = await ServedGroup.start(t, 3, config)
  const client = group.client({ retryMs: PATIENT_MS })
  await Promise.all(
    Array.from({ length: others }, (_, at) => client.call(mkdir, { path: `/${at}`, mode: 0o755 })),
  )
  await client.call(mkdir, { path: SECRET.path, mode: 0o700 })
  await group.untilLevel()
  await group.stopMember(3)
  tamper(group, 3, "UPDATE entry SET mode = 511 WHERE name = 'secret'")
  await group.startMember(3, config)
  const third = group.clientOf(3, PATIENT_MS)
  return { group, client, isMended: async () => (await third.call(anyStat, SECRET)).status.mode === 0o700 }
}

/** Asks again while a member that runs was left out, as happens around an election. */
async function compare(client: RpcClient, from = FIRST_ROW, without: number[] = []): Promise<string> {
  let text = ''
  await until('all are compared', async () => {
    const { findings }: Comparison = await client.call(compareState, { from, without })
    text = findings.map(({ sentence }) => sentence).join(' ')
    return !/not compared: (?!it is being rebuilt)|not be told/.test(text)
  })
  return text
}

t.test('the running check reaches a row that no command touches', async t => {
  const { client, isMended } = await tamperedGroup(
    t,
    { ...WATCHED, checkPace: { entries: 2, ms: NEVER } },
    600,
  )
  await until('member 3 is rebuilt', async () => {
    await client.call(chown, { path: '/0', owner: 'ann', group: 'ann' })
    return isMended()
  })
  t.equal(await compare(client), '')
})

t.test('a leader that differs is outvoted, serves nothing even after a restart, and is rebuilt', async t => {
  const { group, client, isMended } = await tamperedGroup(t)
  // A file in the place of its folder keeps the snapshot from arriving.
  const obstacle = join(group.dataDir(3), 'shard-0', 'incoming')
  writeFileSync(obstacle, '')
  await makeLeader(group, 3)
  t.match(await compare(client), /^Member 3 [^.]*being rebuilt\.$/)
  await untilTroubles(group, 3, /differs from the majority/)
  t.equal((await client.call(stat, SECRET)).status.mode, 0o700, 'another one leads')
  await group.stopMember(3)
  await group.startMember(3, ON_DEMAND)
  await t.rejects(group.clientOf(3).call(anyStat, SECRET), { message: /being rebuilt/ })
  t.match(await pageOf(group, 3, '/readyz'), /^503 Its state differs/)
  t.match(await pageOf(group, 3, '/metrics'), 'hopbine_group_trouble{shard="0",trouble="being-rebuilt"} 1')
  await group.stopMember(2)
  await t.resolves(
    client.call(mkdir, { path: '/meanwhile', mode: 0o755 }),
    'its log and its vote still count',
  )
  rmSync(obstacle)
  await until('member 3 is rebuilt', isMended)
  t.equal(await compare(client, FIRST_ROW, [2]), '')
  await makeLeader(group, 3)
})

t.test('nobody is rebuilt without a majority; a differing answer shows without its row', async t => {
  const { group, client, isMended } = await tamperedGroup(t)
  await group.stopMember(2)
  t.match(await compare(client, FIRST_ROW, [2]), /Member 3 differs in table entry, and no majority agrees/)
  for (const id of [1, 3]) t.notMatch((await statusOf(group, id)).troubles.join(), /serves nothing/)
  await group.startMember(2, ON_DEMAND)
  t.equal(await compare(client, NO_ROWS), '')
  t.notOk(await isMended())
  await until('member 3 is rebuilt', async () => {
    await client.call(chown, { path: SECRET.path, owner: 'ann', group: 'ann' })
    await compare(client, NO_ROWS)
    return isMended()
  })
  const ann = group.client({ actAs: { user: 'ann', groups: ['ann'] } })
  await t.rejects(ann.call(rebuildState, { index: 1, what: '' }), { code: 'NOT_PERMITTED' })
  await t.rejects(compare(client, { table: 'entry', after: Buffer.of(1) }), { code: 'INVALID_ARGUMENT' })
})
