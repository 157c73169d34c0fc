// test-timeout-seconds: 600
// Real namenodes in network namespaces: whatever happens to the leader, clients see one order of events.
import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { parseOptions } from '../options.ts'
import { measurePartitions, OPTIONS } from './command.ts'
import { networkHindrance } from './network.ts'

const INSTALLER = fileURLToPath(new URL('../../../scripts/apt-packages', import.meta.url))
const INSTALL_MS = 240_000

/** Installs the tools if that may help. Why the tests cannot run all the same; false if they can. */
function prepare(): string | false {
  if (networkHindrance() === undefined) return false
  const { status, stderr } = spawnSync(INSTALLER, ['iproute2', 'util-linux'], { timeout: INSTALL_MS })
  const failure = status === 0 ? '' : `; not installed: ${String(stderr).trim().split('\n').at(-1)}`
  return networkHindrance()?.concat(failure) ?? false
}

const skip = prepare()
const measure = (...args: string[]) =>
  measurePartitions(parseOptions(OPTIONS, ['--rounds', '1', ...args]), text => t.comment(text))

t.test('five members stay linearizable through kills, pauses and partitions', { skip }, async t => {
  const report = await measure('--members', '5')
  t.same(report.violations, [])
  t.equal(report.elections, 7, 'every fault deposed a leader')
})

t.test(
  'a leader with a lease serves no stale read after a pause or behind a partition',
  { skip },
  async t => {
    const report = await measure('--lease-reads', '--faults', 'oversleep,isolate')
    t.same(report.violations, [])
    t.equal(report.elections, 2)
  },
)

t.test('an unknown fault is refused with the known ones', async t => {
  await t.rejects(measure('--faults', 'flood'), /no fault "flood": choose from kill, stop/)
})
