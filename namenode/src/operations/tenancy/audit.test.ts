import assert from 'node:assert/strict'
import { readActivities, readAudit } from '@hopbine/common/protocol/audit.ts'
import t from 'tap'
import { DENIALS_PER_MINUTE_MAX } from '../../tenancy/audit.ts'
import { GENOMES, openProjectShard } from '../../testing/test-projects.ts'

t.test('changes of files and their refusals are recorded with who, what and why', async t => {
  const { as, ada, lab, records } = openProjectShard(t)
  ada.rename(`${GENOMES}/a`, `${GENOMES}/b`)
  t.throws(() => as('olga', lab).remove(`${GENOMES}/b`))
  t.match(records(), [
    { principal: 'lab__olga', role: 'observer', action: 'remove', decision: 'denied', reason: /Observer/ },
    { principal: 'lab__ada', action: 'rename', object: `${GENOMES}/b`, reason: `from ${GENOMES}/a` },
  ])
  const asked = { projectId: lab, after: 0, max: 1, newestFirst: true }
  t.throws(() => as('olga').read(readAudit, asked), { code: 'ACCESS_DENIED' })
  const page = as('olga').read(readActivities, asked)
  t.match(page, { items: [{ action: 'rename' }], more: true })
  t.match(as('olga').read(readActivities, { ...asked, after: page.next }).items, [{ action: 'create' }])
})

t.test('a flood of refusals is bounded by the minute, and says so', async t => {
  const { shard, as, lab, records } = openProjectShard(t)
  const olga = as('olga', lab)
  const denied = () => records().filter(({ decision }) => decision === 'denied')
  for (let i = 0; i < DENIALS_PER_MINUTE_MAX + 5; i++) assert.throws(() => olga.mkdir(`${GENOMES}/d`))
  t.equal(denied().length, DENIALS_PER_MINUTE_MAX)
  t.match(denied()[0]?.reason, /left out/)
  shard.time.advance(60_000)
  t.throws(() => olga.mkdir(`${GENOMES}/d`))
  t.equal(denied().length, DENIALS_PER_MINUTE_MAX + 1)
})
