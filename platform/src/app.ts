/**
 * The REST service as a Fastify app: plugins in the order in which a request meets them, then the routes. It
 * keeps no state of its own and listens nowhere.
 */

import { randomUUID } from 'node:crypto'
import { fastifyCookie } from '@fastify/cookie'
import { type FastifyBaseLogger, type FastifyPluginAsync, fastify, LogController } from 'fastify'
import { TransferSlots } from './files/transfer-slots.ts'
import { HOPSWORKS_PREFIX, hopsworksApi } from './hopsworks/api.ts'
import { conventions } from './plugins/conventions.ts'
import { sendFailure } from './plugins/errors.ts'
import { idempotency } from './plugins/idempotency.ts'
import { observation } from './plugins/observation.ts'
import { openapi } from './plugins/openapi.ts'
import { enforcePolicies } from './plugins/policy.ts'
import { validation } from './plugins/validation.ts'
import { activityRoutes } from './routes/activities.ts'
import { auditRoutes } from './routes/audit.ts'
import { passwordRoutes, sessionRoutes } from './routes/auth.ts'
import { certificateRoutes } from './routes/certificates.ts'
import { datasetRoutes } from './routes/datasets.ts'
import { discoveryRoutes } from './routes/discovery.ts'
import { fileContentRoutes } from './routes/file-content.ts'
import { fileRoutes, fileTagRoutes } from './routes/files.ts'
import { keyRoutes } from './routes/keys.ts'
import { memberRoutes } from './routes/members.ts'
import { oidcRoutes } from './routes/oidc.ts'
import { outboxRoutes } from './routes/outbox.ts'
import { pageRoutes } from './routes/pages.ts'
import { projectRoutes } from './routes/projects.ts'
import { quotaRoutes } from './routes/quotas.ts'
import { secretRoutes } from './routes/secrets.ts'
import { serviceRoutes } from './routes/service.ts'
import { shareRoutes } from './routes/shares.ts'
import { tagRoutes } from './routes/tags.ts'
import { trashRoutes } from './routes/trash.ts'
import { uploadRoutes } from './routes/uploads.ts'
import { userRoutes } from './routes/users.ts'
import { API_PREFIX, type App, type Services } from './services.ts'

/** Each gets a scope of its own, so the parsers and hooks that it adds stay with it. */
const NATIVE_ROUTES: readonly ((app: App) => void | Promise<void>)[] = [
  sessionRoutes,
  passwordRoutes,
  keyRoutes,
  secretRoutes,
  oidcRoutes,
  userRoutes,
  projectRoutes,
  memberRoutes,
  discoveryRoutes,
  datasetRoutes,
  shareRoutes,
  tagRoutes,
  fileRoutes,
  fileContentRoutes,
  fileTagRoutes,
  uploadRoutes,
  trashRoutes,
  quotaRoutes,
  certificateRoutes,
  outboxRoutes,
  auditRoutes,
  activityRoutes,
  serviceRoutes,
]

/** A client's own id for a request is taken if it is harmless in a log. */
const REQUEST_ID = /^[\w-]{8,64}$/

export function buildApp(services: Services, log: FastifyBaseLogger): App {
  const app: App = fastify({
    loggerInstance: log,
    logController: new LogController({ disableRequestLogging: true }),
    genReqId: ({ headers }) => REQUEST_ID.exec(String(headers['x-request-id'] ?? ''))?.[0] ?? randomUUID(),
    trustProxy: services.config.trustedProxies ?? false,
    bodyLimit: services.limits.bodyBytes,
    routerOptions: { maxParamLength: services.limits.headerBytes },
    frameworkErrors: sendFailure,
    // No plugin waits for anything outside, and a busy machine is no reason to give up.
    pluginTimeout: 0,
  })
  app.decorate('services', services)
  app.decorate('transfers', new TransferSlots(services.limits))
  app.register(fastifyCookie, { hook: false })
  validation(app)
  conventions(app)
  observation(app)
  enforcePolicies(app)
  idempotency(app)
  openapi(app)
  pageRoutes(app)
  for (const routes of NATIVE_ROUTES) {
    const plugin: FastifyPluginAsync = async scope => routes(scope)
    app.register(plugin, { prefix: API_PREFIX })
  }
  app.register(hopsworksApi, { prefix: HOPSWORKS_PREFIX })
  return app
}
