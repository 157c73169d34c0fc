/** One-time codes (RFC 6238): six digits every 30 seconds, which is what all authenticator apps take. */
import { Secret, TOTP } from 'otpauth'

/** What an account's secret is sealed for. */
export const totpPurpose = (userId: number) => `totp of ${userId}`

/** A secret in base32, and the `otpauth:` address that an app reads from a QR code. */
export function drawTotp(user: string): { secret: string; uri: string } {
  const totp = new TOTP({ issuer: 'Hopbine', label: user, secret: new Secret() })
  return { secret: totp.secret.base32, uri: totp.toString() }
}

/** The time step whose code this is, if it is the present one or next to it. */
export function stepOfCode(secret: string, code: string): number | undefined {
  if (!/^[0-9]{6}$/.test(code)) return undefined
  const totp = new TOTP({ secret })
  const timestamp = Date.now()
  const offset = totp.validate({ token: code, timestamp, window: 1 })
  return offset === null ? undefined : totp.counter({ timestamp }) + offset
}
