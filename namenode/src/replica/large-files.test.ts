import { existsSync, statSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import t from 'tap'
import { until } from '../testing/until.ts'
import { fillInSteps, removeInSteps } from './large-files.ts'

const BYTES = 32 * 1024 * 1024

t.test('a file that was filled shrinks before it goes', async t => {
  const path = join(t.testdir(), 'image')
  await fillInSteps(path, () => writeFile(path, Buffer.alloc(BYTES)))
  const removed = removeInSteps(path)
  await until('it is shorter', () => statSync(path).size < BYTES)
  await until('it is gone', () => !existsSync(path))
  await removed
  await t.resolves(removeInSteps(path))
})

t.test('the failure to fill it is the answer', async t => {
  await t.rejects(
    fillInSteps(join(t.testdir(), 'image'), () => Promise.reject(new Error('full'))),
    /full/,
  )
})
