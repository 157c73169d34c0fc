/** What other commands do to certificates, in their own transactions. */
import type { CertificateRow } from '../store/tenancy/certificate-table.ts'
import type { CommandContext, Tx } from '../store/tx.ts'

/** Has the platform see to it that the member has a good certificate, now and from then on. */
export function certifyMember(tx: Tx, { seconds }: CommandContext, projectId: number, userId: number): void {
  tx.tenancy.outbox.ask.run('certify-member', projectId, String(userId), { seconds })
}

export function endCertificates(tx: Tx, context: CommandContext, projectId: number, userId: number): void {
  const { certificates, outbox } = tx.tenancy
  revokeAll(
    tx,
    context,
    certificates.unexpired.all(projectId, userId, context.seconds),
    'the membership ended',
  )
  outbox.cancel.run('certify-member', projectId, String(userId))
}

/** Those that were revoked before keep their time and reason. One that the platform keeps is replaced. */
export function revokeAll(
  tx: Tx,
  context: CommandContext,
  rows: readonly CertificateRow[],
  reason: string,
): void {
  const { certificates, outbox } = tx.tenancy
  const { seconds, index } = context
  const good = rows.filter(row => row.revokedSeconds === 0)
  if (good.length === 0) return
  for (const { id, projectId, userId, serial, isExternal, sealed } of good) {
    certificates.revoke.run(seconds, index, reason, id)
    if (isExternal) outbox.ask.run('revoke-externally', projectId, serial, { seconds })
    if (sealed !== null) certifyMember(tx, context, projectId, userId)
  }
  askForPush(tx, context)
  tx.rightsChanged(context, [...new Set(good.map(row => row.projectId))])
}

export function askForPush(tx: Tx, { seconds }: CommandContext): void {
  tx.tenancy.outbox.ask.run('push-revocations', 0, '', { seconds })
}
