import {
  getProjectQuota,
  release,
  reserve,
  setProjectQuota,
  settle,
  usageHistory,
} from '@hopbine/common/protocol/ledger.ts'
import { REMOVE, remove } from '@hopbine/common/protocol/metadata.ts'
import t from 'tap'
import { FIRST_PAGE, GENOMES, openProjectShard } from '../../testing/test-projects.ts'
import { needsTending, tendProjects } from './tend-projects.ts'

t.test('each resource is given out to its limit and not one more', async t => {
  const { as, operator, lab: projectId } = openProjectShard(t)
  const take = () =>
    as('sam').write(reserve, { projectId, purpose: 'job', cpuSeconds: 1, memoryBytes: 1, gpus: 1 })
  for (const resource of ['cpuSeconds', 'memoryBytes', 'gpus', 'executions']) {
    as('admin').write(setProjectQuota, { projectId, limits: { [resource]: 2 } })
    const taken = [take(), take()]
    t.throws(take, { code: 'COMPUTE_QUOTA_EXCEEDED', details: { resource } })
    for (const one of taken) operator.write(release, { projectId, ...one })
    operator.write(setProjectQuota, { projectId, limits: { [resource]: -1 } })
  }
})

t.test('the runtime settles once, within what was reserved; only CPU seconds stay used', async t => {
  const { ada, operator, lab: projectId } = openProjectShard(t)
  const wanted = { projectId, purpose: '', cpuSeconds: 100, memoryBytes: 5, gpus: 1 }
  t.throws(() => ada.write(reserve, { ...wanted, gpus: -1 }), { code: 'INVALID_ARGUMENT' })
  const one = { projectId, ...ada.write(reserve, wanted) }
  t.throws(() => ada.write(settle, { ...one, cpuSeconds: 0 }), { code: 'ACCESS_DENIED' })
  t.throws(() => ada.write(release, one), { code: 'ACCESS_DENIED' })
  t.throws(() => operator.write(settle, { ...one, cpuSeconds: 101 }), { code: 'INVALID_ARGUMENT' })
  operator.write(settle, { ...one, cpuSeconds: 40 })
  t.throws(() => operator.write(settle, { ...one, cpuSeconds: 40 }), { code: 'NOT_FOUND' })
  t.same(ada.read(getProjectQuota, { projectId }).used, {
    bytes: 6,
    names: 8,
    cpuSeconds: 40,
    memoryBytes: 0,
    gpus: 0,
    executions: 0,
  })
})

t.test('files without a name are no way around the quota', async t => {
  const { ada, operator, lab: projectId } = openProjectShard(t)
  operator.write(setProjectQuota, { projectId, limits: { bytes: 100 } })
  const grow = (name: string): void => {
    const { id } = ada.create(`${GENOMES}/${name}`)
    ada.write(remove, { path: `${GENOMES}/${name}`, recursive: false, only: REMOVE.any, keepOpen: [id] })
    ada.commit(id, [], 60)
  }
  grow('b')
  t.throws(() => grow('c'), { code: 'SPACE_QUOTA_EXCEEDED' })
  t.throws(() => ada.create(`${GENOMES}/d`, { content: 'x'.repeat(60) }), { code: 'SPACE_QUOTA_EXCEEDED' })
})

t.test('usage is noted once an hour', async t => {
  const { shard, ada, lab: projectId } = openProjectShard(t)
  for (const name of ['b', 'c']) {
    t.notOk(needsTending(shard.state, shard.time.host.clock.wall().seconds))
    ada.create(`${GENOMES}/${name}`, { content: 'x' })
    shard.time.advance(3_600_000)
    shard.own(tendProjects, {})
    shard.own(tendProjects, {})
  }
  t.same(
    ada.read(usageHistory, { projectId, ...FIRST_PAGE }).items.map(({ used }) => used.bytes),
    [7, 8],
  )
})
