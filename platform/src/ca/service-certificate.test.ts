import { X509Certificate } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ensureAuthority, foundAuthority } from '@hopbine/common/pki/founding.ts'
import { pkiFolder } from '@hopbine/common/pki/pki-folder.ts'
import { TestAuthority } from '@hopbine/common/testing/test-authority.ts'
import t from 'tap'
import { ServiceCertificate, type ServiceMaterial } from './service-certificate.ts'

const authority = await TestAuthority.make()
t.teardown(() => authority.remove())
const SERVER_AUTHENTICATION = '1.3.6.1.5.5.7.3.1'

t.test('the service is certified as a server of its hosts, and again with a new key', async t => {
  const certificate = await ServiceCertificate.make(authority.folder.path, ['api.example'], 300)
  const first = certificate.material
  t.same(new X509Certificate(first.cert).keyUsage, [SERVER_AUTHENTICATION])
  const alive = setInterval(() => undefined, 1000)
  t.teardown(() => clearInterval(alive))
  const next = await new Promise<ServiceMaterial>((resolve, reject) =>
    t.teardown(certificate.keep(resolve, reject)),
  )
  t.not(next.key, first.key)
  t.equal(new X509Certificate(next.cert).checkHost('api.example'), 'api.example')
  await t.rejects(ServiceCertificate.make(authority.path, []), { code: 'NOT_FOUND' })
})

t.test(
  'the authority of one machine is made once, after a broken start too, and grows into a cluster’s',
  async t => {
    const folder = pkiFolder(join(authority.path, 'pki'))
    mkdirSync(`${folder.path}.new`)
    writeFileSync(`${folder.path}.new/root-key.pem`, 'half')
    await ensureAuthority(folder, ['localhost'])
    const root = readFileSync(folder.caFile, 'utf8')
    await ensureAuthority(folder, ['localhost'])
    const node = { id: 'first', hosts: ['nn.example'] }
    t.equal((await foundAuthority(folder, node)).roots, root)
    t.notOk(existsSync(folder.oneMachineFile))
    t.ok(new X509Certificate(readFileSync(folder.nodeFile)).checkHost('nn.example'))
    await t.rejects(foundAuthority(folder, node), { code: 'ALREADY_EXISTS' })
  },
)
