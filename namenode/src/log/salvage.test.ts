import { promisify } from 'node:util'
import t from 'tap'
import { MemoryLogDisk } from '../testing/memory-log-disk.ts'
import { FRAME_HEADER_BYTES, SEGMENT_HEADER_BYTES, VOTE_FRAME_BYTES } from './frame.ts'
import { salvage } from './salvage.ts'
import { SegmentedLog } from './segmented-log.ts'

const SEGMENT_BYTES = 640

/** Each step is synced: `v3` votes in term 3, `5@2` puts entry 5 of term 2, taking back what was there. */
async function diskAfter(steps: string): Promise<MemoryLogDisk> {
  const disk = new MemoryLogDisk()
  const log = new SegmentedLog(disk, SEGMENT_BYTES)
  await log.open(0, 0)
  for (const step of steps.split(' ')) {
    const [index = 0, term = 0] = step.split('@').map(Number)
    if (index <= log.lastIndex) log.truncate(index)
    if (!log.fitsVote) await log.roll()
    const frame = Buffer.concat([
      Buffer.alloc(FRAME_HEADER_BYTES),
      Buffer.of(4, 0, 0, 0),
      Buffer.from(step.padEnd(4)),
    ])
    if (step.startsWith('v')) log.appendVote({ term: Number(step.slice(1)), vote: 2 })
    else log.append(frame, 1, term)
    await promisify(log.sync.bind(log))()
  }
  await log.close()
  return disk
}

const flip = (bytes: Buffer, at: number): number => bytes.writeUInt8(bytes.readUInt8(at) ^ 1, at)
const textOf = (disk: MemoryLogDisk, index: number, term: number): string => {
  const { vote, end, tail } = salvage(disk, { index, term })
  return [`v${vote.term} ${end.index}@${end.term}:`, ...tail.map(({ bytes }) => String(bytes).trim())].join(
    ' ',
  )
}

t.test('whichever byte rots, vote and end are kept, and the entries are a log that once was', async t => {
  const disk = await diskAfter('v1 1@1 2@1 3@1 4@1 v2 4@2 5@2 6@2 7@2 8@2 v3 9@2 v4')
  const logs = ['v4 9@2: 3@1 4@2 5@2 6@2 7@2 8@2 9@2', 'v4 9@2: 3@1 4@1']
  t.equal(textOf(disk, 2, 1), logs[0])
  const seen = new Set<string>()
  for (const segment of [0, 1]) {
    for (let at = segment * SEGMENT_HEADER_BYTES; at < SEGMENT_BYTES; at++) {
      flip(disk.segment(segment), at)
      seen.add(textOf(disk, 2, 1))
      flip(disk.segment(segment), at)
    }
  }
  t.same(
    [...seen].filter(text => !logs.some(log => log.startsWith(text))),
    [],
  )
  t.equal(seen.size, 9, 'it ends before each entry once')
})

t.test('damage to what the store holds costs no later entry', async t => {
  const disk = await diskAfter('v1 1@1 2@1 3@1 4@1')
  flip(disk.segment(0), disk.segment(0).indexOf('1@1 '))
  t.equal(textOf(disk, 2, 1), 'v1 4@1: 3@1 4@1')
})

t.test('a vote outlives the loss of one copy, and is never guessed after that of both', async t => {
  const disk = await diskAfter('v1 1@1 v5 2@1 3@1')
  flip(disk.segment(0), disk.segment(0).indexOf('1@1 ') + VOTE_FRAME_BYTES)
  t.equal(textOf(disk, 1, 1), 'v5 3@1:')
  flip(disk.segment(0), SEGMENT_BYTES - 1)
  t.throws(() => textOf(disk, 1, 1), { code: 'CORRUPT', message: /vote is lost/ })
})

t.test('a last segment that is unreadable or gone cannot be made up for', async t => {
  const disk = await diskAfter('v1 1@1 2@1')
  t.throws(() => textOf(disk, 7, 1), { message: /end is lost/ })
  flip(disk.segment(0), 30)
  t.throws(() => textOf(disk, 1, 1), { code: 'CORRUPT' })
})

t.test('rot in the last frame does not bring back entries that the store has seen replaced', async t => {
  const disk = await diskAfter('v1 1@1 2@1 3@1 v2 2@2')
  flip(disk.segment(0), disk.segment(0).indexOf('2@2 '))
  const found = Buffer.from(disk.segment(0))
  await t.rejects(new SegmentedLog(disk, SEGMENT_BYTES).open(2, 2), { code: 'CORRUPT' })
  t.ok(disk.segment(0).equals(found), 'it stays as it was found')
  t.equal(textOf(disk, 2, 2), 'v2 3@1:')
})
