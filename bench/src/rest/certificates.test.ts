/** People's certificates from the REST service to the RPC door, with the cluster's own issuer. */

import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { SCOPES } from '@hopbine/common/protocol/credentials.ts'
import type { PersonCertificate } from '@hopbine/common/protocol/person-certificates.ts'
import { until } from '@hopbine/namenode/testing/until.ts'
import t from 'tap'
import { bootPlatform, type User } from '../cluster/platform.ts'
import {
  boastfulRequest,
  connectWith,
  type Held,
  obtain,
  openssl,
  untilStep,
  verdict,
} from './certificate-holder.ts'

const receiver = { status: 204, list: '' }
const server = createServer(async (request, response) => {
  const list = await text(request)
  if (receiver.status === 204) receiver.list = list
  response.writeHead(receiver.status).end()
})
await once(server.listen(0, '127.0.0.1'), 'listening')
const pushUrls = [`http://127.0.0.1:${(server.address() as AddressInfo).port}/crl`]
const platform = await bootPlatform({ platform: { certificates: { pushUrls } } })
t.teardown(async () => {
  await platform.stop()
  server.close()
})
const admin = await platform.addUser('admin', { isAdmin: true })
const ada = await platform.addUser('ada')
await ada.api.ok('POST', '/projects', { name: 'lab' })
const CERTIFICATES = '/projects/lab/certificates'
const root = await platform.api.ok<string>('GET', '/ca/root.pem')
const servedList = () => platform.api.ok<string>('GET', '/ca/crl.pem')

async function member(name: string): Promise<User> {
  const user = await platform.addUser(name)
  await ada.api.ok('POST', '/projects/lab/members', { user: name, role: 'scientist' })
  return user
}

async function download(project: string, format: string) {
  type Answer = Held & { files: { name: string; base64: string }[] }
  const answer = await ada.api.ok<Answer>('POST', `/projects/${project}/certificates/download`, { format })
  const files = Object.fromEntries(answer.files.map(file => [file.name, Buffer.from(file.base64, 'base64')]))
  return { ...answer, files, root, key: String(files['key.pem']), chain: String(files['chain.pem']) }
}

t.test('a request is certified for who sent it and for a day at most, whatever it says', async t => {
  const held = await obtain(ada, 'lab', 10 ** 9)
  const leaf = new X509Certificate(held.chain)
  t.equal(leaf.subject, 'CN=lab__ada')
  t.match(leaf.subjectAltName, /^URI:hopbine:\/\/\w+\/person\/\d+\.\d+$/)
  t.equal(Math.round((leaf.validToDate.getTime() - Date.now()) / 3_600_000), 24)
  t.match(verdict(held.chain, root, await servedList()), 'chain: OK')
  using fs = await connectWith(held)
  t.ok(await fs.exists('/Projects/lab/Logs'))
  for (const csr of ['', 'nothing', held.chain, boastfulRequest('P-384').csr]) {
    t.match(await ada.api.send('POST', CERTIFICATES, { csr }), { status: 400, body: { message: /P-256/ } })
  }
})

t.test('strangers, administrators and keys with fewer scopes get none', async t => {
  const { token } = await ada.api.ok('POST', '/keys', { name: 'view', scopes: ['PROJECT', 'DATASET_VIEW'] })
  const { csr } = boastfulRequest()
  for (const [api, status] of [
    [(await platform.addUser('eve')).api, 404],
    [admin.api, 403],
    [platform.api.bearing(String(token)), 403],
  ] as const) {
    t.equal(await api.status('POST', CERTIFICATES, { csr }), status)
    t.equal(await api.status('POST', `${CERTIFICATES}/download`, { format: 'pem' }), status)
  }
})

