import t from 'tap'
import { checkReport, runSmall } from '../testing/run-workload.ts'

t.test('changes of rights hold at the next call', async t => {
  checkReport(t, await runSmall(t, 'sharecost', ['--sizes', '10,300', '--repeat', '5']))
})

t.test('a project is whole or not there when the namenode is killed', async t => {
  checkReport(t, await runSmall(t, 'projects', ['--kills', '5']))
})
