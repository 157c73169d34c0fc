/**
 * Ways by which data could leave a project, each tried. sam is Data Scientist in lab and Data Owner of shop.
 */

import type { FsError } from '@hopbine/common/base/errors.ts'
import { deleteDataset, listDatasets, updateDataset } from '@hopbine/common/protocol/datasets.ts'
import { inodePath } from '@hopbine/common/protocol/inode-path.ts'
import {
  getXattr,
  IF_EXISTS,
  link,
  listXattrs,
  REMOVE,
  RENAME,
  releaseOrphans,
  remove,
  setXattr,
} from '@hopbine/common/protocol/metadata.ts'
import { deleteProject } from '@hopbine/common/protocol/projects.ts'
import t from 'tap'
import { FIRST_PAGE, GENOMES, openProjectShard } from '../testing/test-projects.ts'

const SECRET = `${GENOMES}/a`
const CODE = '/Projects/lab/Resources'
const DENIED = { code: 'ACCESS_DENIED' }
const CROSSING = { code: 'CROSS_SHARD' }

t.test('a Data Scientist reads data neither by path, inode, mode bits, link, move nor exchange', async t => {
  const { as, ada, lab, file } = openProjectShard(t)
  const sam = as('sam', lab)
  ada.chmod(SECRET, 0o777)
  sam.create(`${CODE}/job.py`, { content: 'print()' })
  sam.symlink(`${CODE}/link`, '../genomes/a')
  for (const path of [SECRET, inodePath(file.id), `${CODE}/link`])
    t.throws(() => sam.open(path), DENIED, path)
  t.throws(() => sam.write(link, { from: SECRET, to: `${CODE}/hard` }), CROSSING)
  t.throws(() => sam.rename(SECRET, `${CODE}/moved`), DENIED)
  t.throws(() => sam.rename(`${CODE}/job.py`, SECRET, RENAME.exchange), DENIED)
  t.throws(() => sam.utimes(SECRET, { mtime: { seconds: 1, nanos: 0 } }), DENIED)
})

t.test('extended attributes are content (CVE-2018-1296)', async t => {
  const { as, ada, lab } = openProjectShard(t)
  ada.write(setXattr, { path: SECRET, name: 'user.patient', value: Buffer.from('x'), how: 0 })
  t.same(as('sam', lab).read(listXattrs, { path: SECRET }).names, [])
  t.throws(() => as('sam', lab).read(getXattr, { path: SECRET, name: 'user.patient' }), DENIED)
})

t.test(
  "a Data Scientist's program reads data, and cannot leave it where its author may download",
  async t => {
    const { as, lab } = openProjectShard(t)
    const program = as('sam', lab, true)
    t.equal(program.open(SECRET).inline?.toString(), 'secret')
    program.create('/Projects/lab/Logs/out', { content: 'secret' })
    t.throws(() => as('sam', lab).open('/Projects/lab/Logs/out'), DENIED)
    t.throws(() => program.create(`${CODE}/out`, { content: 'secret' }), DENIED)
    t.throws(() => program.rename('/Projects/lab/Logs/out', `${CODE}/out`), DENIED)
    t.throws(() => program.create('/Projects/shop/Logs/out', { content: 'secret' }), { code: 'NOT_FOUND' })
  },
)

t.test('people reach nothing outside /Projects, however open it is', async t => {
  const { operator, ada } = openProjectShard(t)
  const { id } = operator.mkdir('/tmp', 0o777)
  t.same(ada.names('/'), ['Projects'])
  t.throws(() => ada.create('/tmp/x/y', { content: '', createParents: true }), { code: 'NOT_FOUND' })
  t.throws(() => ada.create(`${inodePath(id)}/x`, { content: '' }), { code: 'STALE' })
  t.throws(() => ada.summary('/'), DENIED)
})

