import { createAccount } from '@hopbine/common/protocol/accounts.ts'
import { listDatasets, updateDataset } from '@hopbine/common/protocol/datasets.ts'
import { readSmallFiles } from '@hopbine/common/protocol/directory-leases.ts'
import { inodePath } from '@hopbine/common/protocol/inode-path.ts'
import { reserve } from '@hopbine/common/protocol/ledger.ts'
import { RENAME } from '@hopbine/common/protocol/metadata.ts'
import {
  addMember,
  breakGlass,
  createProject,
  deleteProject,
  listMembers,
  listProjects,
  removeMember,
  setMemberRole,
  updateProject,
} from '@hopbine/common/protocol/projects.ts'
import t from 'tap'
import { FIRST_PAGE, GENOMES, openProjectShard } from '../../testing/test-projects.ts'
import { openShard } from '../../testing/test-shard.ts'
import { reclaim } from '../internal.ts'
import { needsTending, tendProjects } from './tend-projects.ts'

t.test('a project is one command: directory, datasets, owner and record', async t => {
  const { shard, as, records } = openProjectShard(t)
  const { id } = as('olga').write(createProject, { name: 'New_1', description: '' })
  const made = shard.events().filter(({ inodeId }) => inodeId >= id)
  t.equal(new Set(made.map(({ index }) => index)).size, 1)
  t.same(as('olga', id).names('/Projects/New_1'), ['Experiments', 'Jupyter', 'Logs', 'Models', 'Resources'])
  t.match(records(id), [{ principal: 'New_1__olga', role: 'owner', action: 'createProject' }])
  t.match(as('olga').read(listProjects, { all: false, ...FIRST_PAGE }).items, [
    { role: 'observer' },
    { role: 'owner' },
  ])
})

t.test('a project that is refused leaves nothing', async t => {
  const { operator, as } = openProjectShard(t)
  const make = (name: string, owner?: string) => () =>
    as('ada').write(createProject, { name, description: '', owner })
  for (const name of ['', 'a__b', 'a_', '_a', '..', 'a/b', 'ä', 'x'.repeat(26), 'a\n'])
    t.throws(make(name), { code: 'INVALID_NAME' }, JSON.stringify(name))
  t.throws(make('LAB'), { code: 'ALREADY_EXISTS' })
  t.throws(make('gift', 'bob'), { code: 'ACCESS_DENIED' })
  const { files, directories } = operator.summary('/')
  operator.setQuota('/', files + directories + 5)
  t.throws(make('large'), { code: 'NAME_QUOTA_EXCEEDED' })
  t.same(operator.names('/Projects'), ['lab', 'shop'])
})

t.test('a /Projects that was made by hand is not taken over', async t => {
  const { operator } = openShard()
  operator.mkdir('/Projects')
  operator.write(createAccount, { name: 'ada', email: 'a@b', isAdmin: false })
  t.throws(() => operator.write(createProject, { name: 'lab', description: '', owner: 'ada' }), {
    message: /move it away/,
  })
})

t.test('shares follow the new names of projects and datasets', async t => {
  const { ada, bob, lab, genomes, share } = openProjectShard(t)
  share('READ_ONLY')
  ada.write(updateProject, { projectId: lab, name: 'clinic' })
  ada.write(updateDataset, { ...genomes, name: 'dna' })
  t.equal(bob.stat('/Projects/shop/shared-datasets/clinic/dna/a').size, 6)
  t.equal(ada.create('/Projects/clinic/dna/b', { content: '' }).owner, 'clinic__ada')
})

t.test('a deleted project is gone at once with all its rows, but for its audit', async t => {
  const { shard, as, ada, bob, lab, shop, file, share, records } = openProjectShard(t)
  share('EDITABLE')
  const written = bob.create(`${GENOMES}/open`)
  ada.write(reserve, { projectId: lab, purpose: '', cpuSeconds: 1, memoryBytes: 0, gpus: 0 })
  as('admin').write(deleteProject, { projectId: lab })
  t.throws(() => bob.open(inodePath(file.id)), { code: 'STALE' })
  t.throws(() => bob.completeInline(written.id, 'late'), { code: 'ACCESS_DENIED' })
  t.equal(bob.read(listDatasets, { projectId: shop, ...FIRST_PAGE }).items.length, 5)
  t.match(records()[0], { action: 'deleteProject', role: 'admin' })
  t.same(shard.own(reclaim, { max: 1000 }), { left: 0 })
  as('ada').write(createProject, { name: 'lab', description: '' })
  t.throws(
    () => ada.stat('/Projects/lab'),
    { code: 'NOT_FOUND' },
    'the old identity is nothing in its namesake',
  )
})

