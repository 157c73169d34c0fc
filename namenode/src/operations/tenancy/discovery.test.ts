import {
  createTagSchema,
  deleteDataset,
  deleteTagSchema,
  setTag,
  updateDataset,
} from '@hopbine/common/protocol/datasets.ts'
import {
  answerRequest,
  getProject,
  listRequests,
  requestAccess,
  search,
} from '@hopbine/common/protocol/projects.ts'
import t from 'tap'
import { FIRST_PAGE, GENOMES, openProjectShard } from '../../testing/test-projects.ts'

t.test('a search finds names, descriptions and tags, of what the caller may know now', async t => {
  const { as, ada, bob, genomes, share } = openProjectShard(t)
  const found = (words: string) =>
    bob
      .read(search, { words, ...FIRST_PAGE })
      .items.map(hit => `${hit.project}/${hit.dataset} ${hit.hasAccess}`)
  t.throws(() => ada.write(setTag, { ...genomes, name: 'species', value: '1' }), { code: 'NOT_FOUND' })
  as('admin').write(createTagSchema, { name: 'species', schema: '{"type":"string"}' })
  t.throws(() => ada.write(setTag, { ...genomes, name: 'species', value: '{' }), { code: 'INVALID_ARGUMENT' })
  for (const value of ['"mouse"', '"zebrafish"']) ada.write(setTag, { ...genomes, name: 'species', value })
  t.same([found('sequenc'), found('zebra')], [['lab/ false'], []])
  ada.write(updateDataset, { ...genomes, isSearchable: true, description: 'Reads from Malmö' })
  t.same([found('zebra malmo'), found('mouse')], [['lab/genomes false'], []])
  share('READ_ONLY')
  t.same(found('genomes'), ['lab/genomes true'])
  for (const words of ['"', 'x OR genomes', 'NEAR(', '*', '\0', 'name:'])
    t.same(found(words), [], JSON.stringify(words))
  t.throws(() => as('admin').write(deleteTagSchema, { name: 'species' }), { code: 'NOT_EMPTY' })
  ada.write(deleteDataset, genomes)
  t.same(found('genomes'), [])
  as('admin').write(deleteTagSchema, { name: 'species' })
})

t.test('a request to join is answered once, by the project that was asked', async t => {
  const { as, ada, bob, lab, shop } = openProjectShard(t)
  const ask = () => as('bob').write(requestAccess, { project: 'lab', message: 'may I?' })
  const answer = { requestId: ask().id, isGranted: true, answer: 'welcome' }
  t.throws(ask, { code: 'ALREADY_EXISTS' })
  t.throws(() => bob.write(answerRequest, { projectId: shop, ...answer }), { code: 'NOT_FOUND' })
  ada.write(answerRequest, { projectId: lab, ...answer })
  t.throws(() => ada.write(answerRequest, { projectId: lab, ...answer }), { code: 'ALREADY_EXISTS' })
  t.equal(as('bob').read(getProject, { name: 'lab' }).role, 'scientist')
  t.match(bob.read(listRequests, { projectId: 0, ...FIRST_PAGE }).items, [
    { state: 'granted', answer: 'welcome' },
  ])
})

t.test("a Data Owner's request for a searchable dataset ends in an accepted share", async t => {
  const { ada, bob, lab, shop, genomes } = openProjectShard(t)
  const ask = () =>
    bob.write(requestAccess, {
      project: 'lab',
      share: { dataset: 'genomes', forProjectId: shop },
      message: '',
    })
  t.throws(ask, { code: 'NOT_FOUND' })
  ada.write(updateDataset, { ...genomes, isSearchable: true })
  ada.write(answerRequest, { projectId: lab, requestId: ask().id, isGranted: true, answer: '' })
  t.same(bob.names(GENOMES), ['a'])
})
