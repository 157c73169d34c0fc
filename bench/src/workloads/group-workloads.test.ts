// The workloads for the bars of a group, with very little work: they run, and no call fails.

import { IS_FULL_LENGTH } from '@hopbine/common/testing/random-runs.ts'
import t from 'tap'
import { checkReport, runSmall } from '../testing/run-workload.ts'

/** These start a dozen namenodes, and what they do to a group has cheaper tests in the namenode. */
const LONG = { skip: !IS_FULL_LENGTH && 'only at full length' }

t.test('no call fails while the members are restarted in turn', async t => {
  const report = await runSmall(t, 'rolling', ['--rounds', '1', '--writers', '1', '--pause', '0'])
  checkReport(t, report)
  t.ok((report.metrics.acknowledged ?? 0) > 0)
})

t.test('no call fails while a follower catches up or a newcomer gets its snapshot', LONG, async t => {
  const load = ['--seconds', '1', '--rate', '50']
  checkReport(t, await runSmall(t, 'catchup', load))
  checkReport(t, await runSmall(t, 'snapshot', [...load, '--files', '200']))
})

t.test('three voters are compared with one', LONG, async t => {
  checkReport(t, await runSmall(t, 'voters', ['--files', '400']))
})
