import t from 'tap'
import { checkReport, runSmall } from '../testing/run-workload.ts'

t.test('an upload whose service is killed goes on at another, and comes back the same', async t => {
  const report = await runSmall(t, 'transfer', ['--mebibytes', '80'])
  checkReport(t, report)
  t.ok((report.metrics.resumedAtBytes ?? 0) >= 64 * 1024 * 1024, 'what was saved is not sent again')
})
