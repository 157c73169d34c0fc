import { claimSteps, listSteps, nextStep, settleStep } from '@hopbine/common/protocol/outbox.ts'
import * as rpc from '@hopbine/common/protocol/person-certificates.ts'
import { deleteProject, removeMember } from '@hopbine/common/protocol/projects.ts'
import t, { type Test } from 'tap'
import { FIRST_PAGE, openProjectShard } from '../../testing/test-projects.ts'

const DAY_SECONDS = 24 * 3600

function open(t: Test) {
  const fixture = openProjectShard(t)
  const { shard, as, lab, operator } = fixture
  type Name = Parameters<typeof as>[0]
  const now = () => shard.time.host.clock.wall().seconds
  return {
    ...fixture,
    now,
    enter: (name: Name, serial: string, more = {}) =>
      as(name).write(rpc.enterCertificate, {
        projectId: lab,
        serial,
        fingerprint: serial,
        commonName: name,
        expiresSeconds: now() + DAY_SECONDS,
        isExternal: false,
        ...more,
      }),
    seenBy: (name: Name) =>
      as(name)
        .read(rpc.listCertificates, { projectId: lab, ...FIRST_PAGE })
        .items.map(each => each.serial),
    revoked: () => operator.read(rpc.revokedCertificates, FIRST_PAGE).items.map(each => each.serial),
    steps: () => operator.read(listSteps, { projectId: 0, ...FIRST_PAGE }).items,
  }
}

t.test('members see and revoke their own certificates, Data Owners everybody’s', async t => {
  const { as, lab, shop, enter, seenBy, revoked, records } = open(t)
  enter('ada', 'A1')
  enter('sam', 'B1')
  t.throws(() => enter('bob', 'C1'), { code: 'NOT_FOUND' })
  t.throws(() => enter('admin', 'C1'), { code: 'ACCESS_DENIED' })
  t.throws(() => enter('sam', 'A1'), { code: 'ALREADY_EXISTS' })
  t.same([seenBy('ada'), seenBy('sam'), seenBy('olga')], [['A1', 'B1'], ['B1'], []])
  for (const projectId of [lab, shop]) {
    t.throws(() => as('sam').write(rpc.revokeCertificate, { projectId, serial: 'A1' }), { code: 'NOT_FOUND' })
  }
  as('ada').write(rpc.revokeCertificate, { projectId: lab, serial: 'b1' })
  t.same(revoked(), ['B1'])
  t.match(records()[0], { action: 'revokeCertificate', principal: 'lab__ada', object: 'B1' })
  t.throws(() => as('admin').read(rpc.revokedCertificates, FIRST_PAGE), { code: 'ACCESS_DENIED' })
})

t.test('the end of a membership or a project revokes and asks for what is left to do', async t => {
  const { ada, lab, shop, enter, revoked, steps } = open(t)
  enter('sam', 'B1', { isExternal: true, sealed: 'key' })
  enter('sam', 'B2', { projectId: shop })
  enter('ada', 'A1')
  ada.write(removeMember, { projectId: lab, user: 'sam' })
  t.same(revoked(), ['B1'])
  ada.write(deleteProject, { projectId: lab })
  t.same(revoked(), ['B1', 'A1'])
  const left = steps().filter(step => step.projectId !== shop)
  t.same(
    left.map(step => [step.kind, step.subject]),
    [
      ['revoke-externally', 'B1'],
      ['push-revocations', ''],
    ],
  )
})

t.test('a member has a bounded number of certificates, and old ones are forgotten', async t => {
  const { shard, enter, seenBy, now } = open(t)
  for (let at = 0; at < rpc.RECENT_CERTIFICATES_MAX; at++) enter('sam', `B${at}`, { expiresSeconds: now() })
  shard.time.advance(60_000)
  t.throws(() => enter('sam', 'C1'), { code: 'NOT_PERMITTED' })
  shard.time.advance(9 * DAY_SECONDS * 1000)
  enter('sam', 'C1')
  t.notOk(seenBy('sam').includes('B0'))
})

t.test('a step is claimed by one worker at a time, retried with longer pauses, and may recur', async t => {
  const { shard, operator, as, lab, steps, now } = open(t)
  t.throws(() => as('admin').write(claimSteps, {}), { code: 'ACCESS_DENIED' })
  t.throws(() => as('sam').read(listSteps, { projectId: lab, ...FIRST_PAGE }), { code: 'ACCESS_DENIED' })
  const lost = operator.write(claimSteps, {})
  t.equal(lost.steps.length, 5, 'one for each membership')
  t.same(operator.write(claimSteps, {}).steps, [])
  shard.time.advance(61_000)
  const { claim, steps: claimed } = operator.write(claimSteps, {})
  const [id = 0, ...others] = claimed.map(step => step.id)
  operator.write(settleStep, { id, claim: lost.claim })
  t.match(steps()[0], { state: 'running', attempts: 2 }, 'the late worker settles nothing')
  for (const other of others) operator.write(settleStep, { id: other, claim })
  operator.write(settleStep, { id, claim, error: 'no answer' })
  t.match(steps()[0], { state: 'retrying', error: 'no answer', dueSeconds: now() + 2 })
  shard.time.advance(2000)
  const againSeconds = now() + 500
  operator.write(settleStep, { id, claim: operator.write(claimSteps, {}).claim, againSeconds })
  t.has(steps()[0], { state: 'done', attempts: 0, error: '' })
  t.equal(operator.read(nextStep, {}).dueSeconds, againSeconds)
})

t.test('a step that is asked for while it runs is done once more', async t => {
  const { operator, steps } = open(t)
  operator.write(rpc.pushRevocations, {})
  const { claim, steps: claimed } = operator.write(claimSteps, {})
  operator.write(rpc.pushRevocations, {})
  for (const { id } of claimed) operator.write(settleStep, { id, claim })
  t.match(steps().at(-1), { kind: 'push-revocations', state: 'pending' })
})
