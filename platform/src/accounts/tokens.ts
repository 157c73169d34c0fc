/**
 * Tokens of API keys, sessions and links: `PREFIX.SECRET`. The secret has 256 random bits, so a fast digest
 * keeps it as well as a slow one would. The first letters let a scanner of leaked secrets know them.
 */
import { hash, randomBytes, timingSafeEqual } from 'node:crypto'
import type { CredentialKind, StoredToken } from '@hopbine/common/protocol/credentials.ts'

const MARKS: Readonly<Record<CredentialKind, string>> = { key: 'hbk', session: 'hbs', link: 'hbl' }
const TOKEN = /^(hb[ksl]_[0-9a-f]{20})\.[0-9a-f]{64}$/

export function drawToken(
  kind: CredentialKind,
  expiresSeconds: number,
): { token: string; stored: StoredToken } {
  const prefix = `${MARKS[kind]}_${randomBytes(10).toString('hex')}`
  const token = `${prefix}.${randomBytes(32).toString('hex')}`
  return { token, stored: { prefix, digest: digestOf(token), expiresSeconds } }
}

/** Undefined for what is no token. */
export function prefixOf(token: string): string | undefined {
  return TOKEN.exec(token)?.[1]
}

export function digestOf(token: string): string {
  return hash('sha256', token)
}

/** In a time that tells nothing but the lengths. */
export function isSameSecret(shown: string, known: string): boolean {
  const [left, right] = [Buffer.from(shown), Buffer.from(known)]
  return left.length === right.length && timingSafeEqual(left, right)
}

export function nowSeconds(): number {
  return Math.floor(Date.now() / 1000)
}
