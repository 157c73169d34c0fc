/** Cookies that no script reads, and that travel over TLS only if they came that way. */
import type { SerializeOptions } from '@fastify/cookie'
import type { FastifyReply } from 'fastify'
import type { Session } from '../accounts/sign-in.ts'
import { SESSION_COOKIE } from './authentication.ts'

export function setCookie(reply: FastifyReply, name: string, value: string, options: SerializeOptions): void {
  const secure = reply.request.protocol === 'https' || reply.server.services.publicUrl.startsWith('https:')
  reply.header(
    'set-cookie',
    reply.server.serializeCookie(name, value, { httpOnly: true, secure, ...options }),
  )
}

/** Without a session the cookie is removed. */
export function setSessionCookie(reply: FastifyReply, session?: Session): void {
  const expires = new Date((session?.expiresSeconds ?? 0) * 1000)
  setCookie(reply, SESSION_COOKIE, session?.token ?? '', { path: '/', sameSite: 'strict', expires })
}
