import { X509Certificate } from 'node:crypto'
import { appendFileSync } from 'node:fs'
import t from 'tap'
import { TestAuthority } from '../testing/test-authority.ts'
import { makeKey } from './authority.ts'
import { RENEWALS_MAX } from './signer.ts'

const CLIENT_AUTH = '1.3.6.1.5.5.7.3.2'
const authority = await TestAuthority.make()
t.teardown(() => authority.remove())
const { signer } = authority
const requestOf = (id: string) =>
  ({ role: 'datanode', id, publicKey: makeKey().publicKey, hosts: ['rest.example.org'] }) as const

t.test('a node does not escape its revocation by renewing at that moment', async t => {
  const { serialNumber } = new X509Certificate(await signer.sign(requestOf('quick')))
  await t.resolves(signer.renew(serialNumber, requestOf('quick')))
  const refused = t.rejects(signer.renew(serialNumber, requestOf('quick')), {
    code: 'UNAUTHENTICATED',
  })
  await Promise.all([signer.revoke('quick'), refused])
})

t.test('a note that a crash tore does not spoil the book', async t => {
  appendFileSync(authority.folder.issuedFile, '{"serialNumber":"4F')
  await signer.sign(requestOf('later'))
  t.equal((await signer.revoke('later')).length, 1)
})

t.test('a datanode cannot pass for a server of the name that it asks for', async t => {
  t.same(new X509Certificate(await signer.sign(requestOf('sly'))).keyUsage, [CLIENT_AUTH])
})

t.test('a node cannot fill the book by renewing', async t => {
  const request = requestOf('greedy')
  const { serialNumber } = new X509Certificate(await signer.sign(request))
  await Promise.allSettled(Array.from({ length: RENEWALS_MAX }, () => signer.renew(serialNumber, request)))
  await t.rejects(signer.renew(serialNumber, request), { code: 'NOT_PERMITTED' })
  t.equal(signer.issued().filter(({ id }) => id === 'greedy').length, RENEWALS_MAX)
})
