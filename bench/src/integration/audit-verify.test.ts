/** The store is tampered with behind the namenode's back, and the real command has to name the place. */

import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { createAccount } from '@hopbine/common/protocol/accounts.ts'
import { createProject } from '@hopbine/common/protocol/projects.ts'
import t from 'tap'
import { bootInProcess } from '../cluster/in-process.ts'
import { LAUNCHER } from './mounted.ts'

const cluster = await bootInProcess()
t.teardown(() => cluster.stop())
const fs = await cluster.connect()
for (const name of ['ada', 'bob', 'cy'])
  await fs.call(createAccount, { name, email: `${name}@example.org`, isAdmin: false })
const lab = await fs.call(createProject, { name: 'lab', description: '', owner: 'ada' })

function admin(...words: string[]): Promise<{ code: unknown; out: string }> {
  return new Promise(resolve => {
    execFile(LAUNCHER, ['admin', ...words, '--home', cluster.home], (error, out, said) =>
      resolve({ code: error?.code ?? 0, out: out + said }),
    )
  })
}

function tamper(sql: string): Promise<void> {
  return cluster.restartNamenode(() => {
    using db = new DatabaseSync(join(cluster.home, 'namenode', 'shard-0', 'store.db'))
    db.exec(`CREATE TABLE IF NOT EXISTS sound AS SELECT * FROM audit;
      DELETE FROM audit; INSERT INTO audit SELECT * FROM sound; ${sql}`)
  })
}

t.test('breaking glass needs a reason, and is in the export', async t => {
  t.match(await admin('break-glass', 'lab'), { code: 1, out: /give a reason/ })
  t.match(await admin('break-glass', 'lab', '--reason', 'ada left', '--new-owner', 'bob'), { code: 0 })
  const records = (await admin('audit', 'export')).out
    .trim()
    .split('\n')
    .map(line => JSON.parse(line))
  t.match(records.slice(4), [{ reason: '15 minutes: ada left' }, { action: 'addMember', role: 'operator' }])
})

t.test('flip, drop, reorder and truncation are each found', async t => {
  const { anchor, soundRecords } = JSON.parse((await admin('audit', 'verify', '--json')).out)
  t.equal(soundRecords, 6)
  const move = (from: number, to: number): string =>
    `UPDATE audit SET sequence = ${to} WHERE sequence = ${from};`
  for (const [sql, out] of [
    ["UPDATE audit SET object = 'eve' WHERE sequence = 2", /^record 2 was altered/],
    ['DELETE FROM audit WHERE sequence = 3', /^record 3 is missing/],
    [move(4, 99) + move(5, 4) + move(99, 5), /^record 4 was altered, or moved/],
    ['DELETE FROM audit WHERE sequence > 4', /^record 5 is missing: the chain had 6/],
  ] as const) {
    await tamper(sql)
    t.match(await admin('audit', 'verify'), { code: 1, out }, sql)
  }
  await tamper(`DELETE FROM audit WHERE sequence = 6;
    UPDATE audit_head SET sequence = 5, hash = (SELECT hash FROM audit WHERE sequence = 5)`)
  await fs.call(createAccount, { name: 'eve', email: 'eve@example.org', isAdmin: true })
  t.match(
    await admin('audit', 'verify', '--anchor', anchor),
    { code: 1, out: /written anew/ },
    'only an anchor shows a forged head',
  )
})

t.test('fsck checks the blocks of a project that is closed to operators', async t => {
  await admin('break-glass', 'lab', '--minutes', '0')
  await fs
    .as({ userId: 1, projectId: lab.id, managed: false })
    .writeFile('/Projects/lab/Logs/f', Buffer.alloc(100_000))
  t.match(await admin('fsck'), { code: 0, out: /1 copies sound.*no problem/ })
})
