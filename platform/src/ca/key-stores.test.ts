/** Key stores as the real `openssl` and `keytool` read them. */
import { execFileSync, spawnSync } from 'node:child_process'
import { X509Certificate } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { blocksIn } from '@hopbine/common/pki/pem.ts'
import { TestAuthority } from '@hopbine/common/testing/test-authority.ts'
import t from 'tap'
import { keyStore, trustStore } from './jks.ts'
import { pkcs12 } from './pkcs12.ts'
import { ServiceCertificate } from './service-certificate.ts'

const PASSWORD = 'long-and-random'
const ALIAS = 'Demo__ada'
const authority = await TestAuthority.make()
t.teardown(() => authority.remove())
const { key, cert } = (await ServiceCertificate.make(authority.folder.path, [])).material
writeFileSync(join(authority.path, 'key.p12'), await pkcs12(ALIAS, key, cert, PASSWORD))
writeFileSync(join(authority.path, 'key.jks'), keyStore(ALIAS, key, cert, PASSWORD))
writeFileSync(join(authority.path, 'trust.jks'), trustStore(authority.signer.roots, PASSWORD))

function run(program: string, words: string): string {
  return execFileSync(program, words.split(' '), { cwd: authority.path, encoding: 'utf8', stdio: 'pipe' })
}

function contentOf(file: string, password = PASSWORD): string {
  const text = run('openssl', `pkcs12 -in ${file} -nodes -passin pass:${password}`)
  return [...blocksIn(text, 'PRIVATE KEY'), ...blocksIn(text, 'CERTIFICATE')].join('')
}

t.test('openssl finds key and chain in a PKCS #12 file, with its password only', async t => {
  t.equal(contentOf('key.p12'), key + cert)
  t.throws(() => contentOf('key.p12', 'another'), /invalid password/)
})

const skip =
  spawnSync('keytool', ['-help']).error === undefined ? false : 'there is no keytool: install a JDK'

t.test('keytool takes key and chain out of both kinds of store, and trusts the root', { skip }, async t => {
  for (const file of ['key.jks', 'key.p12']) {
    const from = `-srckeystore ${file} -srcstorepass ${PASSWORD} -srcalias ${ALIAS}`
    run('keytool', `-importkeystore ${from} -destkeystore ${file}.out -deststorepass ${PASSWORD}`)
    t.equal(contentOf(`${file}.out`), key + cert, file)
  }
  const listing = run('keytool', `-list -keystore trust.jks -storepass ${PASSWORD}`)
  t.match(listing, 'trustedCertEntry')
  t.match(listing, new X509Certificate(authority.signer.roots).fingerprint256)
  t.throws(() => run('keytool', '-list -keystore key.jks -storepass another'))
})
