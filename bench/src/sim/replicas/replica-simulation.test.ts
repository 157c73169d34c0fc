// test-timeout-seconds: 600

import { randomRuns } from '@hopbine/common/testing/random-runs.ts'
import t from 'tap'
import { runPlanted, runSeeds } from '../command.ts'
import { REPLICA_BUGS } from './replica-bugs.ts'
import { simulateReplicas } from './replica-simulation.ts'

const SEEDS = 12

t.test(`whole replicas break no rule in ${SEEDS} seeds`, async t => {
  const told: string[] = []
  const seed = 1 + (randomRuns(1).seed % 1_000_000)
  const run = {
    seed,
    seeds: SEEDS,
    seconds: 30,
    calls: 20,
    replicas: true,
    trace: undefined,
    history: undefined,
  }
  const { elections, repeated, faults } = await runSeeds(run, text => told.push(text))
  t.same(told, [])
  t.ok(elections > 3 * SEEDS && repeated > SEEDS && faults.snapshot, 'something happened')
})

t.test('the same seed gives the same run', async t => {
  const run = () => simulateReplicas({ seed: 7, seconds: 20, callsPerSecond: 5 })
  t.same(await run(), await run())
})

for (const { name, sentence } of REPLICA_BUGS) {
  t.test(`finds ${name}: ${sentence}`, async t => {
    const { seed, rule } = await runPlanted(name, 100, 60)
    t.ok(seed !== undefined, `found by seed ${seed}: ${rule}`)
  })
}
