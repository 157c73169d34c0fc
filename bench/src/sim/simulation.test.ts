// test-timeout-seconds: 600

import { randomRuns } from '@hopbine/common/testing/random-runs.ts'
import t from 'tap'
import { runPlanted, runSeeds } from './command.ts'
import { PLANTED_BUGS } from './planted-bugs.ts'
import { simulate } from './simulation.ts'

/** Seeds of the bounded run; the soak runs more. */
const SEEDS = 300
/**
 * Planted bugs that too few seeds meet for a test of every change: one that only a group of one voter can
 * show, and one that wants a restart within a lease just when another member stands. Unit tests cover both
 * rules; `bench sim --planted --seeds N` looks for them.
 */
const RARE: ReadonlySet<string> = new Set(['own-vote-unsaved', 'lease-forgotten-at-restart'])
const PLANTED_SEEDS = 300
const RUN = { seconds: 30, calls: 5, replicas: false, trace: undefined, history: undefined }

t.test(`${SEEDS} seeds break no rule, and every group comes right afterwards`, async t => {
  const told: string[] = []
  const seed = 1 + (randomRuns(1).seed % 1_000_000)
  t.comment(`seeds from ${seed} on`)
  const report = await runSeeds({ ...RUN, seed, seeds: SEEDS }, text => told.push(text))
  t.comment(JSON.stringify(report))
  t.same(told, [])
  t.ok(report.elections > SEEDS && report.answered > 10 * SEEDS, 'something happened')
})

t.test('histories are lines that outside checkers read', async t => {
  const { history, answered, undecided } = simulate({ seed: 3, seconds: 20, callsPerSecond: 20 })
  const of = (type: string) => history.filter(event => event.type === type)
  t.ok(answered > 50 && of('ok').length <= answered)
  t.ok(of('info').length <= undecided)
  t.ok(history.every(({ time, process, f }) => Number.isInteger(time) && process >= 0 && f !== undefined))
  const open = new Set<number>()
  for (const { type, process } of history) {
    t.ok(type === 'invoke' ? !open.has(process) : open.has(process), 'a process does one thing at a time')
    if (type === 'invoke') open.add(process)
    else open.delete(process)
  }
})

t.test('the same seed gives the same run', async t => {
  const run = () => simulate({ seed: 7, seconds: 20, callsPerSecond: 5 })
  t.same(run(), run())
})

for (const { name, sentence } of PLANTED_BUGS.filter(({ name }) => !RARE.has(name))) {
  t.test(`finds ${name}: ${sentence}`, async t => {
    const { seed, rule } = await runPlanted(name, PLANTED_SEEDS, 60)
    t.ok(seed !== undefined, `found by seed ${seed}: ${rule}`)
  })
}
