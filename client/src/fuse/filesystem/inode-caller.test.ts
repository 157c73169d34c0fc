import { FsError } from '@hopbine/common/base/errors.ts'
import { stat } from '@hopbine/common/protocol/metadata.ts'
import t from 'tap'
import { askOfInode } from './inode-caller.ts'

/** The caller is denied so many times; the n-th look finds what `seen` says. */
function asking(denials: number, seen: (look: number) => { nlink: number; ctime: number }): Promise<string> {
  let asked = 0
  return askOfInode(
    async () => {
      if (++asked <= denials) throw new FsError('ACCESS_DENIED', `denial ${asked}`)
      return 'as the caller'
    },
    async () => ({ status: { ...stat.response.missing.status, ...seen(asked) } }),
    () => 'as the mount',
  )
}

t.test('a file that lost its name is reached, also if it gets another meanwhile', async t => {
  t.equal(await asking(1, ctime => ({ nlink: 0, ctime })), 'as the mount')
  t.equal(await asking(2, ctime => ({ nlink: 1, ctime })), 'as the caller')
})

t.test('the denial of a file with a name stands, however often that changes', async t => {
  await t.rejects(
    asking(100, () => ({ nlink: 1, ctime: 1 })),
    { message: /denial 2/ },
  )
  await t.rejects(
    asking(100, ctime => ({ nlink: 1, ctime })),
    { code: 'ACCESS_DENIED' },
  )
})
