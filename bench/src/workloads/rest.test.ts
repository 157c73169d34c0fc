import t from 'tap'
import { checkReport, runSmall } from '../testing/run-workload.ts'

t.test('a service of its own answers every request of the workload', async t => {
  checkReport(t, await runSmall(t, 'rest', ['--requests', '40', '--connections', '4', '--mixed', '10']))
})
