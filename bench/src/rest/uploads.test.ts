import { hash } from 'node:crypto'
import { once } from 'node:events'
import type { ClientRequest } from 'node:http'
import { connect } from 'node:net'
import { setTimeout as pause } from 'node:timers/promises'
import { setMemberRole } from '@hopbine/common/protocol/projects.ts'
import t from 'tap'
import { Upload } from 'tus-js-client'
import { bootPlatform } from '../cluster/platform.ts'
import { patternAt } from '../integration/content.ts'
import { query, Workplace } from './workplace.ts'

const MIB = 1024 * 1024
const LARGE = patternAt(0, 3 * MIB + 17)
const TUS = { 'tus-resumable': '1.0.0' }
const TRANSFERS = 8

const platform = await bootPlatform({ platform: { limits: { transfersPerAccount: TRANSFERS } } })
t.teardown(() => platform.stop())
const lab = await Workplace.open(platform, 'lab')

const patchHeaders = (offset: number) => ({
  ...TUS,
  'content-type': 'application/offset+octet-stream',
  'upload-offset': String(offset),
})
const begin = async (bytes: number, metadata: Record<string, string>, place = lab) =>
  `/uploads/${(await place.beginUpload(bytes, metadata)).body.id}`
const patch = (upload: string, offset: number, bytes: string | Buffer, api = lab.api) =>
  api.with(patchHeaders(offset)).status('PATCH', upload, bytes)

async function offsetOf(upload: string): Promise<number | undefined> {
  const { status, headers } = await lab.api.with(TUS).send('HEAD', upload)
  return status === 204 ? Number(headers.get('upload-offset')) : undefined
}

async function until(holds: () => Promise<boolean>): Promise<void> {
  while (!(await holds())) await pause(20)
}

/** Sends the first MiB of LARGE, and waits until the service is writing it. */
async function stall(request: ClientRequest, place = lab): Promise<ClientRequest> {
  const before = await place.staged()
  request.write(LARGE.subarray(0, MIB))
  await until(async () => (await place.staged()) > before)
  return request
}

const breakOff = (request: ClientRequest) => once(request.destroy(), 'error')

async function statusOf(request: ClientRequest): Promise<number> {
  const [response] = await once(request, 'response')
  return response.resume().statusCode
}

t.test('a file is replaced in one step, and not by an upload that fails', async t => {
  const replacing = () => stall(lab.begin('PUT', '/files/content?path=Resources/a&overwrite=true'))
  await lab.put('Resources/a', 'old')
  t.has(await lab.put('Resources/a', LARGE), { status: 409 })
  t.has(await lab.put('Resources/a', LARGE, { overwrite: true, sha256: hash('sha256', '') }), { status: 460 })
  await breakOff(await replacing())
  await until(async () => (await lab.staged()) === 0)
  const request = await replacing()
  t.equal(await lab.text('Resources/a'), 'old')
  t.equal(await statusOf(request.end(LARGE.subarray(MIB))), 201)
  t.ok((await lab.read('Resources/a'))?.equals(LARGE))
})

t.test('tus-js-client goes on after the service was restarted, and no byte is written twice', async t => {
  const options = {
    endpoint: `${lab.url}/uploads`,
    headers: { authorization: `Bearer ${lab.user.key}` },
    metadata: { path: 'Resources/tus/é', sha256: hash('sha256', LARGE) },
    chunkSize: MIB,
  }
  const uploadUrl = await new Promise<string | null>((resolve, onError) => {
    const upload: Upload = new Upload(LARGE, {
      ...options,
      onError,
      onChunkComplete: () => resolve(upload.abort().then(() => upload.url)),
    })
    upload.start()
  })
  const [data] = await Array.fromAsync(lab.fs.glob(lab.at('Resources/.uploads/*/data')))
  const written = await lab.fs.getFileBlockLocations(String(data?.path))
  t.has(written, [{ length: MIB }])
  t.equal(await lab.read('Resources/tus/é'), undefined)
  await platform.restartService()
  await new Promise((onSuccess, onError) =>
    new Upload(LARGE, { ...options, uploadUrl, onSuccess, onError }).start(),
  )
  t.ok((await lab.read('Resources/tus/é'))?.equals(LARGE))
  t.has(await lab.fs.getFileBlockLocations(lab.at('Resources/tus/é')), written)
  t.equal(await lab.staged(), 0)
})

