/** The one page for people: where a one-time link and a sign-in with OpenID lead. */
import { hash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { WELCOME_PATH } from '../accounts/links.ts'
import { policy } from '../plugins/policy.ts'
import type { App } from '../services.ts'

export function pageRoutes(app: App): void {
  const page = readFileSync(new URL('../pages/welcome.html', import.meta.url), 'utf8')
  const inlined = [...page.matchAll(/<(script|style)[^>]*>(.*?)<\/\1>/gs)]
  const allowed = [
    "default-src 'none'; connect-src 'self'; form-action 'none'; frame-ancestors 'none'",
    ...inlined.map(([, tag, text = '']) => `${tag}-src 'sha256-${hash('sha256', text, 'base64')}'`),
  ].join('; ')
  for (const path of ['/', WELCOME_PATH]) {
    app.get(path, { config: policy('welcome', 'service', 'nothing') }, (_request, reply) =>
      reply.type('text/html; charset=utf-8').header('content-security-policy', allowed).send(page),
    )
  }
}
