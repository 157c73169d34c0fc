import { join } from 'node:path'
import t from 'tap'
import { DONE } from '../sim/file-tree.ts'
import { checkHistory } from '../sim/linearizability.ts'
import { requireMounting } from '../testing/require-mounting.ts'
import { checkReport, runSmall } from '../testing/run-workload.ts'
import { raceRound, violationLines } from './race-round.ts'

requireMounting(t, 'NO RACE OF TWO MOUNTS WAS JUDGED')

t.setTimeout(300_000)

t.test('two mounts that create and rename in one directory leave a linearizable history', async t => {
  const report = await runSmall(t, 'race', ['--calls', '2000'])
  checkReport(t, report)
  t.ok((report.metrics.changes ?? 0) > 500)
})

t.test('the judge of the race passes a local directory, and not two that do not see each other', async t => {
  const top = t.testdir({ one: {}, other: {} })
  const [one, other] = [join(top, 'one'), join(top, 'other')]
  t.equal(checkHistory(await raceRound([one, one], 200, 'a')), 'linearizable')
  t.equal(checkHistory(await raceRound([one, other], 50, 'a')), 'not linearizable')
  const history = await raceRound([one], 200, 'a')
  const lost = history.findLast(({ call, answer }) => call.f === 'rename' && answer === 'NOT_FOUND')
  const forged = history.map(call => (call === lost ? { ...call, answer: DONE } : call))
  t.equal(checkHistory(forged), 'not linearizable', 'nor one rename that wins what is gone')
  t.match(violationLines(forged).at(-1), /to 0.00 ms, program 0: rename . .: DONE/)
})

t.test('upcalls measures calls that reach the daemon', async t => {
  const report = await runSmall(t, 'upcalls', ['--files', '50', '--rounds', '1'])
  checkReport(t, report)
  for (const way of ['leased', 'sync']) t.ok((report.metrics[`upcalls.stat.${way}`] ?? 0) > 0.9)
})