t.test('of a request that breaks off, what came is kept', async t => {
  const upload = await begin(LARGE.length, { path: 'Resources/broken' })
  await breakOff(await stall(lab.begin('PATCH', upload, patchHeaders(0))))
  await until(async () => (await offsetOf(upload)) !== 0)
  const offset = Number(await offsetOf(upload))
  t.equal(await patch(upload, offset, LARGE.subarray(offset)), 204)
  t.ok((await lab.read('Resources/broken'))?.equals(LARGE))
})

t.test('a request that hangs neither holds up its retry nor spoils it', async t => {
  const upload = await begin(2 * MIB, { path: 'Resources/retried' })
  const hanging = await stall(lab.begin('PATCH', upload, patchHeaders(0)))
  const outcome = statusOf(hanging)
  t.equal(await patch(upload, 0, 'abc'), 204)
  hanging.end()
  t.equal(await outcome, 409)
  t.equal(await offsetOf(upload), 3)
  await lab.api.with(TUS).ok('DELETE', upload)
  t.same([await offsetOf(upload), await lab.staged()], [undefined, 0])
})

t.test('replay, overlap, gap, oversize, a wrong checksum and finishing twice change nothing', async t => {
  const upload = await begin(6, { path: 'Resources/six', overwrite: 'true' })
  const checked = lab.api.with({ 'upload-checksum': `sha1 ${hash('sha1', 'def', 'base64')}` })
  t.equal(await patch(upload, 0, 'abc'), 204)
  for (const offset of [0, 2, 4]) t.equal(await patch(upload, offset, 'X'), 409)
  t.equal(await patch(upload, 3, LARGE), 413)
  t.equal(await patch(upload, 3, 'XXX', checked), 460)
  t.equal(await patch(upload, 3, 'def', checked), 204)
  t.equal(await offsetOf(upload), 6, 'a client that missed the answer learns that it is done')
  for (const offset of [0, 3, 6]) t.equal(await patch(upload, offset, 'XXX'), 409)
  t.equal(await lab.api.with(TUS).status('DELETE', upload), 404)
  const wrong = await begin(1, { path: 'Resources/six', overwrite: 'true', sha256: hash('sha256', 'a') })
  t.equal(await patch(wrong, 0, 'b'), 460)
  t.same([await lab.text('Resources/six'), await lab.staged()], ['abcdef', 0])
})

t.test('tus: capabilities, versions, content types, metadata and empty files', async t => {
  t.match((await lab.api.send('OPTIONS', '/uploads')).headers.get('tus-extension'), 'checksum')
  const upload = await begin(0, { path: 'Resources/empty' })
  t.equal(await lab.text('Resources/empty'), '')
  t.equal(await lab.api.with({ 'tus-resumable': '0.2.2' }).status('HEAD', upload), 412)
  t.equal(await lab.api.with({ ...TUS, 'upload-offset': '0' }).status('PATCH', upload, 'text'), 415)
  t.match(await lab.beginUpload(1, { filename: 'a' }), { status: 400, body: { message: /needs a path/ } })
})

