/** The compatible routes that the Python client has no call for; hopsworks-client.test.ts has the others. */
import { createTagSchema } from '@hopbine/common/protocol/datasets.ts'
import { HOPSWORKS_PREFIX } from '@hopbine/platform/hopsworks/api.ts'
import { WHOLE_LIST_MAX } from '@hopbine/platform/hopsworks/conventions.ts'
import t from 'tap'
import { bootPlatform } from '../cluster/platform.ts'
import { RestClient } from '../cluster/rest-client.ts'
import { Workplace } from './workplace.ts'

const platform = await bootPlatform()
t.teardown(() => platform.stop())
const lab = await Workplace.open(platform, 'lab')
const clinic = await Workplace.open(platform, 'clinic')
const anonymous = new RestClient(platform.httpUrl + HOPSWORKS_PREFIX)
const root = anonymous.with({ authorization: `ApiKey ${lab.user.key}` })
const api = lab.hopsworks

async function listed(path: string, options: string) {
  type Listing = { count: number; items: { attributes: { name: string } }[] }
  const { count, items } = await api.ok<Listing>('GET', `/dataset/${path}?action=listing&${options}`)
  return [count, ...items.map(({ attributes }) => attributes.name)]
}

t.test('a form signs in; the session changes name and password, and ends', async t => {
  await platform.addUser('ada', { password: 'the-first-password' })
  const form = anonymous.with({ 'content-type': 'application/x-www-form-urlencoded' })
  const signIn = () =>
    form.send('POST', '/auth/login', 'email=ada%40example.org&password=the-first-password&otp=')
  const session = form.with({ authorization: String((await signIn()).headers.get('authorization')) })
  t.same(await session.ok('GET', '/auth/session'), { data: 'ada@example.org' })
  await session.ok('POST', '/users/profile', 'firstname=Ada&lastname=King&isAdmin=true')
  t.has(await session.ok('GET', '/users/profile'), { lastname: 'King' })
  t.equal(await session.ok('GET', '/auth/isAdmin'), false)
  await session.ok(
    'POST',
    '/users/credentials',
    'oldPassword=the-first-password&newPassword=another-password&confirmedPassword=another-password',
  )
  t.has(await signIn(), { status: 401, body: { errorCode: 160008 } })
  await session.ok('GET', '/auth/logout')
  t.equal(await session.status('GET', '/auth/jwt/session'), 401)
})

t.test('a key is made, narrowed and revoked, and never gains a scope', async t => {
  const { key } = await root.ok<{ key: string }>('POST', '/users/apiKey?name=ci&scope=USER&scope=PROJECT')
  const narrow = anonymous.bearing(key)
  t.equal(await narrow.status('POST', '/users/apiKey?name=wide&scope=DATASET_VIEW'), 403)
  t.equal(await root.status('PUT', '/users/apiKey?name=ci&action=add&scope=ADMIN'), 403)
  await root.ok('PUT', '/users/apiKey?name=ci&action=delete&scope=PROJECT')
  t.same((await root.ok('GET', '/users/apiKey/ci')).scope, ['USER'])
  t.has(await narrow.send('GET', '/project'), { status: 403, body: { errorCode: 320004 } })
  await root.ok('DELETE', '/users/apiKey/ci')
  t.equal(await narrow.status('GET', '/users/apiKey/session'), 401)
  t.has(await root.ok('GET', '/users/apiKey'), { count: 1 })
})

t.test("what is missing, or another project's, is 404 with Hopsworks' number", async t => {
  const own = `/project/${lab.project.id}`
  for (const [path, errorCode] of Object.entries({
    '/project/getProjectInfo/clinic': 150004,
    [`/project/${clinic.project.id}/dataset/Logs`]: 150004,
    [`${own}/dataset/Nothing`]: 110011,
    [`${own}/dataset/Logs%2Fnothing`]: 110008,
    [`${own}/jobs`]: 120004,
    '/users/secrets/nothing': 160048,
    '/variables/constructor': 100050,
  })) {
    t.match(
      await root.send('GET', path),
      { status: 404, body: { errorCode, errorMsg: String, usrMsg: String } },
      path,
    )
  }
  t.equal(await api.status('POST', '/dataset/Logs?action=constructor'), 400)
})

t.test('a project is described, shows its quota, and is deleted', async t => {
  const brief = await Workplace.open(platform, 'brief')
  await brief.limit({ bytes: 100 })
  await brief.write({ 'Logs/a': 'abc' })
  await brief.hopsworks.ok('PUT', '', { description: 'short-lived' })
  t.has(await brief.hopsworks.ok('GET', ''), { description: 'short-lived' })
  t.has(await brief.hopsworks.ok('GET', '/quotas'), { hdfsQuotaInBytes: 100, hdfsUsageInBytes: 3 })
  await brief.hopsworks.ok('POST', '/delete')
  t.equal(await brief.hopsworks.status('GET', ''), 404)
})

