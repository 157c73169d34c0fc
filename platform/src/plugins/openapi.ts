/** The OpenAPI 3.1 document of the native API, made from the routes' schemas and policies, and its page. */
import { fastifySwagger, type SwaggerTransform } from '@fastify/swagger'
import { fastifySwaggerUi } from '@fastify/swagger-ui'
import type { FastifyPluginAsync } from 'fastify'
import { Type } from 'typebox'
import { API_PREFIX, type App } from '../services.ts'
import { type Policy, policy } from './policy.ts'

const PAGE_POLICY =
  "default-src 'self'; img-src 'self' data:; style-src 'self' 'unsafe-inline'; frame-ancestors 'none'"

const Failure = Type.Object(
  {
    code: Type.String({ description: 'One of the codes in docs/errors.md.' }),
    message: Type.String({ description: 'For people; it may change.' }),
    details: Type.Object({}, { additionalProperties: true }),
    requestId: Type.String(),
  },
  { $id: 'Failure' },
)
const FAILURES = {
  431: { type: 'null', description: 'The URL and the headers are too long.' },
  '4xx': { $ref: 'Failure#', description: 'Refused.' },
  '5xx': { $ref: 'Failure#', description: 'The service or the cluster has failed.' },
}

export function openapi(app: App): void {
  app.addSchema(Failure)
  app.register(fastifySwagger, {
    openapi: {
      openapi: '3.1.0',
      info: {
        title: 'Hopbine',
        version: '1',
        description: 'Projects, datasets and their files. docs/api.md has the conventions.',
      },
      servers: [{ url: API_PREFIX }],
      components: {
        securitySchemes: {
          token: { type: 'http', scheme: 'bearer', description: 'An API key or a session.' },
        },
      },
    },
    refResolver: { buildLocalReference: schema => String(schema.$id) },
    transform: describe,
  })
  app.register(page)
}

function needsText(needs: Policy['needs']): string {
  if (needs === 'nothing') return 'no credential'
  if (needs === 'session') return 'a session'
  return needs.length === 0 ? 'any credential' : needs.join(', ')
}

/** A route that streams its body has no schema for it, and names its type as `consumes`. */
const describe: SwaggerTransform = ({ schema = {}, url, route }) => {
  const declared = route.config?.policy
  if (declared === undefined || !url.startsWith(API_PREFIX)) return { url, schema: { hide: true } }
  const { action, object, needs } = declared
  return {
    url,
    schema: {
      operationId: action,
      tags: [object],
      // A body that is streamed has a media type, and no schema to be checked against.
      ...(schema.consumes && { body: { type: 'string', format: 'binary' } }),
      ...schema,
      ...(schema.consumes && { body: { type: 'string', format: 'binary' } }),
      description: `${schema.description ?? ''} Needs ${needsText(needs)}.`.trim(),
      security: needs === 'nothing' ? [] : [{ token: [] }],
      response: Object.assign({}, schema.response, FAILURES),
    },
  }
}

const page: FastifyPluginAsync = async scope => {
  scope.addHook('onRoute', route => {
    route.config = { ...route.config, ...policy('browseApi', 'service', 'nothing') }
  })
  scope.get(`${API_PREFIX}/openapi.json`, { schema: { hide: true } }, async () => scope.swagger())
  await scope.register(fastifySwaggerUi, {
    routePrefix: `${API_PREFIX}/docs`,
    staticCSP: PAGE_POLICY,
    theme: { title: 'Hopbine API' },
    uiConfig: { layout: 'BaseLayout' },
  })
}
