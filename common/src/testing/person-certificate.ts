/** For tests of the doors: a person's certificate without a platform service, of any validity. */
import { X509Certificate } from 'node:crypto'
import { present } from '../base/assert.ts'
import { makeKey, validFor } from '../pki/authority.ts'
import { PERSON_ROLE, uriOf } from '../pki/peer-name.ts'
import { fingerprintOf } from '../pki/pem.ts'
import { pkiFolder } from '../pki/pki-folder.ts'
import { Signer } from '../pki/signer.ts'
import { enterCertificate, ownCertificate } from '../protocol/person-certificates.ts'
import type { RpcCaller } from '../rpc/client.ts'

const HOUR_MS = 3600 * 1000

/**
 * Good as `ConnectOptions.certificate`. `person` speaks for a member; with a negative `lifeMs` the
 * certificate has expired already.
 */
export async function personCertificate(
  person: RpcCaller,
  projectId: number,
  pkiPath: string,
  lifeMs = HOUR_MS,
) {
  const signer = present(Signer.load(pkiFolder(pkiPath)), 'an issuer')
  const { userId, commonName } = await person.call(ownCertificate, { projectId })
  const { keyPem, publicKey } = makeKey()
  const uri = uriOf({ cluster: signer.cluster, role: PERSON_ROLE, id: `${projectId}.${userId}` })
  const chain = await signer.certify({
    publicKey,
    commonName,
    uri,
    hosts: [],
    usages: ['client'],
    validity: validFor(lifeMs),
  })
  const leaf = new X509Certificate(chain)
  const entered = await person.call(enterCertificate, {
    projectId,
    commonName,
    serial: leaf.serialNumber,
    fingerprint: fingerprintOf(leaf).toString('hex'),
    expiresSeconds: leaf.validToDate.getTime() / 1000,
    isExternal: false,
  })
  return { ...entered, key: keyPem, chain, root: signer.roots }
}
