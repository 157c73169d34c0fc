import { readFileSync, writeFileSync } from 'node:fs'
import { present } from '@hopbine/common/base/assert.ts'
import { makeKey, makeRequest } from '@hopbine/common/pki/authority.ts'
import { pemOf } from '@hopbine/common/pki/pem.ts'
import { auditHead, readAudit } from '@hopbine/common/protocol/audit.ts'
import t from 'tap'
import { bootPlatform } from '../cluster/platform.ts'
import { type ApiDocument, operationsOf, referenceOf } from './api-page.ts'
import { codeAt } from './one-time-code.ts'

const platform = await bootPlatform()
t.teardown(() => platform.stop())
const { api, operator } = platform
const ada = await platform.addUser('ada', { isAdmin: true })
const document = await api.ok<ApiDocument>('GET', '/openapi.json')
const operations = operationsOf(document)

t.test('docs/api.md says what the routes say', async t => {
  const page = new URL('../../../docs/api.md', import.meta.url)
  const made = readFileSync(page, 'utf8').replace(/(?<=-->\n).*/s, () => referenceOf(document))
  if (process.env.HOPBINE_REWRITE === '1') writeFileSync(page, made)
  t.equal(readFileSync(page, 'utf8'), made, 'HOPBINE_REWRITE=1 writes it anew')
  t.equal(new Set(operations.map(({ operationId }) => operationId)).size, operations.length)
})

const audited = new Set<string>()
const PLACES = { project: 'lab', dataset: 'genomes', target: 'shop', user: 'bob', name: 'it' }

/** Carries an operation out, and notes it if it has left a record in a person's name. */
async function act<T = Record<string, string>>(
  id: string,
  body?: unknown,
  places: Record<string, string | undefined> = {},
  client = ada.api,
): Promise<T> {
  const { method, path } = present(
    operations.find(({ operationId }) => operationId === id),
    id,
  )
  const values: typeof places = { ...PLACES, ...places }
  const url = path.replace(/\{(\w+)\}/g, (_, name) => String(values[name]))
  const { sequence: after } = await operator.call(auditHead, {})
  const answer = await client.ok<T>(method, values.path ? `${url}?path=${values.path}` : url, body)
  const { items } = await operator.call(readAudit, { projectId: 0, after, max: 0, newestFirst: false })
  if (items.some(({ userId, decision }) => userId !== 0 && decision === 'allowed')) audited.add(id)
  return answer
}

async function changeAccounts(): Promise<void> {
  const password = 'correct horse battery'
  await act('createAccount', { name: 'bob', email: 'bob@example.org' })
  await act('updateAccount', { fullName: 'Bob' })
  await act('updateProfile', { fullName: 'Ada' })
  await act('redeemLink', { token: (await act('createLink')).link?.split('#')[1], password })
  const signIn = async () => String((await act('signIn', { user: 'bob', password })).token)
  const bob = api.bearing(await signIn())
  await act('revokeSession', undefined, { name: (await signIn()).split('.')[0] }, bob)
  await act('setPassword', { password, newPassword: password }, {}, bob)
  const { secret = '', enrolment } = await act('beginTotp', { password }, {}, bob)
  const step = Math.floor(Date.now() / 30_000)
  await act('confirmTotp', { enrolment, code: codeAt(secret, step) }, {}, bob)
  await act('disableTotp', { password, code: codeAt(secret, step + 1) }, {}, bob)
  await act('signOut', undefined, {}, bob)
  await act('createKey', { name: 'it', scopes: ['USER', 'PROJECT'] })
  await act('narrowKey', { scopes: ['USER'] })
  await act('createSecret', { name: 'it', value: '' })
}

async function changeProjects(): Promise<void> {
  for (const name of ['lab', 'shop']) await act('createProject', { name })
  await act('updateProject', { isSearchable: true })
  await act('setProjectQuota', { gpus: 1 })
  await act('addMember', { user: 'bob', role: 'observer' })
  await act('setMemberRole', { role: 'scientist' })
  await act('createDataset', { name: 'genomes' })
  await act('updateDataset', { isSearchable: true })
  await act('createTagSchema', { name: 'it', schema: {} })
  await act('setTag', { value: 1 })
  const { id } = await act('requestAccess', {
    project: 'lab',
    share: { dataset: 'genomes', forProject: 'shop' },
  })
  await act('answerRequest', { isGranted: false }, { id })
  const offered = { project: 'shop', dataset: 'lab::genomes' }
  for (const [end, places] of [['rejectShare', offered], ['unshareDataset'], ['unshareAll']] as const) {
    await act('shareDataset', { permission: 'READ_ONLY' })
    await act('acceptShare', undefined, offered)
    await act(end, undefined, places)
  }
  const csr = pemOf(await makeRequest(makeKey().keyPem, 'lab__ada'), 'CERTIFICATE REQUEST')
  const { certificate } = await act<{ certificate: { serial: string } }>('issueCertificate', { csr })
  await act('downloadCertificate', { format: 'pem' })
  await act('revokeCertificate', undefined, { serial: certificate.serial })
}

async function changeFiles(): Promise<void> {
  const path = 'genomes/0'
  await act('makeDirectory', { path: 'genomes/folder' })
  await act('uploadFile', 'ACGT', { path }, ada.api.with({ 'content-type': 'application/octet-stream' }))
  for (const [at, id] of ['copyFile', 'moveFile', 'zipFile', 'unzipFile'].entries()) {
    await act(id, { from: `genomes/${at}`, to: `genomes/${at + 1}` })
  }
  await act('setFileTag', { value: 1 }, { path })
  await act('removeFileTag', undefined, { path })
  const trash = async (path: string) => ({ id: (await act('deleteFile', undefined, { path })).trashId })
  await act('restoreFile', {}, await trash(path))
  await act('purgeFile', undefined, await trash(path))
  await act('emptyTrash', undefined, await trash('genomes/folder'))
  const tus = ada.api.with({ 'tus-resumable': '1.0.0' })
  const begin = () =>
    act(
      'beginUpload',
      undefined,
      {},
      tus.with({ 'upload-length': '4', 'upload-metadata': `path ${btoa(path)}` }),
    )
  await act('cancelUpload', undefined, await begin(), tus)
  await act(
    'continueUpload',
    'ACGT',
    await begin(),
    tus.with({ 'upload-offset': '0', 'content-type': 'application/offset+octet-stream' }),
  )
}

t.test('every route that changes something leaves a record in the audit', async t => {
  await changeAccounts()
  await changeProjects()
  await changeFiles()
  for (const id of ['revokeKey', 'deleteSecret', 'removeTag', 'deleteTagSchema']) await act(id)
  for (const id of ['removeMember', 'deleteDataset', 'deleteProject']) await act(id)
  for (const { method, operationId } of operations) {
    if (!['GET', 'HEAD', 'OPTIONS'].includes(method)) t.ok(audited.has(operationId), operationId)
  }
})
