import { FIRST_ROW, type StateCursor } from '@hopbine/common/protocol/replicas.ts'
import Database from 'better-sqlite3'
import t from 'tap'
import { type Slice, StateSlices } from './state-slices.ts'

/** Tables that no program knows, 700 rows each. */
function slicesAfter(sql: string): StateSlices {
  const db = new Database(':memory:').exec(`
    CREATE TABLE keyless (n INTEGER);
    CREATE TABLE pair (a INTEGER, b BLOB, value TEXT, PRIMARY KEY (a, b)) WITHOUT ROWID;
    CREATE VIRTUAL TABLE words USING fts5 (word);
    WITH RECURSIVE up (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM up LIMIT 700)
      INSERT INTO keyless SELECT n FROM up;
    INSERT INTO pair SELECT n % 3, CAST(n AS BLOB), n FROM keyless;
    INSERT INTO words SELECT 'w' || n FROM keyless;
    ${sql}`)
  return new StateSlices(db)
}

function sweep(sql = ''): Slice[] {
  const slices = slicesAfter(sql)
  const found: Slice[] = []
  for (let from: StateCursor | undefined = FIRST_ROW; from; from = found.at(-1)?.next)
    found.push(slices.read(from))
  return found
}

t.test('slices are bounded and cover every row once', async t => {
  t.same(
    sweep().map(({ rows }) => rows),
    [512, 512, 512, 512, 52],
  )
  t.equal(sweep('UPDATE pair SET value = hex(zeroblob(32768)) WHERE a = 0')[2]?.rows, 16, 'by bytes too')
})

t.test('any change of a row shows, and the layout of a full-text index does not', async t => {
  t.notSame(sweep("UPDATE pair SET value = '' WHERE value = '699'"), sweep())
  t.notSame(sweep("UPDATE words SET word = 'x' WHERE rowid = 700"), sweep())
  t.notSame(sweep('DELETE FROM keyless WHERE n = 513'), sweep())
  t.same(sweep("INSERT INTO words VALUES ('x'); DELETE FROM words WHERE rowid = 701; VACUUM"), sweep())
})

t.test('other columns are another format, and a cursor that is none is refused', async t => {
  t.not(slicesAfter('ALTER TABLE pair ADD more TEXT').format, slicesAfter('').format)
  for (const after of [Buffer.of(0x92), Buffer.of(1), Buffer.of(0x92, 0xc3, 0x80)]) {
    t.throws(() => slicesAfter('').read({ table: 'pair', after }), { code: 'INVALID_ARGUMENT' })
  }
})
