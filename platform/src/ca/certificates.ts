/**
 * Gives people certificates for their projects: for a key of their own, or with a key that the platform makes
 * and keeps sealed. None is handed out before the namenode has entered it, which checks the membership again.
 * Each `fs` here speaks for the person.
 */
import { randomBytes, X509Certificate } from 'node:crypto'
import type { FileSystem, ProjectCertificate } from '@hopbine/client/index.ts'
import { FsError } from '@hopbine/common/base/errors.ts'
import { makeKey, makeRequest, publicKeyInRequest } from '@hopbine/common/pki/authority.ts'
import { PERSON_ROLE, uriOf } from '@hopbine/common/pki/peer-name.ts'
import { blocksIn, fingerprintOf } from '@hopbine/common/pki/pem.ts'
import { renewalMs } from '@hopbine/common/pki/renewal.ts'
import type { Signer } from '@hopbine/common/pki/signer.ts'
import { recordAudit } from '@hopbine/common/protocol/audit.ts'
import {
  enterCertificate,
  ownCertificate,
  type PersonCertificate,
} from '@hopbine/common/protocol/person-certificates.ts'
import type { Sealer } from '../accounts/sealer.ts'
import type { CertificateAuthority, SigningRequest } from './certificate-authority.ts'
import { ClusterAuthority } from './cluster-authority.ts'
import { keyStore, trustStore } from './jks.ts'
import { requireSigner } from './service-certificate.ts'
import { VaultAuthority, type VaultConfig } from './vault-authority.ts'

export interface CertificateConfig {
  /** How long a person's certificate is good at most. Default 24 hours. */
  readonly lifeSeconds?: number | undefined
  /** Absent: the cluster's issuer signs. */
  readonly vault?: VaultConfig | undefined
  /** The revocation list is PUT to each after every revocation, and hourly. */
  readonly pushUrls?: readonly string[]
}

export interface Issued extends Omit<ProjectCertificate, 'key'> {
  readonly certificate: PersonCertificate
  /** From when on to get another, in seconds since 1970. */
  readonly renewSeconds: number
}
export type IssuedWithKey = Issued & ProjectCertificate

interface Surroundings {
  readonly config: { readonly pkiFolder: string; readonly certificates?: CertificateConfig | undefined }
  readonly operator: FileSystem
  readonly sealer: Sealer
  readonly stopping: AbortSignal
}

const LIFE_SECONDS_DEFAULT = 24 * 3600
const PASSWORD_BYTES = 24

export class Certificates {
  readonly authority: CertificateAuthority
  readonly #signer: Signer
  readonly #sealer: Sealer
  readonly #lifeSeconds: number

