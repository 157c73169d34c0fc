/** The cluster's issuer as the authority of people's certificates. What is revoked stands in the register. */
import type { FileSystem } from '@hopbine/client/index.ts'
import { FsError } from '@hopbine/common/base/errors.ts'
import { type Revoked, validFor } from '@hopbine/common/pki/authority.ts'
import type { Signer } from '@hopbine/common/pki/signer.ts'
import { revocationStamp, revokedCertificates } from '@hopbine/common/protocol/person-certificates.ts'
import type { CertificateAuthority, SigningRequest } from './certificate-authority.ts'

const LIST_VALID_MS = 24 * 3600 * 1000
/** Anybody may ask for the list, so it is signed anew only after a revocation, or after so long. */
const LIST_KEPT_MS = 60_000

export class ClusterAuthority implements CertificateAuthority {
  readonly isExternal = false
  readonly #signer: Signer
  readonly #operator: FileSystem
  #list: { stamp: number; untilMs: number; pem: string } | undefined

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
    const { stamp } = await this.#operator.call(revocationStamp, {})
    if (this.#list?.stamp !== stamp || Date.now() > this.#list.untilMs) {
      const pem = await this.#signer.revocationList(await Array.fromAsync(this.#revoked()), LIST_VALID_MS)
      this.#list = { stamp, untilMs: Date.now() + LIST_KEPT_MS, pem }
    }
    return this.#list.pem
  }

  async *#revoked(): AsyncGenerator<Revoked> {
    for (let after = 0; ; ) {
      const { items, more } = await this.#operator.call(revokedCertificates, { after, max: 0 })
      for (const { id, serial, revokedSeconds, isExternal } of items) {
        if (!isExternal) yield { serialNumber: serial, date: new Date(revokedSeconds * 1000) }
        after = id
      }
      if (!more) return
    }
  }
}
