/** What holds for every request and answer, whichever route it is. */
import { FsError } from '@hopbine/common/base/errors.ts'
import type { FastifyReply, FastifyRequest } from 'fastify'
import { API_PREFIX, type App } from '../services.ts'
import { sendFailure } from './errors.ts'

/** Nothing that people uploaded may run as a page of this origin, or stay in a shared cache. */
const HEADERS = {
  'cache-control': 'no-store',
  'content-security-policy': "default-src 'none'; frame-ancestors 'none'; sandbox allow-downloads",
  'referrer-policy': 'no-referrer',
  'x-content-type-options': 'nosniff',
}
const METHODS = ['GET', 'HEAD', 'POST', 'PUT', 'PATCH', 'DELETE', 'OPTIONS'] as const

export function conventions(app: App): void {
  app.setErrorHandler(sendFailure)
  app.addHook('onRequest', (request, reply, done) => {
    reply.headers(HEADERS).header('x-request-id', request.id)
    const { schema, config } = request.routeOptions
    const isReadWhole = schema?.body !== undefined && request.mediaType === 'application/json'
    if (isReadWhole || request.is404 || config.policy?.needs === 'nothing') hurry(request)
    // The lowest status that a route declares is its answer, unless it says otherwise.
    const status = Number(Object.keys(schema?.response ?? {})[0])
    if (status < 300) reply.code(status)
    done(request.is404 ? wrongMethod(request, reply) : undefined)
  })
  app.addHook('onResponse', (request, _reply, done) => {
    hurry(request)
    done()
  })
  app.setNotFoundHandler(async () => {
    throw new FsError('NOT_FOUND', `there is no such route: see ${API_PREFIX}/docs`)
  })
}

/** 405 for an address of the native API that takes only other methods. */
function wrongMethod({ url, server }: FastifyRequest, reply: FastifyReply): Error | undefined {
  const routes = METHODS.flatMap(method => {
    const found = server.findRoute({ method, url })
    return found === null ? [] : { method, parameters: Object.keys(found.params).length }
  })
  // As in OpenAPI, a literal segment wins over a parameter.
  const fewest = Math.min(...routes.map(({ parameters }) => parameters))
  const allowed = routes.flatMap(({ method, parameters }) => (parameters === fewest ? method : [])).join(', ')
  if (allowed === '' || !url.startsWith(API_PREFIX)) return undefined
  reply.header('allow', allowed)
  return Object.assign(new Error(`this address takes ${allowed}`), { statusCode: 405 })
}

/**
 * Only an upload that was admitted may take its time: any other body arrives soon, or its connection ends.
 */
function hurry({ raw, server }: FastifyRequest): void {
  if (raw.complete) return
  const timer = setTimeout(() => raw.complete || raw.destroy(), server.services.limits.arrivalMs).unref()
  raw.once('close', () => clearTimeout(timer))
}
