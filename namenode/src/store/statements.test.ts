import t from 'tap'
import { FIRST_STATE } from '../testing/test-replica.ts'
import { openDatabase } from './database.ts'
import { tenancyTables } from './tenancy/tables.ts'
import { Tx } from './tx.ts'

t.test('a parameter that is hidden from the planner costs no index', async t => {
  const db = openDatabase(':memory:', { cacheKiB: 64 }, FIRST_STATE)
  const calls = t.capture(db, 'prepare', db.prepare)
  tenancyTables(new Tx(db, { seconds: 1, bytes: 1 }).db)
  const hidden = calls()
    .map(({ args }) => String(args[0]))
    .filter(sql => sql.includes('+?'))
  const planOf = (sql: string): string[] => {
    const plain = sql.replaceAll(/@\w+/g, '?')
    const values = plain
      .split('?')
      .slice(1)
      .map(() => 7)
    return db
      .prepare<number[], { detail: string }>(`EXPLAIN QUERY PLAN ${plain}`)
      .all(...values)
      .map(row => row.detail)
  }
  t.ok(hidden.length > 0)
  for (const sql of hidden)
    t.same(planOf(sql), planOf(sql.replaceAll('+?', '?')), sql.replaceAll(/\s+/g, ' '))
})