t.test('a member of both projects has the rights of the one in use', async t => {
  const { as, shop, lab, share } = openProjectShard(t)
  const sam = as('sam', shop)
  sam.symlink('/Projects/shop/Logs/link', SECRET)
  for (const path of [SECRET, '/Projects/shop/Logs/link'])
    t.throws(() => sam.open(path), { code: 'NOT_FOUND' })
  t.throws(() => sam.read(listDatasets, { projectId: lab, ...FIRST_PAGE }), { code: 'NOT_FOUND' })
  share('EDITABLE')
  t.throws(() => sam.rename(SECRET, '/Projects/shop/Logs/a'), CROSSING)
  t.throws(() => sam.write(link, { from: SECRET, to: '/Projects/shop/Logs/a' }), CROSSING)
})

t.test('a planted link does not lead a Data Owner into another dataset', async t => {
  const { as, ada, lab } = openProjectShard(t)
  as('sam', lab).symlink(`${CODE}/dir`, GENOMES)
  as('sam', lab).symlink(`${CODE}/file`, SECRET)
  for (const path of [`${CODE}/dir/a`, `${CODE}/file`]) t.throws(() => ada.open(path), DENIED)
  t.throws(() => ada.mkdirs(`${CODE}/dir/x/y`), DENIED)
  t.throws(() => ada.create(`${CODE}/file`, { content: '', ifExists: IF_EXISTS.overwrite }), DENIED)
  ada.symlink(`${GENOMES}/top`, GENOMES)
  t.same(ada.names(`${GENOMES}/top`), ['a', 'top'], 'within its dataset it is followed')
})

t.test('nothing moves out of a sandboxed dataset, and no hard link out of any', async t => {
  const { as, ada, lab, genomes } = openProjectShard(t)
  for (const name of ['d', 'e']) ada.mkdir(`${GENOMES}/${name}`)
  ada.rename(`${GENOMES}/e`, `${CODE}/e`)
  ada.write(link, { from: SECRET, to: `${GENOMES}/d/a` })
  for (const path of [SECRET, `${GENOMES}/d`]) t.throws(() => ada.rename(path, `${CODE}/x`), CROSSING)
  ada.write(updateDataset, { ...genomes, isSandboxed: true })
  ada.create(`${GENOMES}/b`, { content: 'more' })
  t.throws(() => ada.rename(`${GENOMES}/b`, `${CODE}/b`), DENIED)
  t.throws(() => as('ada', lab, true).rename(`${GENOMES}/b`, `${CODE}/b`), CROSSING)
})

t.test('a file that is removed while open keeps the rights of its dataset', async t => {
  const { as, ada, bob, operator, lab, file, genomes } = openProjectShard(t)
  const path = inodePath(file.id)
  ada.write(remove, { path: SECRET, recursive: false, only: REMOVE.any, keepOpen: [file.id] })
  t.equal(ada.open(path).inline?.toString(), 'secret')
  for (const other of [as('sam', lab), operator]) t.throws(() => other.open(path), DENIED)
  t.throws(() => bob.open(path), { code: 'STALE' })
  t.throws(() => ada.write(link, { from: path, to: `${CODE}/a` }), CROSSING)
  ada.write(deleteDataset, genomes)
  for (const anybody of [ada, operator]) t.throws(() => anybody.open(path), { code: 'STALE' })
  ada.write(releaseOrphans, { inodeIds: [file.id] })
})

t.test('what is hidden answers in the words of what is not there', async t => {
  const { ada, bob, lab, file } = openProjectShard(t)
  const paths = [
    '/Projects/lab',
    SECRET,
    '/Projects/shop/shared-datasets/lab',
    inodePath(lab),
    `${inodePath(file.id)}/x`,
  ]
  const answers = () =>
    paths
      .flatMap(path => [() => bob.stat(path), () => bob.mkdirs(path), () => bob.remove(path)])
      .map(call => {
        const { code, message, details } = t.throws(call) as FsError
        return { code, message, details }
      })
  const hidden = answers()
  ada.write(deleteProject, { projectId: lab })
  t.same(hidden, answers())
})
