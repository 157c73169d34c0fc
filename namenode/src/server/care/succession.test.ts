/** Who leads follows the members' election priorities. */
import { mkdir } from '@hopbine/common/protocol/metadata.ts'
import t from 'tap'
import { until } from '../../testing/until.ts'
import { PATIENT_MS, statusOf, WATCHED } from '../testing/member-probes.ts'
import { ServedGroup } from '../testing/served-group.ts'

t.test('the highest priority that runs leads, and takes over again when it is back', async t => {
  const group = await ServedGroup.start(t, 3, { ...WATCHED, electionPriority: 3 })
  const client = group.client({ retryMs: PATIENT_MS })
  const untilLeads = (id: number) =>
    until(`member ${id} leads`, async () => (await statusOf(group, id)).serves)
  for (const [id, electionPriority] of [
    [2, 4],
    [3, 5],
  ] as const) {
    await group.stopMember(id)
    await client.call(mkdir, { path: `/without-${id}`, mode: 0o755 })
    await group.startMember(id, { ...WATCHED, electionPriority })
    await t.resolves(untilLeads(id))
  }
  await group.stopMember(3)
  await t.resolves(untilLeads(2))
})
