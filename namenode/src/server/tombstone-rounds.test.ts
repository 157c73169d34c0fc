import t from 'tap'
import { openDatabase } from '../store/database.ts'
import { TombstoneTable } from '../store/tables/content-table.ts'
import { FIRST_STATE } from '../testing/test-replica.ts'
import { TombstoneRounds } from './tombstone-rounds.ts'

t.test('rows that wait for a dead node, or for their time, hide none behind them', async t => {
  const table = new TombstoneTable(openDatabase(':memory:', { cacheKiB: 64 }, FIRST_STATE))
  for (let id = 1; id <= 2500; id++) table.insert(id, id === 1 ? 200 : 100)
  for (let id = 2; id < 2500; id++) table.confirm(id, 'live')
  const rounds = new TombstoneRounds()
  const round = (since: number) => [1, 2, 3].flatMap(() => rounds.next(table, 'live', since))
  t.same(round(100), [2500])
  t.same(round(200), [1, 2500])
})
