import t from 'tap'
import { makeConfiguration } from '../raft/configuration.ts'
import type { ListedMember } from './members.ts'
import { nextStep } from './steering.ts'

/** Member 1 leads; `rows` say in what members 1, 2, … differ from a voter that has joined. */
function stepOf(voters: number[], learners: number[], rows: Partial<ListedMember>[], away: number[] = []) {
  const roster = rows.map(
    (row, at): ListedMember => ({
      id: at + 1,
      host: 'h',
      port: 1,
      part: 'voter',
      replaces: 0,
      key: 'k',
      ...row,
    }),
  )
  return nextStep({
    leader: 1,
    configuration: makeConfiguration(voters, learners),
    roster,
    isLevel: id => !away.includes(id),
  })
}

const change = (voters: number[], learners: number[] = []) => ({
  kind: 'change',
  change: { voters, learners },
})

t.test('a successor learns first, and then takes the vote of a dead member in one change', async t => {
  t.equal(stepOf([1, 2, 3], [], [{}, {}, {}, { replaces: 3, key: '' }], [3, 4]), undefined, 'only reserved')
  const rows = [{}, {}, {}, { replaces: 3 }]
  t.same(stepOf([1, 2, 3], [], rows, [3, 4]), change([1, 2, 3], [4]))
  t.equal(stepOf([1, 2, 3], [4], rows, [3, 4]), undefined)
  t.same(stepOf([1, 2, 3], [4], rows, [3]), change([1, 2, 4]))
  t.same(stepOf([1, 2, 4], [], rows, [3]), { kind: 'note-left', left: [3] })
})

t.test('no change is made that would leave the group without a living majority', async t => {
  t.equal(stepOf([1, 2, 3], [], [{}, { part: 'leaving' }, {}], [3]), undefined)
  t.same(stepOf([1, 2, 3], [], [{}, {}, { part: 'leaving' }], [3]), change([1, 2]))
  t.equal(stepOf([1], [2], [{ part: 'leaving' }, {}], [2]), undefined)
})

t.test('a leader that leaves hands over, if need be to a successor that it first gives a vote', async t => {
  const rows = [{}, { replaces: 1 }]
  t.same(stepOf([1], [2], rows), change([2, 1]))
  t.same(stepOf([1, 2], [], rows), { kind: 'hand-over', to: 2 })
})

t.test('an observer stays until its successor has caught up', async t => {
  const rows = [{}, { part: 'observer' }, { part: 'observer', replaces: 2 }] as const
  t.equal(stepOf([1], [2, 3], [...rows], [3]), undefined)
  t.same(stepOf([1], [2, 3], [...rows]), change([1], [3]))
})
