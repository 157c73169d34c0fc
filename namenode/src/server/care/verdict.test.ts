import type { StateDigest } from '@hopbine/common/protocol/replicas.ts'
import t from 'tap'
import { judge } from './verdict.ts'

/** Members from 1 on, of which 1 to 3 vote: checksums of a table, and of answers. */
function verdictOf(crcs: number[], answers: (number | undefined)[] = []): string[] {
  const digests = crcs.map(
    (crc, at) =>
      [at + 1, { format: 1, answers: answers[at], tables: [{ table: 'entry', crc }] }] as [
        number,
        StateDigest,
      ],
  )
  return [...judge(new Map(digests), [1, 2, 3])].map(
    ([id, { isOutvoted }]) => `${id} ${isOutvoted ? 'wrong' : 'open'}`,
  )
}

t.test('only a majority of the voters decides who is wrong', async t => {
  t.same(verdictOf([7, 7, 7]), [])
  t.same(verdictOf([8, 7, 7]), ['1 wrong'])
  t.same(verdictOf([8, 7, 7, 8, 8]), ['1 wrong', '4 wrong', '5 wrong'], 'observers have no say')
  t.same(verdictOf([8, 7]), ['1 open', '2 open'])
})

t.test('answers count where a member has seen all of them', async t => {
  t.same(verdictOf([7, 7, 7], [1, 1, 2]), ['3 wrong'])
  t.same(verdictOf([7, 7, 7], [1, 1, undefined]), [])
})
