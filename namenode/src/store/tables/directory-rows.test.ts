import t from 'tap'
import { FIRST_STATE } from '../../testing/test-replica.ts'
import { openDatabase } from '../database.ts'
import { DirectoryRows } from './directory-rows.ts'

t.test('a store opens in which very many directories were moved below a younger one', async t => {
  const rows = new DirectoryRows(openDatabase(':memory:', { cacheKiB: 64 }, FIRST_STATE))
  const [root] = rows.rows()
  if (root === undefined) throw new Error('no root')
  const younger = 200_000
  rows.rows = function* () {
    yield root
    for (let id = 1024; id < younger; id++) yield { ...root, id, parentId: younger, name: String(id) }
    yield { ...root, id: younger, parentId: root.id, name: 'archive' }
  }
  const table = rows.load()
  t.equal(table.pathOf(table.slotOf(1024)), '/archive/1024')
})
