import t from 'tap'
import { TestGroup } from './testing/test-group.ts'

const BACKLOG = 2000
const LEAST = 16

/** Member 3 has missed the backlog, and is heard again while the others go on committing. */
function withLaggard() {
  const group = new TestGroup([1, 2, 3], { settings: { backlogEntriesPerTickMin: LEAST } })
  const leader = group.elect(1)
  /** Answers the entries that member 3 got in each tick. */
  const run = (ticks: number, writesPerTick: number): number[] =>
    Array.from({ length: ticks }, () => {
      const before = group.of(3).core.lastIndex
      for (let i = 0; i < writesPerTick; i++) leader.core.propose(new Uint8Array(1))
      group.settle()
      group.tick(1, [1])
      return group.of(3).core.lastIndex - before
    })
  group.cut.add(3)
  run(1, BACKLOG)
  run(1, 1)
  group.cut.clear()
  run(2, 1)
  return { group, leader, run }
}

t.test('a member that is behind gets six entries for each commit', async t => {
  const { group, leader, run } = withLaggard()
  t.same(run(4, 50).slice(1), [300, 300, 300])
  run(6, 50)
  t.equal(group.of(3).core.lastIndex, leader.core.lastIndex)
  t.same(run(2, 500), [500, 500], 'and is not held back once it is level')
})

t.test('few commits do not starve it', async t => {
  t.same(withLaggard().run(3, 1), [LEAST, LEAST, LEAST])
})

t.test('an idle leader holds nothing back', async t => {
  const { group, leader, run } = withLaggard()
  run(1, 0)
  t.equal(group.of(3).core.lastIndex, leader.core.lastIndex)
})

t.test('nor does one that needs the member for its quorum', async t => {
  const { group, leader, run } = withLaggard()
  group.cut.add(2)
  run(1, 1)
  t.equal(leader.core.committed, leader.core.lastIndex)
})
