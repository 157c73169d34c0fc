/** Signing in with OpenID Connect. What lies between the two steps travels in a sealed cookie. */
import { FsError } from '@hopbine/common/base/errors.ts'
import { signInFederated } from '@hopbine/common/protocol/credentials.ts'
import { Type } from 'typebox'
import { WELCOME_PATH } from '../accounts/links.ts'
import type { Checks, OpenIdProvider } from '../accounts/openid.ts'
import { openSession } from '../accounts/sign-in.ts'
import { nowSeconds } from '../accounts/tokens.ts'
import { cookieOf } from '../plugins/authentication.ts'
import { policy } from '../plugins/policy.ts'
import { rateLimit } from '../plugins/rate-limit.ts'
import { setCookie, setSessionCookie } from '../plugins/session-cookie.ts'
import { API_PREFIX, type App } from '../services.ts'

const COOKIE = 'hopbine_oidc'
const CALLBACK = '/auth/oidc/callback'
/** How long somebody may take at the provider. */
const FLOW_SECONDS = 600
const response = { 302: Type.Null({ description: 'Where the browser goes next.' }) }

const BEGIN = {
  config: policy('beginOidc', 'session', 'nothing'),
  schema: { summary: 'Send a browser to the OpenID provider', response },
}
const FINISH = {
  config: policy('finishOidc', 'session', 'nothing'),
  schema: { summary: 'Where the provider sends it back; sets the session cookie', response },
}

export async function oidcRoutes(app: App): Promise<void> {
  const { config, publicUrl, sealer, operator, limits } = app.services
  const path = API_PREFIX + CALLBACK
  const loaded =
    config.oidc &&
    (await (await import('../accounts/openid.ts')).OpenIdProvider.load(config.oidc, publicUrl + path))
  const provider = (): OpenIdProvider => {
    if (loaded === undefined)
      throw new FsError('NOT_FOUND', 'no OpenID provider is set up: sign in with a password')
    return loaded
  }
  const countAttempt = rateLimit(limits.attemptsPerMinute, 'attempts to sign in')

  app.get('/auth/oidc', BEGIN, async (_request, reply) => {
    const { url, checks } = await provider().begin()
    const flow = sealer.seal(COOKIE, JSON.stringify({ checks, endSeconds: nowSeconds() + FLOW_SECONDS }))
    setCookie(reply, COOKIE, flow, { path, sameSite: 'lax', maxAge: FLOW_SECONDS })
    return reply.redirect(url.href)
  })
  app.get(CALLBACK, FINISH, async (request, reply) => {
    await countAttempt(request.ip)
    const flow: { checks: Checks; endSeconds: number } | null = JSON.parse(
      sealer.tryOpen(COOKIE, cookieOf(request, COOKIE) ?? '') ?? 'null',
    )
    if (flow === null || flow.endSeconds < nowSeconds()) {
      throw new FsError('UNAUTHENTICATED', `this browser is not signing in: start at ${API_PREFIX}/auth/oidc`)
    }
    const identity = await provider().finish(request.url, flow.checks)
    setSessionCookie(
      reply,
      await openSession(session => operator.call(signInFederated, { ...identity, session })),
    )
    setCookie(reply, COOKIE, '', { path, maxAge: 0 })
    return reply.redirect(WELCOME_PATH)
  })
}
