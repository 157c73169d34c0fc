import { fileStatus } from '@hopbine/common/protocol/types.ts'
import t from 'tap'
import { KEPT_BYTES_MAX, KeptContent } from './kept-content.ts'
import { LocalInode } from './overlay.ts'

t.test('the oldest content goes, but never before it is committed', async t => {
  let isSettled = false
  const kept = new KeptContent(() => isSettled)
  const content = Buffer.alloc(KEPT_BYTES_MAX / 4)
  const inodes: LocalInode[] = []
  const keepOne = (): void => {
    const inode = new LocalInode({ ...fileStatus.missing, id: inodes.length })
    inodes.push(inode)
    kept.keep(inode, content)
  }
  const known = (): number[] => inodes.filter(inode => inode.content !== undefined).map(({ id }) => id)
  for (let count = 0; count < 5; count++) keepOne()
  t.same(known(), [0, 1, 2, 3, 4])
  isSettled = true
  keepOne()
  t.same(known(), [3, 4, 5])
})
