import { createHmac } from 'node:crypto'

/** RFC 6238, without the library that the service uses. */
export function codeAt(secret: string, step: number): string {
  const number = [...secret].reduce(
    (sum, letter) => sum * 32n + BigInt('ABCDEFGHIJKLMNOPQRSTUVWXYZ234567'.indexOf(letter)),
    0n,
  )
  const key = Buffer.from(number.toString(16).padStart(40, '0'), 'hex')
  const mac = createHmac('sha1', key).update(step.toString(16).padStart(16, '0'), 'hex').digest()
  return String((mac.readUInt32BE(mac.readUInt8(19) & 15) & 0x7fffffff) % 1e6).padStart(6, '0')
}
