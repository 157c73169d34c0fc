/** When certificates are renewed: early enough that a third of their time is left for trying again. */

const RENEWAL_SHARE = 2 / 3

/** All in milliseconds since 1970. */
export function renewalMs({ notBeforeMs, notAfterMs }: { notBeforeMs: number; notAfterMs: number }): number {
  return notBeforeMs + (notAfterMs - notBeforeMs) * RENEWAL_SHARE
}
