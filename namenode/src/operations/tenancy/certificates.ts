/** The register of people's certificates. Nothing is signed or parsed here. */
import { present } from '@hopbine/common/base/assert.ts'
import { FsError } from '@hopbine/common/base/errors.ts'
import * as rpc from '@hopbine/common/protocol/person-certificates.ts'
import type { Principal } from '@hopbine/common/rpc/principal.ts'
import type { CertificateRow } from '../../store/tenancy/certificate-table.ts'
import type { Tx } from '../../store/tx.ts'
import { audit, namesOf } from '../../tenancy/audit.ts'
import { missing, requireAccount, requireOperator, requireRole, roleIn } from '../../tenancy/authority.ts'
import { askForPush, revokeAll } from '../../tenancy/certificates.ts'
import { pageOf } from '../../tenancy/pages.ts'
import { plainRead, plainWrite } from '../operation.ts'

const DAY_SECONDS = 24 * 3600
const KEEP_EXPIRED_SECONDS = 7 * DAY_SECONDS
/** Old rows that go with each new one. */
const FORGOTTEN_MAX = 16

const enterCertificate = plainWrite(rpc.enterCertificate, (tx, context, request) => {
  const { certificates } = tx.tenancy
  const { projectId, serial, fingerprint, sealed = null } = request
  const { index, seconds } = context
  const userId = requireMember(tx, context, projectId)
  if (certificates.bySerial.get(serial) ?? certificates.byFingerprint.get(fingerprint)) {
    throw new FsError('ALREADY_EXISTS', `certificate ${serial} was entered before`)
  }
  rpc.requireRoom(fullUntil(tx, projectId, userId), seconds)
  certificates.forget.run(seconds - KEEP_EXPIRED_SECONDS, FORGOTTEN_MAX)
  // One that the platform keeps is audited when it is handed out; its renewals are nobody's doing.
  if (sealed === null) audit(tx, context, { projectId, action: 'issueCertificate', object: serial })
  else certificates.dropKey.run(projectId, userId)
  const isExternal = Number(request.isExternal)
  certificates.insert.run({ ...request, id: index, userId, issuedSeconds: seconds, isExternal, sealed })
  return viewOf(present(certificates.bySerial.get(serial), 'the new certificate'))
})

const ownCertificate = plainRead(rpc.ownCertificate, (tx, who, { projectId }) => {
  const userId = requireMember(tx, who, projectId)
  const row = tx.tenancy.certificates.kept.get(projectId, userId)
  const kept = row?.sealed ? { certificate: viewOf(row), sealed: row.sealed } : undefined
  return {
    userId,
    commonName: namesOf(tx, { userId, projectId }).user,
    kept,
    fullUntilSeconds: fullUntil(tx, projectId, userId),
  }
})

const listCertificates = plainRead(rpc.listCertificates, (tx, who, request) => {
  const { pageOfProject, pageOfMember } = tx.tenancy.certificates
  const { projectId } = request
  const only = confinedTo(tx, who, projectId)
  return pageOf(request, bounds => {
    const rows =
      only === undefined ? pageOfProject.all(projectId, bounds) : pageOfMember.all(projectId, only, bounds)
    return rows.map(viewOf)
  })
})

const revokeCertificate = plainWrite(
  rpc.revokeCertificate,
  (tx, context, { projectId, serial }) => {
    const only = confinedTo(tx, context, projectId)
    const row = tx.tenancy.certificates.bySerial.get(serial.toUpperCase())
    if (row?.projectId !== projectId || (only !== undefined && only !== row.userId)) {
      throw missing('certificate', `there is no certificate ${serial} that you may revoke in this project`)
    }
    audit(tx, context, {
      projectId,
      action: 'revokeCertificate',
      object: row.serial,
      reason: `of ${row.user}`,
    })
    revokeAll(tx, context, [row], 'on request')
    return {}
  },
  { frees: true },
)

const revokedCertificates = plainRead(rpc.revokedCertificates, (tx, who, request) => {
  requireOperator(who, 'revoked certificates')
  return pageOf(request, bounds => tx.tenancy.certificates.pageOfRevoked.all(bounds).map(viewOf))
})

const revocationStamp = plainRead(rpc.revocationStamp, (tx, who) => {
  requireOperator(who, 'revoked certificates')
  return { stamp: tx.tenancy.certificates.lastRevocation.get() ?? 0 }
})

const pushRevocations = plainWrite(rpc.pushRevocations, (tx, context) => {
  requireOperator(context, 'revoked certificates')
  askForPush(tx, context)
  return {}
})

export const CERTIFICATE_OPERATIONS = [
  enterCertificate,
  ownCertificate,
  listCertificates,
  revokeCertificate,
  revokedCertificates,
  revocationStamp,
  pushRevocations,
]

/** Answers the id of the account. */
function requireMember(tx: Tx, who: Principal, projectId: number): number {
  requireRole(tx, who, projectId, 'observer')
  return requireAccount(tx, who).id
}

/** The one account whose certificates the caller sees; undefined: everybody's. */
function confinedTo(tx: Tx, who: Principal, projectId: number): number | undefined {
  requireRole(tx, who, projectId, 'observer', 'admin')
  const role = roleIn(tx, who, projectId)
  return role === undefined || role === 'owner' ? undefined : requireAccount(tx, who).id
}

function fullUntil(tx: Tx, projectId: number, userId: number): number {
  const expires = tx.tenancy.certificates.latestExpiry.get(projectId, userId, rpc.RECENT_CERTIFICATES_MAX - 1)
  return expires === undefined ? 0 : expires + DAY_SECONDS
}

function viewOf(row: CertificateRow): rpc.PersonCertificate {
  return { ...row, isExternal: row.isExternal === 1 }
}