t.test('every action on a dataset takes effect in the other project', async t => {
  const act = (method: string, action: string) => api.ok(method, `/dataset/Reads?action=${action}`)
  const answer = (action: string) => clinic.hopsworks.status('POST', `/dataset/lab::Reads?action=${action}`)
  const reads = async () => (await clinic.text('shared-datasets/lab/Reads/README.md')) === '# Reads\n\nRaw\n'
  t.has(await act('POST', 'CREATE&description=Raw&generate_readme=true&permission=READ_ONLY'), {
    permission: 'READ_ONLY',
  })
  t.has(await act('PUT', 'DESCRIPTION&description=Clean'), { description: 'Clean' })
  t.equal(
    await api.status('POST', '/dataset/Reads/README.md?action=SHARE&target_project=clinic'),
    400,
    'a file does not stand for its dataset',
  )
  await act('POST', 'SHARE&target_project=clinic')
  await act('PUT', 'SHARE_PERMISSION&target_project=clinic&permissions=EDITABLE')
  t.has(await clinic.hopsworks.ok('GET', '/dataset?filter_by=accepted:false'), {
    count: 1,
    items: [{ name: 'lab::Reads', permission: 'EDITABLE' }],
  })
  t.same([await answer('REJECT'), await answer('ACCEPT'), await answer('IMPORT')], [204, 404, 404])
  await act('POST', 'PUBLISH')
  for (const end of [
    () => clinic.hopsworks.ok('DELETE', '/dataset/lab::Reads'),
    () => act('POST', 'UNSHARE_ALL'),
    () => act('POST', 'UNPUBLISH'),
  ]) {
    await clinic.hopsworks.ok('POST', '/dataset/Reads?action=IMPORT&target_project=lab')
    t.ok(await reads())
    await end()
    t.notOk(await reads())
  }
  await api.ok('DELETE', '/dataset/Reads')
  t.equal(await api.status('GET', '/dataset/Reads'), 404)
})

t.test('listings are sorted, filtered and paged; files are previewed', async t => {
  await lab.write({ 'Logs/c': '0123456789', 'Logs/a.txt': 'ab', 'Logs/b': '' })
  t.same(await listed('Logs', 'sort_by=ID:asc'), [3, 'c', 'a.txt', 'b'])
  t.same(await listed('Logs', 'sort_by=NAME:desc&offset=1&limit=1'), [3, 'b'])
  t.same(await listed('Logs', 'filter_by=size_lt:9&filter_by=name_neq:b'), [1, 'a.txt'])
  t.equal(await api.status('GET', '/dataset/Logs?action=listing&filter_by=colour:red'), 400)
  t.has(await api.ok('GET', '/dataset/Logs/a.txt?action=blob'), { preview: { type: 'text', content: 'ab' } })
  t.equal(await api.status('DELETE', '/dataset/Logs/c?action=CORRUPTED'), 400)
  t.equal(await api.status('DELETE', '/dataset/Logs/b?action=CORRUPTED'), 204)
})

t.test('a directory too large to sort is paged by name', async t => {
  await lab.put('Models/last', '')
  const names = Array.from({ length: WHOLE_LIST_MAX }, (_, at) => String(at).padStart(5, '0'))
  for (let at = 0; at < names.length; at += 500)
    await Promise.all(names.slice(at, at + 500).map(name => lab.fs.mkdir(lab.at(`Models/${name}`))))
  t.same(await listed('Models', `sort_by=ID:asc&offset=${names.length - 1}`), [
    names.length + 1,
    names.at(-1),
    'last',
  ])
  t.equal(await api.status('GET', '/dataset/Models?action=listing&sort_by=SIZE:desc'), 400)
})

t.test('tags are set and removed in bulk; one bad value sets none', async t => {
  for (const name of ['a', 'b'])
    await platform.operator.call(createTagSchema, { name, schema: '{"type":"integer"}' })
  const set = (value: string) =>
    api.status('PUT', '/dataset/tags/bulk/Jupyter', {
      items: [
        { name: 'a', value: '1' },
        { name: 'b', value },
      ],
    })
  const count = async () => (await api.ok('GET', '/dataset/tags/all/Jupyter')).count
  t.same([await set('two'), await count(), await set('2'), await count()], [400, 0, 200, 2])
  await api.ok('DELETE', '/dataset/tags/all/Jupyter')
  t.equal(await count(), 0)
  t.same(await root.ok('GET', '/tags/a'), { name: 'a', value: '{"type":"integer"}' })
  t.equal(await root.status('DELETE', '/tags/a'), 403)
})
