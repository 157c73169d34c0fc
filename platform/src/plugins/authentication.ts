/** Who sends a request: by `Authorization: Bearer` or `ApiKey`, or by a browser's session cookie. */
import { FsError } from '@hopbine/common/base/errors.ts'
import { noteCredentialUse } from '@hopbine/common/protocol/credentials.ts'
import type { FastifyRequest } from 'fastify'
import { type Caller, callerOf } from '../accounts/caller.ts'
import { isSameSecret, nowSeconds } from '../accounts/tokens.ts'
import type { Services } from '../services.ts'

export const SESSION_COOKIE = 'hopbine_session'
const AUTHORIZATION = /^(?:Bearer|ApiKey) +(\S+)$/i
/** A credential's last use is written no more often. */
const USE_SECONDS = 60

/** UNAUTHENTICATED; ACCESS_DENIED for a change that shows the cookie without its CSRF token. */
export async function authenticate(request: FastifyRequest): Promise<Caller> {
  const { operator } = request.server.services
  const token = AUTHORIZATION.exec(request.headers.authorization ?? '')?.[1]
  const caller = await (token === undefined
    ? byCookie(request)
    : callerOf(operator, token, ['key', 'session']))
  const { prefix, usedSeconds } = caller.credential
  if (usedSeconds + USE_SECONDS <= nowSeconds()) await operator.call(noteCredentialUse, { prefix })
  return caller
}

/** What a page of ours can read and send along, and a page of another site cannot. */
export function csrfTokenOf({ sealer }: Services, sessionPrefix: string): string {
  return sealer.sign('csrf', sessionPrefix)
}

export function cookieOf(request: FastifyRequest, name: string): string | undefined {
  return request.server.parseCookie(request.headers.cookie ?? '')[name]
}

export function isSafe({ method }: FastifyRequest): boolean {
  return method === 'GET' || method === 'HEAD' || method === 'OPTIONS'
}

async function byCookie(request: FastifyRequest): Promise<Caller> {
  const { services } = request.server
  const token = request.headers.authorization === undefined ? cookieOf(request, SESSION_COOKIE) : undefined
  if (token === undefined) {
    throw new FsError('UNAUTHENTICATED', 'send "Authorization: Bearer TOKEN" with an API key or a session')
  }
  const caller = await callerOf(services.operator, token, ['session'])
  const shown = String(request.headers['x-csrf-token'])
  if (isSafe(request) || isSameSecret(shown, csrfTokenOf(services, caller.credential.prefix))) return caller
  throw new FsError(
    'ACCESS_DENIED',
    'a change by cookie needs the header X-CSRF-Token: see GET /auth/session',
  )
}
