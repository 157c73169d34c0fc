/**
 * The routes that Hopsworks' clients expect. They translate and nothing more: policies, file services and the
 * namenode's operations are those of the native API.
 */
import { parse as parseForm } from 'node:querystring'
import { FsError } from '@hopbine/common/base/errors.ts'
import type { FastifyPluginAsync } from 'fastify'
import { accountRoutes, adminRoutes } from './accounts.ts'
import { datasetRoutes } from './datasets.ts'
import { sendHopsworksFailure } from './errors.ts'
import { flowRoutes } from './flow.ts'
import { keyRoutes } from './keys.ts'
import { listingRoutes } from './listing.ts'
import { memberRoutes, projectRoutes } from './projects.ts'
import { secretRoutes } from './secrets.ts'
import { tagRoutes, tagSchemaRoutes } from './tags.ts'
import { variableRoutes } from './variables.ts'

export const HOPSWORKS_PREFIX = '/hopsworks-api/api'

const ROUTES = [
  accountRoutes,
  adminRoutes,
  keyRoutes,
  secretRoutes,
  variableRoutes,
  projectRoutes,
  memberRoutes,
  listingRoutes,
  datasetRoutes,
  flowRoutes,
  tagRoutes,
  tagSchemaRoutes,
]

export const hopsworksApi: FastifyPluginAsync = async app => {
  app.setErrorHandler(sendHopsworksFailure)
  app.setNotFoundHandler(async () => {
    throw new FsError('NOT_FOUND', 'Hopbine does not serve this route of Hopsworks: see docs/hopsworks.md', {
      missing: 'route',
    })
  })
  const parseJson = app.getDefaultJsonParser('error', 'error')
  const asText = { parseAs: 'string' } as const
  app.removeAllContentTypeParsers()
  // The Python client declares JSON also where it sends no body.
  app.addContentTypeParser<string>('application/json', asText, (request, body, done) =>
    body === '' ? done(null) : parseJson(request, body, done),
  )
  app.addContentTypeParser<string>('application/x-www-form-urlencoded', asText, (_request, body, done) =>
    done(null, parseForm(body)),
  )
  app.addContentTypeParser('text/plain', asText, app.defaultTextParser)
  for (const routes of ROUTES) {
    const plugin: FastifyPluginAsync = async scope => routes(scope)
    app.register(plugin)
  }
}
