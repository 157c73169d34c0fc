/** What routes work with. A file of routes exports one function of `(app: App)`. */

import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import type { FileSystem } from '@hopbine/client/index.ts'
import type {
  FastifyBaseLogger,
  FastifyInstance,
  RawReplyDefaultExpression,
  RawRequestDefaultExpression,
  RawServerDefault,
} from 'fastify'
import type { Sealer } from './accounts/sealer.ts'
import type { Certificates } from './ca/certificates.ts'
import type { Limits, PlatformConfig } from './config.ts'

export const API_PREFIX = '/api/v1'

export interface Services {
  readonly config: PlatformConfig
  readonly limits: Limits
  /** The service's own session. What a person asks for goes through `request.fs` instead. */
  readonly operator: FileSystem
  readonly sealer: Sealer
  readonly certificates: Certificates
  /** Origin for links; never taken from a request's Host header. */
  readonly publicUrl: string
  /** Aborted when the service begins to stop. */
  readonly stopping: AbortSignal
}

export type App = FastifyInstance<
  RawServerDefault,
  RawRequestDefaultExpression,
  RawReplyDefaultExpression,
  FastifyBaseLogger,
  TypeBoxTypeProvider
>

declare module 'fastify' {
  interface FastifyInstance {
    services: Services
  }
}
