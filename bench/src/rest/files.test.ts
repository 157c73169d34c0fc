import { execFile } from 'node:child_process'
import { hash } from 'node:crypto'
import { once } from 'node:events'
import { readFile, readlink, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { finished } from 'node:stream/promises'
import { promisify } from 'node:util'
import { readAudit } from '@hopbine/common/protocol/audit.ts'
import * as datasets from '@hopbine/common/protocol/datasets.ts'
import t from 'tap'
import { bootPlatform } from '../cluster/platform.ts'
import { patternAt } from '../integration/content.ts'
import { query, Workplace } from './workplace.ts'

const MIB = 1024 * 1024
const LARGE = patternAt(0, 3 * MIB + 17)
const run = promisify(execFile)

const platform = await bootPlatform({ logLevel: 'error' })
t.teardown(() => platform.stop())
const lab = await Workplace.open(platform, 'lab')
const { api } = lab

const content = (path: string) => `/files/content${query({ path })}`
const namesIn = async (path: string, place = lab) =>
  (await place.api.ok<{ items: { name: string }[] }>('GET', `/files${query({ path })}`)).items.map(
    ({ name }) => name,
  )

/** An archive made by Python's zipfile, which writes whatever it is told to. */
async function zipOf(statements: string): Promise<Buffer> {
  const program = [
    'import io, sys, zipfile',
    'b = io.BytesIO()',
    "z = zipfile.ZipFile(b, 'w', zipfile.ZIP_DEFLATED)",
    statements,
    'z.close()',
    'sys.stdout.buffer.write(b.getvalue())',
  ].join('\n')
  return (await run('python3', ['-c', program], { encoding: 'buffer' })).stdout
}

async function unzipIn(place: Workplace, archive: Buffer | string) {
  await place.put('Resources/in.zip', archive, { overwrite: true })
  return place.api.send('POST', '/files/unzip', { from: 'Resources/in.zip', to: 'Resources/out' })
}

async function shareModels(owner: Workplace, target: Workplace): Promise<void> {
  await owner.fs.call(datasets.shareDataset, {
    projectId: owner.project.id,
    dataset: 'Models',
    target: target.project.name,
    permission: 'READ_ONLY',
  })
  await target.fs.call(datasets.acceptShare, {
    projectId: target.project.id,
    dataset: `${owner.project.name}::Models`,
  })
}

t.test('what is uploaded is listed in pages and comes back the same', async t => {
  for (const [name, bytes] of Object.entries({
    a: LARGE,
    b: Buffer.alloc(0),
    'ü 猫"\n.html': Buffer.from('<p>'),
  })) {
    const path = `Jupyter/new/${name}`
    t.match(await lab.put(path, bytes, { sha256: hash('sha256', bytes) }), {
      status: 201,
      body: { name, path, size: bytes.length },
    })
    t.ok(bytes.equals(await lab.download(content(path))))
  }
  t.same(await namesIn('Jupyter'), ['new'], 'without the staging folder')
  t.match(await api.ok('GET', '/files?path=Jupyter/new&limit=2'), { items: { length: 2 }, next: 'b' })
  t.match(await api.ok('GET', '/files?path=Jupyter/new&limit=2&after=b'), {
    items: [{ size: 3 }],
    next: undefined,
  })
  t.match(await api.ok('GET', '/files/stat?path=Jupyter/new'), { kind: 'directory', owner: 'lab__lab' })
  t.ok((await namesIn('')).includes('Resources'))
  t.equal(await api.status('GET', '/files?path=Jupyter/new/a'), 409)
  t.equal(await api.status('GET', content('Jupyter/new')), 409)
  t.equal(await api.status('POST', '/files/mkdir', { path: 'Nowhere/x' }), 404)
  t.equal(
    await api.with({ 'content-type': 'application/json' }).status('PUT', content('Logs/j'), '{ no'),
    201,
  )
})

t.test('a download takes ranges and conditions, and is never shown as a page', async t => {
  await lab.write({ 'Logs/digits': '0123456789' })
  const get = (headers: Record<string, string>) => api.with(headers).send('GET', content('Logs/digits'))
  const { headers } = await api.send('HEAD', content('Logs/digits'))
  t.match(Object.fromEntries(headers), {
    'content-length': '10',
    'content-disposition': /^attachment/,
    'x-content-type-options': 'nosniff',
  })
  const etag = String(headers.get('etag'))
  t.has(await get({ range: 'bytes=2-4', 'if-range': etag }), { status: 206, body: '234' })
  t.equal((await get({ range: 'bytes=-3' })).headers.get('content-range'), 'bytes 7-9/10')
  t.has(await get({ range: 'bytes=10-' }), { status: 416, body: { code: 'BAD_RANGE' } })
  t.has(await get({ 'if-none-match': etag }), { status: 304 })
  await lab.put('Logs/digits', 'abcdefghij', { overwrite: true })
  t.has(await get({ range: 'bytes=2-4', 'if-range': etag }), { status: 200, body: 'abcdefghij' })
})

t.test('a preview cuts text between characters and encodes anything else', async t => {
  await lab.write({ 'Logs/text': '猫と犬', 'Logs/binary': Buffer.from([0xff, 0, 1]) })
  const look = (rest: string) => api.ok('GET', `/files/preview?path=Logs/${rest}`)
  t.same(await look('text&bytes=5'), { encoding: 'utf-8', content: '猫', size: 9, isTruncated: true })
  t.has(await look('text&bytes=5&end=tail'), { content: '犬' })
  t.has(await look('binary'), { encoding: 'base64', content: '/wAB', isTruncated: false })
})

t.test('a tree is copied, also into itself, and moved', async t => {
  await lab.write({ 'Models/tree/sub/large': LARGE, 'Models/tree/small': 'small' })
  await api.ok('POST', '/files/copy', { from: 'Models/tree', to: 'Models/tree/again' })
  await api.ok('POST', '/files/move', { from: 'Models/tree/again', to: 'Logs/deep/moved' })
  t.same(await namesIn('Logs/deep/moved'), ['small', 'sub'])
  t.ok((await lab.read('Logs/deep/moved/sub/large'))?.equals(LARGE))
  const onto = { from: 'Models/tree/small', to: 'Logs/deep/moved/sub/large' }
  t.equal(await api.status('POST', '/files/copy', onto), 409)
  t.equal(await api.status('POST', '/files/move', onto), 409)
  t.has(await api.ok('POST', '/files/copy', { ...onto, overwrite: true }), { size: 5 })
  await api.ok('POST', '/files/copy', { from: 'Models', to: 'Models/all' })
  t.same(await namesIn('Models/all'), ['tree'])
})

t.test('archives are read by tar and by Python, and unzip undoes zip', async t => {
  const long = `${'é'.repeat(100)}/large`
  await lab.write({ [`Experiments/run/${long}`]: LARGE, 'Experiments/run/empty': '' })
  await lab.fs.setPermission(lab.at('Experiments/run/empty'), 0o755)
  await api.ok('POST', '/files/zip', { from: 'Experiments/run', to: 'Logs/run.zip' })
  for (const [to, inside] of [
    ['Logs/run', ''],
    ['Logs/other', '/run'],
  ]) {
    await api.ok('POST', '/files/unzip', { from: 'Logs/run.zip', to })
    t.ok((await lab.read(`${to}${inside}/${long}`))?.equals(LARGE))
  }
  await lab.fs.createSymlink('empty', lab.at('Experiments/run/link'))
  const cwd = platform.cluster.home
  for (const format of ['tar', 'zip'])
    await writeFile(
      join(cwd, `a.${format}`),
      await lab.download(`/files/archive?path=Experiments/run&format=${format}`),
    )
  await run('tar', ['xf', 'a.tar'], { cwd })
  await run('python3', ['-m', 'zipfile', '-e', 'a.zip', 'zip'], { cwd })
  for (const top of ['run', 'zip/run']) t.ok(LARGE.equals(await readFile(join(cwd, top, long))))
  t.equal(await readlink(join(cwd, 'run/link')), 'empty')
  t.ok((await stat(join(cwd, 'run/empty'))).mode & 0o100)
})

t.test('only two large zip archives are made at a time', async t => {
  await lab.write({ 'Logs/many/0': '' })
  await lab.fs.truncate(lab.at('Logs/many/0'), 2 ** 39)
  await Promise.all(Array.from({ length: 1000 }, (_, at) => lab.fs.mkdir(lab.at(`Logs/many/d${at}`))))
  const requests = [1, 2, 3].map(() => lab.begin('GET', '/files/archive?path=Logs/many').end())
  const answers = await Promise.all(requests.map(request => once(request, 'response')))
  t.same(answers.map(([response]) => response.destroy().statusCode).sort(), [200, 200, 429])
  await api.ok('DELETE', '/files?path=Logs/many&permanent=true')
})

t.test('odd names and times break neither archives nor listings', async t => {
  const path = String.raw`Logs/odd/..\..\evil`
  await lab.write({ [path]: '' })
  await lab.fs.setTimes(lab.at(path), { mtime: { seconds: 2 ** 50, nanos: 0 } })
  t.ok((await lab.download('/files/archive?path=Logs/odd')).includes('odd/.._.._evil'))
  t.equal(await api.status('GET', '/files/archive?path=Logs/odd&format=tar'), 200)
  t.equal(await lab.hopsworks.status('GET', '/dataset/Logs/odd?action=listing'), 200)
})

t.test('what is deleted waits in the trash until it is restored, purged or too old', async t => {
  const TRASH = '/datasets/Resources/trash'
  const discard = async (text: string) => {
    await lab.write({ 'Resources/a/b/note': text })
    return (await api.ok('DELETE', '/files?path=Resources/a/b')).trashId
  }
  const old = await discard('old')
  await lab.fs.setTimes(lab.at(`Resources/.trash/${old}`), { mtime: 0 })
  const [first, second, third] = [await discard('first'), await discard('second'), await discard('third')]
  await api.ok('DELETE', '/files?path=Resources/a&permanent=true')
  t.has(await api.ok('GET', `${TRASH}?limit=1`), {
    items: [{ id: first, file: { path: 'Resources/a/b' } }],
    next: first,
  })
  t.equal(await api.status('POST', `/datasets/Logs/trash/${first}/restore`, {}), 404)
  await api.ok('POST', `${TRASH}/${first}/restore`, {})
  t.equal(await api.status('POST', `${TRASH}/${second}/restore`, {}), 409)
  await api.ok('POST', `${TRASH}/${second}/restore`, { to: 'Resources/a/c' })
  t.same([await lab.text('Resources/a/b/note'), await lab.text('Resources/a/c/note')], ['first', 'second'])
  await api.ok('DELETE', `${TRASH}/${third}`)
  t.same(await api.ok('GET', TRASH), { items: [] })
  await api.ok('DELETE', '/files?path=Resources/a')
  await api.ok('DELETE', TRASH)
  t.has(await lab.fs.getContentSummary(lab.at('Resources')), { files: 0 })
})

t.test('tags obey their schema and move with the file', async t => {
  await platform.operator.call(datasets.createTagSchema, { name: 'year', schema: '{"type":"integer"}' })
  await lab.write({ 'Logs/tagged': '' })
  t.equal(await api.status('PUT', '/files/tags/year?path=Logs/tagged', { value: 'last' }), 400)
  t.equal(await api.status('PUT', '/files/tags/other?path=Logs/tagged', { value: 1 }), 404)
  await api.ok('PUT', '/files/tags/year?path=Logs/tagged', { value: 2026 })
  await api.ok('POST', '/files/move', { from: 'Logs/tagged', to: 'Logs/renamed' })
  t.same(await api.ok('GET', '/files/tags?path=Logs/renamed'), { items: [{ name: 'year', value: 2026 }] })
  await api.ok('DELETE', '/files/tags/year?path=Logs/renamed')
  t.same(await api.ok('GET', '/files/tags?path=Logs/renamed'), { items: [] })
})

t.test("a share is read under the owner's audit, and its end cuts a download off", async t => {
  const owner = await Workplace.open(platform, 'lender')
  const projectId = owner.project.id
  await owner.write({ 'Models/huge': '' })
  await owner.fs.truncate(owner.at('Models/huge'), 1024 * MIB)
  await shareModels(owner, lab)
  t.same(await namesIn('shared-datasets/lender/Models'), ['huge'])
  const [response] = await once(lab.begin('GET', content('lender::Models/huge')).end(), 'response')
  t.equal(response.statusCode, 200)
  await owner.fs.call(datasets.unshareDataset, { projectId, dataset: 'Models' })
  await t.rejects(finished(response.resume()), { code: 'ECONNRESET' })
  const { items } = await owner.fs.call(readAudit, {
    projectId,
    after: 0,
    max: 0,
    newestFirst: false,
    action: 'download',
  })
  t.has(items, [{ principal: 'lab__lab', object: '/Projects/lender/Models/huge' }])
})

t.test('a sandboxed dataset takes uploads and has a trash, and nothing leaves it', async t => {
  await lab.fs.call(datasets.createDataset, { projectId: lab.project.id, name: 'Vault', isSandboxed: true })
  t.has(await lab.put('Vault/in/a.zip', await zipOf("z.writestr('a', 'secret')")), { status: 201 })
  for (const way of ['content', 'preview', 'archive'])
    t.equal(await api.status('GET', `/files/${way}?path=Vault/in/a.zip`), 403, way)
  for (const way of ['copy', 'move', 'zip', 'unzip'])
    t.equal(
      await api.status('POST', `/files/${way}`, { from: 'Vault/in/a.zip', to: 'Resources/leak' }),
      403,
      way,
    )
  const { trashId } = await api.ok('DELETE', '/files?path=Vault/in')
  const restore = `/datasets/Vault/trash/${trashId}/restore`
  t.equal(await api.status('POST', restore, { to: 'Resources/leak' }), 403)
  t.equal(await api.status('POST', restore, {}), 201)
})

t.test('a key that may only add can neither read nor destroy', async t => {
  const { token } = await lab.user.api.ok<{ token: string }>('POST', '/keys', {
    name: 'add',
    scopes: ['DATASET_CREATE'],
  })
  const adder = api.bearing(token)
  t.equal(await adder.status('PUT', content('Logs/kept'), 'kept'), 201)
  t.equal(await adder.status('PUT', `${content('Logs/kept')}&overwrite=true`, ''), 403)
  for (const way of ['copy', 'move', 'zip']) {
    t.equal(await adder.status('POST', `/files/${way}`, { from: 'Logs/kept', to: 'Logs/x' }), 403)
    t.has(
      await lab.hopsworks
        .bearing(token)
        .send('POST', `/dataset/Logs/kept?action=${way}&destination_path=Logs/x`),
      { body: { errorCode: 320004 } },
    )
  }
})

t.test(
  'traversal in any path-carrying field reaches no other project, even for a member of both',
  async t => {
    const victim = await Workplace.open(platform, 'victim')
    await victim.invite(lab.user, 'owner')
    await victim.write({ 'Models/secret': 'secret' })
    await lab.write({ 'Logs/own': 'own', 'Logs/gone': '' })
    await lab.fs.createSymlink('../../victim', lab.at('Logs/up'))
    await lab.fs.createSymlink('/Projects/victim', lab.at('Logs/root'))
    const { trashId } = await api.ok('DELETE', '/files?path=Logs/gone')
    const { id } = await victim.fs.getFileStatus(victim.at('Models'))
    const before = await victim.fs.getContentSummary(victim.at(''))
    const ways = [
      '../victim',
      'Logs/../../victim',
      'Logs/./..//../victim',
      '%2e%2e/victim',
      '..%2fvictim',
      '..\\victim',
      '/Projects/victim',
      'shared-datasets/victim',
      '..::victim',
      'Logs/\0/victim',
      'Logs/up',
      'Logs/root',
      `Logs/${'x'.repeat(256)}`,
      'Logs/.trash',
      'lab::Logs/.uploads',
    ]
    for (const directory of [
      ...ways.map(way => `${way}/Models`),
      'victim::Models',
      `/.reserved/.inodes/${id}`,
    ]) {
      const [path, to] = [`${directory}/secret`, `${directory}/planted`]
      const segment = encodeURIComponent(path)
      const answers = await Promise.all([
        ...['/stat', '/content', '/preview', '/archive', '/tags'].map(route =>
          api.send('GET', `/files${route}${query({ path })}`),
        ),
        ...['copy', 'move', 'zip'].flatMap(action => [
          api.send('POST', `/files/${action}`, { from: path, to: 'Logs/loot' }),
          api.send('POST', `/files/${action}`, { from: 'Logs/own', to }),
          lab.hopsworks.send('POST', `/dataset/Logs/own${query({ action, destination_path: to })}`),
        ]),
        api.send('GET', `/files${query({ path: directory })}`),
        api.send('DELETE', `/files${query({ path })}`),
        api.send('POST', '/files/mkdir', { path: to }),
        api.send('POST', `/datasets/Logs/trash/${trashId}/restore`, { to }),
        api.send('DELETE', `/datasets/Logs/trash/${segment}`),
        api.send('DELETE', `/datasets/${encodeURIComponent(directory)}/trash`),
        lab.put(to, 'x'),
        lab.beginUpload(0, { path: to }),
        lab.sendChunk(directory, 'x', { flowFilename: 'planted' }),
        lab.sendChunk('Logs', 'x', { flowFilename: to }),
        lab.sendChunk('Logs', 'x', { flowFilename: 'planted', flowRelativePath: `../${to}` }),
        lab.hopsworks.send('GET', `/dataset/download/with_auth/${segment}`),
        lab.hopsworks.send('DELETE', `/dataset/${segment}`),
      ])
      t.same(
        answers.filter(({ status }) => status < 400 || status >= 500),
        [],
        JSON.stringify(directory.slice(0, 40)),
      )
    }
    t.equal(await lab.hopsworks.status('GET', '/dataset/%c0%ae%c0%ae%2Fvictim'), 400, 'overlong UTF-8')
    t.same(await victim.fs.getContentSummary(victim.at('')), before)
  },
)

t.test("symlink escape: a scientist's links make an owner neither copy nor sweep anything else", async t => {
  const place = await Workplace.open(platform, 'links')
  const scientist = await place.invite(lab.user, 'scientist')
  await place.write({ 'Models/secret': 'top secret', 'Resources/code/old': '' })
  await scientist.fs.createSymlink('../../Models/secret', place.at('Resources/code/link'))
  await place.api.ok('POST', '/files/copy', { from: 'Resources/code', to: 'Jupyter/code' })
  t.has(await place.api.ok('GET', '/files/stat?path=Jupyter/code/link'), { kind: 'symlink' })
  t.notOk((await place.download('/files/archive?path=Resources&format=tar')).includes('top secret'))
  await place.fs.setTimes(place.at('Resources/code/old'), { mtime: 0 })
  await scientist.fs.createSymlink('code', place.at('Resources/.uploads'))
  t.has(await place.put('Resources/new', ''), { body: { code: 'NOT_A_DIRECTORY' } })
  t.equal(await place.text('Resources/code/old'), '')
})

t.test('zip slip: an archive with an entry that escapes, links or lies is refused whole', async t => {
  const place = await Workplace.open(platform, 'slip')
  for (const [statements, message] of [
    ["z.writestr('../../evil', 'x')", /leads out|Unsafe/],
    ["z.writestr('/evil', 'x')", /leads out|Unsafe/],
    [String.raw`z.writestr('a\\..\\..\\evil', 'x')`, /leads out|Unsafe/],
    ["z.writestr('link', '..'); z.filelist[1].external_attr = 0o120777 << 16", /symbolic link/],
    ["z.writestr('good/below', 'x')", /both a file and a directory/],
    ["z.writestr('a/' * 100 + 'a', 'x')", /deep/],
    ["z.writestr('a', 'x'); z.filelist[1].CRC = 1", /not a sound zip/],
  ] as const) {
    t.match(
      await unzipIn(place, await zipOf(`z.writestr('good', 'x'); ${statements}`)),
      { status: 400, body: { message } },
      statements,
    )
  }
  t.has(await unzipIn(place, 'no archive at all, however long it is'), { status: 400 })
  t.same([await namesIn('Resources', place), await place.staged()], [['in.zip'], 0])
})

t.test('zip bomb: neither true nor false sizes get past the quota', async t => {
  const place = await Workplace.open(platform, 'bomb')
  const zeros = "z.writestr('zeros', bytes(8 << 20))"
  t.match(await unzipIn(place, await zipOf(`${zeros}; z.filelist[0].file_size = 300 << 20`)), {
    body: { message: /200 times/ },
  })
  await place.limit({ bytes: MIB, names: 50 })
  t.has(await unzipIn(place, await zipOf(zeros)), { body: { code: 'SPACE_QUOTA_EXCEEDED' } })
  const understated = await zipOf(`${zeros}; z.filelist[0].file_size = 10`)
  // The entry's own header tells the same lie as the directory.
  understated.writeUInt32LE(10, 22)
  t.has(await unzipIn(place, understated), { status: 400 })
  t.has(await unzipIn(place, await zipOf("for n in range(30): z.writestr(f'{n}/a', '')")), {
    body: { code: 'NAME_QUOTA_EXCEEDED' },
  })
  t.same([await namesIn('Resources', place), await place.staged()], [['in.zip'], 0])
})