t.test('a project keeps a Data Owner; others may leave but remove nobody', async t => {
  const { as, ada, lab: projectId } = openProjectShard(t)
  t.throws(() => ada.write(removeMember, { projectId, user: 'ada' }), { code: 'NOT_PERMITTED' })
  t.throws(() => ada.write(setMemberRole, { projectId, user: 'ada', role: 'observer' }), {
    code: 'NOT_PERMITTED',
  })
  t.throws(() => as('sam').write(removeMember, { projectId, user: 'olga' }), { code: 'ACCESS_DENIED' })
  t.throws(() => as('admin').write(addMember, { projectId, user: 'admin', role: 'owner' }), {
    code: 'ACCESS_DENIED',
  })
  as('sam').write(removeMember, { projectId, user: 'SAM@example.org' })
  const first = ada.read(listMembers, { projectId, after: 0, max: 1 })
  t.match(first, { items: [{ name: 'ada' }], more: true })
  t.match(ada.read(listMembers, { projectId, after: first.items[0]?.userId ?? 0, max: 1 }), {
    items: [{ name: 'olga' }],
    more: false,
  })
})

t.test('an operator enters by breaking glass, for a time, and in the audit', async t => {
  const { shard, operator, as, lab: projectId, file, records } = openProjectShard(t)
  const shutOut = (): void => {
    for (const path of [`${GENOMES}/a`, inodePath(file.id)])
      t.throws(() => operator.open(path), { code: 'ACCESS_DENIED' })
    t.throws(() => operator.read(readSmallFiles, { inodeId: file.id, bytes: 100 }), { code: 'ACCESS_DENIED' })
  }
  shutOut()
  t.throws(() => as('admin').write(breakGlass, { projectId, minutes: 1, reason: 'x' }), {
    code: 'ACCESS_DENIED',
  })
  t.throws(() => operator.write(breakGlass, { projectId, minutes: 1, reason: ' ' }), {
    code: 'INVALID_ARGUMENT',
  })
  operator.write(breakGlass, { projectId, minutes: 1, reason: 'ticket 7' })
  operator.chmod(`${GENOMES}/a`, 0o600)
  t.match(records(), [{ action: 'chmod', role: 'operator' }, { reason: '1 minutes: ticket 7' }])
  t.throws(() => operator.remove(GENOMES, true), { code: 'ACCESS_DENIED' })
  t.throws(() => operator.rename(`${GENOMES}/a`, '/a'), { code: 'CROSS_SHARD' })
  shard.time.advance(60_000)
  t.ok(needsTending(shard.state, shard.time.host.clock.wall().seconds))
  shard.own(tendProjects, {})
  shutOut()
})

t.test('no call about files takes the directory of a row away', async t => {
  const { operator, ada } = openProjectShard(t)
  operator.mkdir('/other')
  const refused = { code: /^(ACCESS_DENIED|NOT_PERMITTED|NOT_FOUND|CROSS_SHARD)$/ }
  for (const path of ['/Projects', '/Projects/lab', GENOMES, '/Projects/lab/Logs']) {
    const { id } = ada.stat(path)
    for (const [session, other] of [
      [operator, '/other'],
      [ada, '/Projects/lab/Models'],
    ] as const) {
      t.throws(() => session.remove(path, true), refused)
      t.throws(() => session.remove(inodePath(id), true), refused)
      t.throws(() => session.rename(path, `${path}2`), refused)
      for (const mode of [RENAME.replace, RENAME.exchange])
        t.throws(() => session.rename(other, path, mode), refused)
    }
  }
  t.throws(() => ada.mkdirs('/Projects/lab/new/deep'), { message: /hopbine dataset/ })
})
