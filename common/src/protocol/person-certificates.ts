/**
 * The register of people's certificates, each for one account in one project. The platform service has them
 * signed and enters them; a namenode lets in only what is entered here and not revoked.
 */
import { FsError } from '../base/errors.ts'
import { flag, int, list, nothing, optional, record, text, type ValueOf } from '../wire/codec.ts'
import { type Method, method } from './method.ts'
import { paging } from './projects.ts'

export const DOWNLOAD_FORMATS = ['pem', 'pkcs12', 'jks'] as const

/**
 * Of one member that have not expired, or did within a day. Revoked ones count, or the revocation list would
 * have no bound.
 */
export const RECENT_CERTIFICATES_MAX = 256

/** Throws NOT_PERMITTED while a member has that many: asked before signing, and again when entering. */
export function requireRoom(fullUntilSeconds: number, nowSeconds: number): void {
  if (nowSeconds >= fullUntilSeconds) return
  const what = `you have had ${RECENT_CERTIFICATES_MAX} certificates for this project lately`
  const until = new Date(fullUntilSeconds * 1000).toISOString()
  throw new FsError('NOT_PERMITTED', `${what}: use one of them, or wait until ${until}`)
}

const facts = {
  /** Upper-case hexadecimal digits. */
  serial: text,
  /** SHA-256 of the certificate, in lower-case hexadecimal digits. */
  fingerprint: text,
  /** `PROJECT__user`, as they were called then. */
  commonName: text,
  expiresSeconds: int,
  /** An authority outside the cluster signed it. */
  isExternal: flag,
}

export const personCertificate = record({
  id: int,
  ...facts,
  user: text,
  issuedSeconds: int,
  /** 0: it was not revoked. */
  revokedSeconds: int,
  reason: text,
})
export type PersonCertificate = ValueOf<typeof personCertificate>
const page = record({ items: list(personCertificate), more: flag })

/**
 * Enters a certificate of the caller. `sealed`: its key and chain, if the platform made the key and keeps it
 * for downloads. NOT_PERMITTED for a member with too many.
 */
export const enterCertificate = method(
  580,
  'enterCertificate',
  'write',
  2,
  record({ projectId: int, ...facts, sealed: optional(text) }),
  personCertificate,
)
/** What a certificate of the caller must say, and the one that the platform keeps. Members only. */
export const ownCertificate = method(
  581,
  'ownCertificate',
  'read',
  2,
  record({ projectId: int }),
  record({
    userId: int,
    commonName: text,
    kept: optional(record({ certificate: personCertificate, sealed: text })),
    /** See `requireRoom`. */
    fullUntilSeconds: int,
  }),
)
/** Data Owners and administrators see all of the project, other members their own. */
export const listCertificates = method(
  582,
  'listCertificates',
  'read',
  2,
  record({ projectId: int, ...paging }),
  page,
)
/** For whoever sees it in the list; its sessions end. Revoking it again changes nothing. */
export const revokeCertificate = method(
  583,
  'revokeCertificate',
  'write',
  2,
  record({ projectId: int, serial: text }),
  nothing,
)
/** Of all projects, until a week after they expired. Operators only. */
export const revokedCertificates = method(584, 'revokedCertificates', 'read', 2, record(paging), page)
/** Changes with each revocation, so that a signed list can be kept until then. Operators only. */
export const revocationStamp = method(585, 'revocationStamp', 'read', 2, nothing, record({ stamp: int }))
/** Puts the step that pushes the revocation list into the outbox. Operators only. */
export const pushRevocations = method(586, 'pushRevocations', 'write', 2, nothing, nothing)
/** Where certificates are shown: the TCP addresses of the namenodes. Any of them answers. */
export const namenodeAddresses = method(
  587,
  'namenodeAddresses',
  'session',
  2,
  nothing,
  record({ servers: list(record({ host: text, port: int })) }),
)

export const PERSON_CERTIFICATE_METHODS: readonly Method<unknown, unknown>[] = [
  enterCertificate,
  ownCertificate,
  listCertificates,
  revokeCertificate,
  revokedCertificates,
  revocationStamp,
  pushRevocations,
  namenodeAddresses,
]
