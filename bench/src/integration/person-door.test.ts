/** The RPC door as people meet it: a real namenode, mutual TLS, and the client library. */
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { type ConnectOptions, FileSystem } from '@hopbine/client/index.ts'
import { createAccount } from '@hopbine/common/protocol/accounts.ts'
import { renewCertificate } from '@hopbine/common/protocol/certificates.ts'
import {
  enterCertificate,
  namenodeAddresses,
  revokeCertificate,
} from '@hopbine/common/protocol/person-certificates.ts'
import { addMember, createProject, removeMember } from '@hopbine/common/protocol/projects.ts'
import { personCertificate } from '@hopbine/common/testing/person-certificate.ts'
import { TestAuthority } from '@hopbine/common/testing/test-authority.ts'
import t from 'tap'
import { bootInProcess } from '../cluster/in-process.ts'

const authority = await TestAuthority.make()
const pki = authority.folder.path
const cluster = await bootInProcess({ namenode: { tls: { folder: pki, mode: 'accept' } } })
t.teardown(async () => {
  await cluster.stop()
  authority.remove()
})
const operator = await cluster.connect()
const { servers } = await operator.call(namenodeAddresses, {})
const [ada, bob] = [await account('ada'), await account('bob')]
const { id: projectId } = await ada.call(createProject, { name: 'lab', description: '' })
await ada.call(createProject, { name: 'other', description: '' })
const LOGS = '/Projects/lab/Logs'

async function account(name: string): Promise<FileSystem> {
  const { id } = await operator.call(createAccount, { name, email: `${name}@example.org`, isAdmin: false })
  return operator.as({ userId: id, projectId: 0, managed: false })
}
const connect = (certificate: NonNullable<ConnectOptions['certificate']>) =>
  FileSystem.connect({ servers, certificate })
const refused = (reason: string) => ({ code: 'UNAUTHENTICATED', details: { reason } })

t.test('a certificate opens the files of its one project, and nothing else', async t => {
  const certificate = await personCertificate(ada, projectId, pki)
  using fs = await connect(certificate)
  const content = Buffer.alloc(300_000, 'blocks')
  await fs.writeFile(`${LOGS}/a`, content)
  t.ok(content.equals(await fs.readFile(`${LOGS}/a`)))
  t.match(await fs.getFileStatus(`${LOGS}/a`), { owner: 'lab__ada' })
  await t.rejects(fs.getFileStatus('/Projects/other/Logs'), { code: 'NOT_FOUND' })
  const forbidden = { code: 'NOT_PERMITTED' }
  await t.rejects(fs.call(addMember, { projectId, user: 'bob', role: 'owner' }), forbidden)
  await t.rejects(fs.call(enterCertificate, { ...certificate, projectId }), forbidden)
  await t.rejects(fs.call(renewCertificate, { hosts: [] }), forbidden)
  await t.rejects(fs.as({ userId: 1, projectId, managed: true }).getFileStatus(LOGS), forbidden)
  await t.rejects(FileSystem.connect({ servers, certificate, user: operator.user }), forbidden)
})

t.test('the signature of the issuer is not enough, and a stranger’s makes nobody a node', async t => {
  const stranger = await TestAuthority.make()
  t.teardown(() => stranger.remove())
  const { cluster: name, roots: root } = authority.signer
  for (const [by, role, reason] of [
    [authority, 'person', 'unknown'],
    [authority, 'platform', 'no-node'],
    [stranger, 'person', 'unknown'],
    [stranger, 'namenode', 'foreign'],
  ] as const) {
    const pem = readFileSync(
      (await by.node(role, { role, id: `${projectId}.1`, cluster: name })).nodeFile,
      'utf8',
    )
    await t.rejects(connect({ key: pem, chain: pem, root }), refused(reason))
  }
  const good = await personCertificate(ada, projectId, pki)
  await t.rejects(connect({ ...good, root: stranger.signer.roots }), refused('foreign'))
  await t.rejects(connect({ ...good, key: 'none' }), { code: 'INVALID_ARGUMENT' })
  await t.rejects(FileSystem.connect({ home: cluster.home, certificate: good }), /shown over TCP/)
})

t.test('a revoked certificate is refused at its next request; the person’s others go on', async t => {
  const lost = await personCertificate(ada, projectId, pki)
  using busy = await connect(lost)
  using silent = await connect(lost)
  using other = await connect(await personCertificate(ada, projectId, pki))
  await busy.getFileStatus(LOGS)
  await ada.call(revokeCertificate, { projectId, serial: lost.serial })
  await t.rejects(busy.getFileStatus(LOGS), refused('revoked'))
  await t.rejects(silent.getFileStatus(LOGS), refused('revoked'))
  await cluster.restartNamenode()
  await t.rejects(connect(lost), refused('revoked'))
  t.ok(await other.exists(LOGS))
})

t.test('a removed member’s certificate stays revoked when they come back', async t => {
  const membership = { projectId, user: 'bob', role: 'observer' } as const
  await ada.call(addMember, membership)
  using fs = await connect(await personCertificate(bob, projectId, pki))
  t.ok(await fs.exists(LOGS))
  await ada.call(removeMember, membership)
  await ada.call(addMember, membership)
  await t.rejects(fs.exists(LOGS), /lab__bob was revoked \(the membership ended\)/)
})

t.test('a session ends with its certificate, unless it gets another', async t => {
  await t.rejects(connect(await personCertificate(ada, projectId, pki, -1000)), refused('expired'))
  // A machine that is too slow for a short life gets a longer one.
  for (let lifeMs = 2000; ; lifeMs *= 2) {
    let current = await personCertificate(ada, projectId, pki, lifeMs)
    const endMs = current.expiresSeconds * 1000
    const tooLate = (error: Error) => (Date.now() < endMs ? Promise.reject(error) : undefined)
    using fixed = await connect(current).catch(tooLate)
    using renewing = await connect(async () => current).catch(tooLate)
    if (fixed === undefined || renewing === undefined) continue
    current = await personCertificate(ada, projectId, pki)
    while (Date.now() <= endMs) await sleep(20)
    await t.rejects(fixed.exists(LOGS), refused('expired'))
    t.ok(await renewing.exists(LOGS))
    return
  }
})
