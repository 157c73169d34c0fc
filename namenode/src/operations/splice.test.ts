import { link } from '@hopbine/common/protocol/metadata.ts'
import { splice } from '@hopbine/common/protocol/splice.ts'
import t from 'tap'
import { wholeBlock } from '../testing/test-session.ts'
import { openShard } from '../testing/test-shard.ts'

/** A shard with `/whole` of 100 bytes and `/part` of 150, each in one block. */
function twoFiles() {
  const opened = openShard()
  const { shard, operator } = opened
  shard.addDatanodes('n1')
  const fileOf = (path: string, bytes: number) => {
    const { id } = operator.create(path)
    const block = operator.addBlock(id)
    operator.complete(id, [wholeBlock(block, bytes)], bytes)
    return block
  }
  return { ...opened, fileOf, first: fileOf('/whole', 100), second: fileOf('/part', 150) }
}

const AT_THE_END = { from: '/part', to: '/whole', offset: 100, mayOverwrite: false }

t.test('the blocks of a part become the end of its sibling, and the part is gone', async t => {
  const { shard, operator, first, second } = twoFiles()
  t.equal(operator.write(splice, AT_THE_END).status.size, 250)
  t.same(operator.open('/whole').extents, [
    wholeBlock(first, 100),
    { ...wholeBlock(second, 150), offset: 100 },
  ])
  t.match(operator.summary('/'), { files: 1, bytes: 250 })
  t.equal(shard.state.tombstones.count, 0)
  t.throws(() => operator.write(splice, AT_THE_END), { code: 'NOT_FOUND' })
  shard.verify()
})

t.test('a part that may overwrite frees the blocks that it covers', async t => {
  const { shard, operator, second } = twoFiles()
  operator.write(splice, { ...AT_THE_END, offset: 0, mayOverwrite: true })
  t.same(operator.open('/whole').extents, [wholeBlock(second, 150)])
  t.match(operator.summary('/'), { files: 1, bytes: 150 })
  t.equal(shard.state.tombstones.count, 1)
  shard.verify()
})

t.test('refuses gaps, overlaps, and files that cannot be joined', async t => {
  const { shard, operator, fileOf } = twoFiles()
  operator.mkdir('/elsewhere')
  fileOf('/elsewhere/part', 1)
  fileOf('/linked', 1)
  operator.write(link, { from: '/linked', to: '/other-name' })
  operator.create('/inline', { content: 'small' })
  operator.create('/open')
  for (const [change, code] of [
    [{ offset: 99 }, 'OFFSET_MISMATCH'],
    [{ offset: 101, mayOverwrite: true }, 'OFFSET_MISMATCH'],
    [{ offset: -1, mayOverwrite: true }, 'OFFSET_MISMATCH'],
    [{ from: '/whole' }, 'INVALID_ARGUMENT'],
    [{ from: '/elsewhere/part' }, 'INVALID_ARGUMENT'],
    [{ from: '/linked' }, 'INVALID_ARGUMENT'],
    [{ from: '/inline' }, 'INVALID_ARGUMENT'],
    [{ from: '/elsewhere' }, 'IS_A_DIRECTORY'],
    [{ from: '/open' }, 'LEASE_CONFLICT'],
  ] as const) {
    t.throws(() => operator.write(splice, { ...AT_THE_END, ...change }), { code }, JSON.stringify(change))
  }
  shard.verify()
})

t.test('who may write a file of another cannot move its bytes into one that they read', async t => {
  const { shard, operator } = twoFiles()
  t.throws(() => shard.as('ada').write(splice, AT_THE_END), { code: 'ACCESS_DENIED' })
  operator.chmod('/', 0o777)
  operator.chmod('/whole', 0o666)
  operator.chmod('/part', 0o622)
  t.throws(() => shard.as('ada').write(splice, AT_THE_END), { code: 'NOT_PERMITTED' })
  shard.verify()
})
