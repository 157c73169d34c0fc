import t from 'tap'
import { ClusterClock } from './cluster-clock.ts'

t.test('it follows the namenode only where its own time cannot be right', async t => {
  t.capture(Date, 'now', () => 10_000)
  const clock = new ClusterClock()
  const after = (wallMs: number, ageMs: number): number => {
    clock.heard(wallMs, ageMs)
    return clock.nowMs
  }
  t.equal(after(9_000, 2_000), 10_000, 'a slow answer proves nothing')
  t.equal(after(5_000, 10), 5_000)
  t.equal(after(4_900, 200), 5_000, 'nor against a correction')
  t.equal(after(20_000, 10), 20_000)
  t.equal(after(9_999, 5), 10_000)
})
