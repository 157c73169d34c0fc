/** The service itself, for load balancers and Prometheus. */
import { FsError, isFsError } from '@hopbine/common/base/errors.ts'
import { refuse } from '../accounts/caller.ts'
import { policy } from '../plugins/policy.ts'
import { NO_CONTENT, textAnswer } from '../schemas/basics.ts'
import type { App } from '../services.ts'

const HEALTH_MS = 5000

const HEALTH = {
  config: policy('getHealth', 'service', 'nothing'),
  schema: { summary: 'Whether the service can read the metadata; 503 if not', response: NO_CONTENT },
}
const METRICS = {
  config: policy('getMetrics', 'service', ['ADMIN']),
  schema: { summary: 'Counts and times of requests, for Prometheus', response: textAnswer('text/plain') },
}

export function serviceRoutes(app: App): void {
  app.get('/health', HEALTH, () =>
    app.services.operator.exists('/', { signal: AbortSignal.timeout(HEALTH_MS) }).catch(error => {
      throw isFsError(error, 'CANCELLED') ? new FsError('UNAVAILABLE') : error
    }),
  )
  app.get('/metrics', METRICS, async ({ caller }, reply) => {
    const attempt = { action: 'getMetrics', object: 'service', projectId: 0 }
    if (!caller.account.isAdmin) await refuse(caller, attempt, 'this needs an administrator')
    reply.type(app.metrics.contentType)
    return app.metrics.metrics()
  })
}
