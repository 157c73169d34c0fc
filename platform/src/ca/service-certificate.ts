/** The certificate that the REST service shows over HTTPS. Its key is never written anywhere. */
import { FsError } from '@hopbine/common/base/errors.ts'
import { makeKey, validFor } from '@hopbine/common/pki/authority.ts'
import { uriOf } from '@hopbine/common/pki/peer-name.ts'
import { pkiFolder } from '@hopbine/common/pki/pki-folder.ts'
import { renewalMs } from '@hopbine/common/pki/renewal.ts'
import { NODE_CERTIFICATE_MS, Signer } from '@hopbine/common/pki/signer.ts'

/** As `https.createServer` takes them. */
export interface ServiceMaterial {
  readonly key: string
  readonly cert: string
}

interface Signed {
  readonly material: ServiceMaterial
  readonly dueMs: number
}

/** The wall clock is looked at so often, since timers stand still while a machine sleeps; in milliseconds. */
const LOOK_MS = 60_000

export class ServiceCertificate {
  readonly #sign: () => Promise<Signed>
  readonly #lookMs: number
  #signed: Signed

  private constructor(sign: () => Promise<Signed>, signed: Signed, validMs: number) {
    this.#sign = sign
    this.#signed = signed
    this.#lookMs = Math.min(LOOK_MS, validMs / 10)
  }

  /** `hosts`: names and addresses that clients use. Throws NOT_FOUND where the folder has no issuer. */
  static async make(
    pkiPath: string,
    hosts: readonly string[],
    validMs = NODE_CERTIFICATE_MS,
  ): Promise<ServiceCertificate> {
    const signer = requireSigner(pkiPath)
    const sign = (): Promise<Signed> => signFor(signer, hosts, validMs)
    return new ServiceCertificate(sign, await sign(), validMs)
  }

  get material(): ServiceMaterial {
    return this.#signed.material
  }

  /** Renews it in time, and tries again after a failure. Answers how to stop. */
  keep(onRenewed: (material: ServiceMaterial) => void, onError: (error: Error) => void): () => void {
    const look = async (): Promise<void> => {
      if (Date.now() < this.#signed.dueMs) return
      this.#signed = await this.#sign()
      onRenewed(this.material)
    }
    const timer = setInterval(() => void look().catch(onError), this.#lookMs).unref()
    return () => clearInterval(timer)
  }
}

async function signFor(signer: Signer, hosts: readonly string[], validMs: number): Promise<Signed> {
  const { keyPem, publicKey } = makeKey()
  const nowMs = Date.now()
  const cert = await signer.certify({
    publicKey,
    commonName: 'Hopbine platform',
    uri: uriOf({ cluster: signer.cluster, role: 'platform', id: 'rest' }),
    hosts,
    usages: ['server'],
    validity: validFor(validMs, nowMs),
  })
  return {
    material: { key: keyPem, cert },
    dueMs: renewalMs({ notBeforeMs: nowMs, notAfterMs: nowMs + validMs }),
  }
}

/** Throws NOT_FOUND where the folder has no issuer. */
export function requireSigner(pkiPath: string): Signer {
  const signer = Signer.load(pkiFolder(pkiPath))
  if (signer === undefined) {
    throw new FsError(
      'NOT_FOUND',
      `${pkiPath} has no issuer: use the home of \`hopbine up\` or \`admin init\``,
    )
  }
  return signer
}
