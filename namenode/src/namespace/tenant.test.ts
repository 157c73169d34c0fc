/** What a hostile member could cost everybody else. */

import { FILE_BYTES_MAX, PROJECT_DEPTH_MAX } from '@hopbine/common/base/limits.ts'
import { inodePath } from '@hopbine/common/protocol/inode-path.ts'
import { setProjectQuota } from '@hopbine/common/protocol/ledger.ts'
import { createUnnamed, link } from '@hopbine/common/protocol/metadata.ts'
import t from 'tap'
import { GENOMES, openProjectShard } from '../testing/test-projects.ts'

t.test('sparse files cannot take totals beyond what a number holds', async t => {
  const { ada, operator } = openProjectShard(t)
  t.throws(() => ada.truncate(`${GENOMES}/a`, FILE_BYTES_MAX), { code: 'SPACE_QUOTA_EXCEEDED' })
  for (const path of ['/a', '/b']) operator.create(path, { content: '' })
  operator.truncate('/a', FILE_BYTES_MAX)
  t.throws(() => operator.truncate('/b', FILE_BYTES_MAX), { code: 'NO_SPACE' })
  t.throws(() => operator.setReplication('/a', 16), { code: 'NO_SPACE' })
  t.throws(() => operator.write(link, { from: '/a', to: '/c' }), { code: 'NO_SPACE' })
  operator.rename('/a', '/c')
})

t.test('depth is bounded, also by way of inodes', async t => {
  const { ada } = openProjectShard(t)
  const deepest = GENOMES + '/d'.repeat(PROJECT_DEPTH_MAX - 3)
  t.throws(() => ada.mkdirs(`${deepest}/d`), { code: 'NAME_TOO_LONG' })
  const { id } = ada.mkdirs(deepest)
  t.throws(() => ada.mkdir(`${inodePath(id)}/d`), { code: 'NAME_TOO_LONG' })
})

t.test('links within links share one bound', async t => {
  const { ada } = openProjectShard(t)
  ada.symlink(`${GENOMES}/here`, '.')
  for (const [name, next] of ['ba', 'cb', 'dc']) ada.symlink(`${GENOMES}/${name}`, 'here/'.repeat(30) + next)
  t.equal(ada.stat(`${GENOMES}/b`).size, 6)
  t.throws(() => ada.stat(`${GENOMES}/d`), { code: 'SYMLINK_LOOP' })
})

t.test('files without a name count as names', async t => {
  const { ada, operator, lab } = openProjectShard(t)
  operator.write(setProjectQuota, { projectId: lab, limits: { names: 9 } })
  const make = () => ada.write(createUnnamed, { directory: GENOMES, mode: 0o600 })
  const { status } = make()
  t.throws(make, { code: 'NAME_QUOTA_EXCEEDED' })
  ada.write(link, { from: inodePath(status.id), to: `${GENOMES}/b` })
})

t.test('a change is audited though the first name of its file was removed', async t => {
  const { ada, records } = openProjectShard(t)
  const { id } = ada.create(`${GENOMES}/d/f`, { content: 'x', createParents: true })
  ada.write(link, { from: `${GENOMES}/d/f`, to: `${GENOMES}/g` })
  ada.remove(`${GENOMES}/d`, true)
  ada.truncate(`${GENOMES}/g`, 0)
  t.match(records()[0], { action: 'truncate', object: `${GENOMES}/(inode ${id})` })
})

t.test('giving a file up removes no content where its writer may not write', async t => {
  const { as, ada, lab } = openProjectShard(t)
  const sam = as('sam', lab)
  const { id } = sam.create('/Projects/lab/Resources/b')
  sam.commit(id, [], 5)
  ada.rename('/Projects/lab/Resources/b', `${GENOMES}/b`)
  sam.abandon(id)
  t.same(ada.names(GENOMES), ['a', 'b'])
})