t.test(
  'a foreign or altered upload id finds nothing, and a right that has ended stops an upload',
  async t => {
    const other = await Workplace.open(platform, 'other')
    const colleague = await lab.invite(other.user, 'owner')
    const upload = await begin(2, { path: 'Models/theirs' }, colleague)
    const altered = (field: number, value: unknown) => upload.split('.').with(field, String(value)).join('.')
    t.equal(await patch(upload, 0, 'a'), 404, 'another person')
    t.equal(await patch(altered(1, lab.user.id), 0, 'a'), 404, 'who puts their own id in')
    t.equal(await patch(upload, 0, 'a', other.api), 404, 'another project')
    t.equal(await patch(altered(4, 1), 0, 'a', colleague.api), 404, 'with leave to overwrite')
    t.equal(await patch(upload, 0, 'a', colleague.api), 204)
    await lab.fs.call(setMemberRole, { projectId: lab.project.id, user: 'other', role: 'scientist' })
    t.equal(await patch(upload, 1, 'b', colleague.api), 403)
    t.equal(await lab.read('Models/theirs'), undefined)
  },
)

t.test('an upload that was left for a day goes with the next one', async t => {
  const upload = await begin(2, { path: 'Resources/left' })
  for await (const { path } of lab.fs.listStatus(lab.at('Resources/.uploads')))
    await lab.fs.setTimes(path, { mtime: Date.now() - 25 * 3_600_000 })
  await lab.put('Resources/next', '')
  t.equal(await offsetOf(upload), undefined)
})

t.test('uploads fill a quota to its last byte and no further', async t => {
  const small = await Workplace.open(platform, 'small')
  await small.limit({ bytes: MIB })
  const refused = { status: 403, body: { code: 'SPACE_QUOTA_EXCEEDED' } }
  t.has(await small.put('Resources/a', LARGE), refused)
  t.has(await small.beginUpload(MIB + 1, { path: 'Resources/a' }), refused)
  const undeclared = await stall(small.begin('PUT', '/files/content?path=Resources/a'), small)
  t.equal(await statusOf(undeclared.end('one more')), 403)
  t.equal(
    await patch(await begin(MIB, { path: 'Resources/a' }, small), 0, LARGE.subarray(0, MIB), small.api),
    204,
  )
})

t.test('one account cannot take all transfers', async t => {
  const busy = await Workplace.open(platform, 'busy')
  const held: ClientRequest[] = []
  while (held.length < TRANSFERS)
    held.push(await stall(busy.begin('PUT', `/files/content?path=Resources/${held.length}`), busy))
  t.has(await busy.put('Resources/more', ''), { status: 429 })
  t.has(await lab.put('Resources/more', ''), { status: 201 })
  await Promise.all(held.map(request => statusOf(request.end())))
  t.has(await busy.put('Resources/more', ''), { status: 201 })
})

t.test('a client that goes away, also with pipelined requests, leaves no transfer behind', async t => {
  const { transfers } = platform.service.app
  const { port, pathname } = new URL(lab.url)
  await lab.write({ 'Logs/huge': LARGE })
  await lab.limit({ bytes: -1 })
  await lab.fs.truncate(lab.at('Logs/huge'), 2 ** 45)
  const head = (line: string, ...more: string[]) =>
    [`${line} HTTP/1.1`, 'Host: a', `Authorization: Bearer ${lab.user.key}`, ...more, '', ''].join('\r\n')
  const form = ['Content-Length: 100', 'Content-Type: multipart/form-data; boundary=b']
  const download = head(`GET ${pathname}/files/content?path=Logs/huge`)
  for (const requests of [
    [download, download, head(`GET ${pathname}/files/archive?path=Logs/huge`)],
    [head(`POST /hopsworks-api/api/project/${lab.project.id}/dataset/Logs/huge?action=zip`)],
    [head(`PUT ${pathname}/files/content?path=Logs/never`, ...form)],
    [head(`POST /hopsworks-api/api/project/${lab.project.id}/dataset/upload/Logs`, ...form)],
  ]) {
    const hasty = connect(Number(port), '127.0.0.1')
    hasty.write(requests.join(''), () => hasty.destroy())
    await once(hasty, 'close')
    const patient = connect(Number(port), '127.0.0.1')
    patient.write(requests.join(''))
    await until(async () => transfers.inUse >= requests.length)
    patient.destroy()
    await until(async () => transfers.inUse === 0)
  }
  t.same([await lab.read('Logs/never'), await lab.read('Logs/huge.zip')], [undefined, undefined])
})