t.test('a key that ends soon gets no certificate that lasts a day', async t => {
  const { token } = await ada.api.ok('POST', '/keys', {
    name: 'brief',
    scopes: SCOPES.filter(scope => scope !== 'ADMIN'),
    lifeSeconds: 600,
  })
  const api = platform.api.bearing(String(token))
  const downloaded = await api.ok<Held>('POST', `${CERTIFICATES}/download`, { format: 'pem' })
  for (const { certificate } of [downloaded, await obtain({ ...ada, api }, 'lab')]) {
    t.ok(certificate.expiresSeconds <= Date.now() / 1000 + 600)
  }
})

t.test('the platform keeps one per member, hands it out audited, and replaces it when it must', async t => {
  await ada.api.ok('POST', '/projects', { name: 'kept' })
  await untilStep(ada, '/projects/kept/outbox', step => step.state === 'done')
  const pem = await download('kept', 'pem')
  const { serial } = pem.certificate
  const { files } = await download('kept', 'pkcs12')
  t.match(openssl('pkcs12 -in keystore.p12 -nodes -passin file:password', files), pem.key)
  t.same(Object.keys((await download('kept', 'jks')).files), ['keystore.jks', 'truststore.jks', 'password'])
  t.match(await ada.api.ok('GET', '/projects/kept/audit?action=downloadCertificate'), {
    items: ['pem', 'pkcs12', 'jks'].map(reason => ({ object: serial, reason })),
  })
  await ada.api.ok('DELETE', `/projects/kept/certificates/${serial}`)
  await t.rejects(connectWith(pem), /was revoked/)
  using fs = await connectWith(await download('kept', 'pem'))
  await ada.api.ok('PATCH', '/projects/kept', { name: 'renamed' })
  t.ok(await fs.exists('/Projects/renamed/Logs'))
  t.equal((await download('renamed', 'pem')).certificate.commonName, 'renamed__ada')
})

t.test('a removed member is on the list at once, and it is pushed until it arrives', async t => {
  const { chain } = await obtain(await member('sam'), 'lab')
  await untilStep(admin, '/outbox', step => step.kind === 'push-revocations' && step.state === 'done')
  t.match(verdict(chain, root, await servedList()), 'chain: OK')
  receiver.status = 500
  await ada.api.ok('DELETE', '/projects/lab/members/sam')
  t.match(verdict(chain, root, await servedList()), 'certificate revoked')
  await untilStep(admin, '/outbox', step => step.error.includes('answered 500'))
  t.match(verdict(chain, root, receiver.list), 'chain: OK')
  receiver.status = 204
  await untilStep(admin, '/outbox', step => step.kind === 'push-revocations' && step.state === 'done')
  t.match(verdict(chain, root, receiver.list), 'certificate revoked')
})

t.test('blocking an account suspends its certificates; resetting its password revokes them', async t => {
  using fs = await connectWith(await obtain(await member('bob'), 'lab'))
  await admin.api.ok('PATCH', '/users/bob', { state: 'blocked' })
  await t.rejects(fs.exists('/Projects/lab'), /bob is not active/)
  await admin.api.ok('PATCH', '/users/bob', { state: 'active' })
  t.ok(await fs.exists('/Projects/lab'))
  const { link } = await admin.api.ok<{ link: string }>('POST', '/users/bob/link')
  await platform.api.ok('POST', '/auth/redeem', {
    token: link.split('#')[1],
    password: 'a new long password',
  })
  await t.rejects(fs.exists('/Projects/lab'), /the password was reset/)
})

t.test('certificates are renewed without anybody asking', async t => {
  const hasty = await bootPlatform({ datanodes: 0, platform: { certificates: { lifeSeconds: 2 } } })
  t.teardown(() => hasty.stop())
  const { api } = await hasty.addUser('ada')
  await api.ok('POST', '/projects', { name: 'lab' })
  const expiries = async () =>
    (await api.ok<{ items: PersonCertificate[] }>('GET', CERTIFICATES)).items.map(each => each.expiresSeconds)
  await until('there is a second one', async () => (await expiries()).length >= 2)
  const [first = 0, second = 0] = await expiries()
  t.ok(second > first)
})