  constructor({ config, operator, sealer, stopping }: Surroundings) {
    const { vault, lifeSeconds = LIFE_SECONDS_DEFAULT } = config.certificates ?? {}
    this.#signer = requireSigner(config.pkiFolder)
    this.#sealer = sealer
    this.#lifeSeconds = lifeSeconds
    this.authority = vault
      ? new VaultAuthority(vault, stopping)
      : new ClusterAuthority(this.#signer, operator)
  }

  /** The cluster's root, as PEM: namenodes and this service are known by it, whoever signs for people. */
  get root(): string {
    return this.#signer.roots
  }

  /** For the key of a request (DER); a life beyond the configured one is cut. Throws INVALID_ARGUMENT. */
  issue(fs: FileSystem, projectId: number, csr: Buffer, lifeSeconds = this.#lifeSeconds): Promise<Issued> {
    return this.#issue(fs, projectId, { csr, lifeSeconds: Math.min(lifeSeconds, this.#lifeSeconds) })
  }

  /** The one that the platform keeps; made first if there is none, it is due, or the project was renamed. */
  async keep(fs: FileSystem, projectId: number): Promise<IssuedWithKey> {
    const { commonName, kept } = await fs.call(ownCertificate, { projectId })
    if (kept?.certificate.commonName === commonName && Date.now() < renewalOf(kept.certificate) * 1000) {
      const pem = this.#sealer.open(purposeOf(kept.certificate.fingerprint), kept.sealed)
      const chain = blocksIn(pem, 'CERTIFICATE').join('')
      return { ...this.#issued(kept.certificate, chain), key: blocksIn(pem, 'PRIVATE KEY').join('') }
    }
    const key = makeKey().keyPem
    const csr = await makeRequest(key, commonName)
    return { ...(await this.#issue(fs, projectId, { csr, lifeSeconds: this.#lifeSeconds }, key)), key }
  }

  /** The same on its way to the person, which the audit notes, with a fresh password for key stores. */
  async handOut(
    fs: FileSystem,
    projectId: number,
    format: string,
  ): Promise<IssuedWithKey & { password: string }> {
    const issued = await this.keep(fs, projectId)
    const object = issued.certificate.serial
    await fs.call(recordAudit, {
      projectId,
      action: 'downloadCertificate',
      object,
      decision: 'allowed',
      reason: format,
    })
    return { ...issued, password: randomBytes(PASSWORD_BYTES).toString('hex') }
  }

  /** In the fields that Hopsworks' clients read; the stores are JKS in base64. */
  async javaCredentials(fs: FileSystem, projectId: number) {
    const { certificate, key, chain, root, password } = await this.handOut(fs, projectId, 'jks')
    const [clientCert = '', ...above] = blocksIn(chain, 'CERTIFICATE')
    return {
      kStore: keyStore(certificate.commonName, key, chain, password).toString('base64'),
      tStore: trustStore(root, password).toString('base64'),
      password,
      caChain: [...new Set([...above, root])].join(''),
      clientKey: key,
      clientCert,
    }
  }

  async #issue(
    fs: FileSystem,
    projectId: number,
    asked: Pick<SigningRequest, 'csr' | 'lifeSeconds'>,
    keptKey?: string,
  ): Promise<Issued> {
    const { userId, commonName } = await fs.call(ownCertificate, { projectId })
    const uri = uriOf({ cluster: this.#signer.cluster, role: PERSON_ROLE, id: `${projectId}.${userId}` })
    const request = { ...asked, commonName, uri, publicKey: await publicKeyInRequest(asked.csr) }
    const chain = await this.authority.sign(request)
    const leaf = new X509Certificate(chain)
    requireAsAsked(leaf, request)
    const fingerprint = fingerprintOf(leaf).toString('hex')
    const certificate = await fs.call(enterCertificate, {
      projectId,
      commonName,
      fingerprint,
      serial: leaf.serialNumber,
      expiresSeconds: leaf.validToDate.getTime() / 1000,
      isExternal: this.authority.isExternal,
      sealed: keptKey && this.#sealer.seal(purposeOf(fingerprint), keptKey + chain),
    })
    return this.#issued(certificate, chain)
  }

  #issued(certificate: PersonCertificate, chain: string): Issued {
    return { certificate, chain, root: this.root, renewSeconds: renewalOf(certificate) }
  }
}

const purposeOf = (fingerprint: string): string => `key of certificate ${fingerprint}`

function renewalOf({ issuedSeconds, expiresSeconds }: PersonCertificate): number {
  return Math.floor(
    renewalMs({ notBeforeMs: issuedSeconds * 1000, notAfterMs: expiresSeconds * 1000 }) / 1000,
  )
}

/** An authority that copies names from the request would let people call themselves what they like. */
function requireAsAsked(leaf: X509Certificate, { publicKey, commonName, uri }: SigningRequest): void {
  const isAsAsked =
    !leaf.ca &&
    leaf.toLegacyObject().subject.CN === commonName &&
    leaf.subjectAltName === `URI:${uri}` &&
    leaf.publicKey.export({ type: 'spki', format: 'der' }).equals(publicKey)
  if (isAsAsked) return
  const what = 'the authority certified something other than it was asked to'
  throw new FsError('UNAVAILABLE', `${what}: an operator must set it up as docs/certificates.md says`)
}