t.test('flow.js: chunks come in any order, twice, and across a restart', async t => {
  const file = {
    flowIdentifier: 'id',
    flowFilename: 'flow',
    flowTotalSize: 9,
    flowChunkSize: 2,
    flowTotalChunks: 4,
  }
  const send = async (flowChunkNumber: number, text: string, place = lab) =>
    (await place.sendChunk('Resources', text, { ...file, flowChunkNumber })).status
  const has = (flowChunkNumber: number) =>
    lab.hopsworks.status('GET', `/dataset/upload/Resources${query({ ...file, flowChunkNumber })}`)
  t.same(
    [await send(3, 'XX'), await send(3, 'ef'), await send(1, 'XX'), await send(1, 'ab')],
    [200, 200, 200, 200],
  )
  t.same(
    [await send(2, 'c'), await send(2, 'cde'), await send(5, 'x'), await send(0, 'xx')],
    [400, 400, 400, 400],
  )
  await send(2, 'XX', await lab.invite(await platform.addUser('eve'), 'scientist'))
  await platform.restartService()
  t.same(
    [await has(1), await has(2), await has(3)],
    [200, 204, 200],
    "another person's chunk is no part of it",
  )
  await send(4, 'ghi')
  t.equal(await lab.read('Resources/flow'), undefined)
  t.same([await send(2, 'cd'), await send(2, 'XX')], [200, 409])
  t.equal(await lab.text('Resources/flow'), 'abcdefghi')
})

t.test('flow.js: chunks that race make one whole file', async t => {
  const letters = [...'abcdefgh']
  for (let round = 0; round < 5; round++) {
    const file = { flowFilename: `race-${round}`, flowTotalSize: 8, flowChunkSize: 1, flowTotalChunks: 8 }
    const answers = await Promise.all(
      letters.map((letter, at) => lab.sendChunk('Logs', letter, { ...file, flowChunkNumber: at + 1 })),
    )
    t.same(
      [answers.filter(({ status }) => status !== 200), await lab.text(`Logs/race-${round}`)],
      [[], 'abcdefgh'],
    )
  }
  t.has(await lab.fs.getFileStatus(lab.at('Logs/.uploads')), { children: 0 })
})

t.test('flow.js: forms that are cut short or malformed are refused and hold nothing', async t => {
  const form = lab.hopsworks.with({ 'content-type': 'multipart/form-data; boundary=b' })
  const part = (name: string, value: unknown) =>
    `--b\r\nContent-Disposition: form-data; name=${name}\r\n\r\n${value}\r\n`
  const fields = {
    flowIdentifier: 'id',
    flowFilename: 'cut',
    flowTotalSize: 99,
    flowChunkSize: 99,
    flowTotalChunks: 1,
    flowChunkNumber: 1,
  }
  const head = Object.entries(fields)
    .map(([name, value]) => part(name, value))
    .join('')
  for (const body of [
    '',
    'rubbish',
    head,
    `${head}--b--`,
    head + part('file; filename=a', 'x'),
    `${part('__proto__', 1)}--b--`,
    head.repeat(20),
  ]) {
    t.equal(await form.status('POST', '/dataset/upload/Jupyter', body), 400, JSON.stringify(body.slice(-20)))
  }
  t.equal(await lab.hopsworks.status('POST', '/dataset/upload/Jupyter', {}), 400)
  const before = await lab.staged()
  const url = `/../../../../hopsworks-api/api/project/${lab.project.id}/dataset/upload/Resources`
  const request = lab.begin('POST', url, { 'content-type': 'multipart/form-data; boundary=b' })
  request.write(head.replaceAll('99', '9999999') + part('file; filename=a', ''))
  await breakOff(await stall(request))
  await until(async () => (await lab.staged()) === before)
})
