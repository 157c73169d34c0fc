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
  requireRoom,
  revocationStamp,
} from '@hopbine/common/protocol/person-certificates.ts'
import type { Caller } from '../accounts/caller.ts'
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

/** A request that names a project. */
interface Applicant {
  readonly fs: FileSystem
  readonly project: { readonly id: number }
  readonly caller: Caller
}

interface Surroundings {
  readonly config: { readonly pkiFolder: string; readonly certificates?: CertificateConfig | undefined }
  readonly operator: FileSystem
  readonly sealer: Sealer
  readonly stopping: AbortSignal
}

const LIFE_SECONDS_DEFAULT = 24 * 3600
const LIST_KEPT_MS = 5_000
const PASSWORD_BYTES = 24

export class Certificates {
  readonly authority: CertificateAuthority
  readonly #signer: Signer
  readonly #sealer: Sealer
  readonly #operator: FileSystem
  readonly #lifeSeconds: number
  #list: { stamp: number; untilMs: number; pem: Promise<string> } | undefined

  constructor({ config, operator, sealer, stopping }: Surroundings) {
    const { vault, lifeSeconds = LIFE_SECONDS_DEFAULT } = config.certificates ?? {}
    this.#signer = requireSigner(config.pkiFolder)
    this.#sealer = sealer
    this.#operator = operator
    this.#lifeSeconds = lifeSeconds
    this.authority = vault
      ? new VaultAuthority(vault, stopping)
      : new ClusterAuthority(this.#signer, operator)
  }

  /** The cluster's root, as PEM: namenodes and this service are known by it, whoever signs for people. */
  get root(): string {
    return this.#signer.roots
  }

  /** The authority's, which is asked again only after a revocation or some seconds: anybody may call this. */
  async revocationList(): Promise<string> {
    const { stamp } = await this.#operator.call(revocationStamp, {})
    if (this.#list?.stamp !== stamp || Date.now() > this.#list.untilMs) {
      this.#list = { stamp, untilMs: Date.now() + LIST_KEPT_MS, pem: this.authority.revocationList() }
    }
    return this.#list.pem
  }

  /**
   * For the key of a request (DER). Its life is cut to the configured one, and to that of the caller's API
   * key. Throws INVALID_ARGUMENT.
   */
  issue({ fs, project, caller }: Applicant, csr: Buffer, askedSeconds = this.#lifeSeconds): Promise<Issued> {
    const leftSeconds = Math.max(1, Math.floor(endOf(caller) - Date.now() / 1000))
    return this.#issue(fs, project.id, {
      csr,
      lifeSeconds: Math.min(askedSeconds, this.#lifeSeconds, leftSeconds),
    })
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

  /**
   * The same on its way to the person, which the audit notes, with a fresh password for key stores. An API
   * key that ends sooner gets one of its own.
   */
  async handOut(applicant: Applicant, format: string): Promise<IssuedWithKey & { password: string }> {
    const { fs, project, caller } = applicant
    let issued = await this.keep(fs, project.id)
    if (issued.certificate.expiresSeconds > endOf(caller)) {
      const key = makeKey().keyPem
      issued = { ...(await this.issue(applicant, await makeRequest(key, caller.account.name))), key }
    }
    const object = issued.certificate.serial
    await fs.call(recordAudit, {
      projectId: project.id,
      action: 'downloadCertificate',
      object,
      decision: 'allowed',
      reason: format,
    })
    return { ...issued, password: randomBytes(PASSWORD_BYTES).toString('hex') }
  }

  /** In the fields that Hopsworks' clients read; the stores are JKS in base64. */
  async javaCredentials(applicant: Applicant) {
    const { certificate, key, chain, root, password } = await this.handOut(applicant, 'jks')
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
    const { userId, commonName, fullUntilSeconds } = await fs.call(ownCertificate, { projectId })
    requireRoom(fullUntilSeconds, Date.now() / 1000)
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

/** When the caller's API key expires, in seconds since 1970. */
function endOf({ credential: { kind, expiresSeconds } }: Caller): number {
  return kind === 'key' && expiresSeconds !== 0 ? expiresSeconds : Number.POSITIVE_INFINITY
}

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
