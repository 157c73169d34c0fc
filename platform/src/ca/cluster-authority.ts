/** The cluster's issuer as the authority of people's certificates. What is revoked stands in the register. */
import type { FileSystem } from '@hopbine/client/index.ts'
import { FsError } from '@hopbine/common/base/errors.ts'
import { type Revoked, validFor } from '@hopbine/common/pki/authority.ts'
import type { Signer } from '@hopbine/common/pki/signer.ts'
import { revokedCertificates } from '@hopbine/common/protocol/person-certificates.ts'
import type { CertificateAuthority, SigningRequest } from './certificate-authority.ts'

const LIST_VALID_MS = 24 * 3600 * 1000

export class ClusterAuthority implements CertificateAuthority {
  readonly isExternal = false
  readonly #signer: Signer
  readonly #operator: FileSystem

  constructor(signer: Signer, operator: FileSystem) {
    this.#signer = signer
    this.#operator = operator
  }

  sign({ publicKey, commonName, uri, lifeSeconds }: SigningRequest): Promise<string> {
    const validity = validFor(lifeSeconds * 1000)
    return this.#signer.certify({ publicKey, commonName, uri, validity, hosts: [], usages: ['client'] })
  }

  async revoke(serial: string): Promise<void> {
    throw new FsError('UNSUPPORTED', `an external authority signed ${serial}, and this service knows of none`)
  }

  async revocationList(): Promise<string> {
    return this.#signer.revocationList(await Array.fromAsync(this.#revoked()), LIST_VALID_MS)
  }

  async *#revoked(): AsyncGenerator<Revoked> {
    for (let after = 0; ; ) {
      const { items, more } = await this.#operator.call(revokedCertificates, { after, max: 0 })
      for (const { id, serial, revokedSeconds, expiresSeconds, isExternal } of items) {
        // Listed for one period beyond its end, as RFC 5280 section 3.3 asks.
        const isListed = !isExternal && expiresSeconds * 1000 + LIST_VALID_MS > Date.now()
        if (isListed) yield { serialNumber: serial, date: new Date(revokedSeconds * 1000) }
        after = id
      }
      if (!more) return
    }
  }
}
