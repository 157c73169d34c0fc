/** What each kind of step in the outbox does. */
import { isFsError } from '@hopbine/common/base/errors.ts'
import { pushRevocations } from '@hopbine/common/protocol/person-certificates.ts'
import { speakFor } from '../accounts/caller.ts'
import { requestOutside } from '../ca/outside-request.ts'
import type { Services } from '../services.ts'
import type { StepHandlers } from './worker.ts'

const inAnHour = (): number => Math.floor(Date.now() / 1000) + 3600

export function stepHandlers({ operator, certificates, config, stopping }: Services): StepHandlers {
  const { authority } = certificates
  const pushUrls = config.certificates?.pushUrls ?? []
  return {
    async 'certify-member'({ projectId, subject }) {
      try {
        return (await certificates.keep(speakFor(operator, Number(subject), projectId), projectId))
          .renewSeconds
      } catch (error) {
        // An account that is not active gets none, and may come back.
        if (isFsError(error, 'UNAUTHENTICATED')) return inAnHour()
        throw error
      }
    },
    async 'revoke-externally'({ subject }) {
      await authority.revoke(subject)
      // Only now does its list have the certificate.
      await operator.call(pushRevocations, {})
      return undefined
    },
    async 'push-revocations'() {
      if (pushUrls.length === 0) return undefined
      const headers = { 'content-type': 'application/x-pem-file' }
      const request = { method: 'PUT', headers, body: await authority.revocationList() }
      await Promise.all(pushUrls.map(url => requestOutside(url, request, stopping)))
      return inAnHour()
    },
  }
}
