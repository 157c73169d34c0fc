/**
 * Encrypts what the service must be able to read again (AES-256-GCM), with a key that the namenodes do not
 * have: their log, snapshots and backups give no secret away.
 */
import { createCipheriv, createDecipheriv, createHmac, hkdfSync, randomBytes } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { FsError } from '@hopbine/common/base/errors.ts'

const KEY_BYTES = 32
const NONCE_BYTES = 12
const TAG_BYTES = 16

export class Sealer {
  readonly #cipherKey: Buffer
  readonly #macKey: Buffer

  constructor(key: Buffer) {
    this.#cipherKey = Buffer.from(hkdfSync('sha256', key, '', 'cipher', KEY_BYTES))
    this.#macKey = Buffer.from(hkdfSync('sha256', key, '', 'mac', KEY_BYTES))
  }

  /** INVALID_ARGUMENT unless the file holds 64 hexadecimal digits. */
  static async load(path: string): Promise<Sealer> {
    const digits = (await readFile(path, 'utf8')).trim()
    if (/^[0-9a-f]{64}$/.test(digits)) return new Sealer(Buffer.from(digits, 'hex'))
    throw new FsError(
      'INVALID_ARGUMENT',
      `${path} is no key of 64 hexadecimal digits: restore it from a backup`,
    )
  }

  /** In base64url. `purpose` says what and whose it is, so that it cannot stand in for anything else. */
  seal(purpose: string, plain: string): string {
    const nonce = randomBytes(NONCE_BYTES)
    const cipher = createCipheriv('aes-256-gcm', this.#cipherKey, nonce).setAAD(Buffer.from(purpose))
    return Buffer.concat([nonce, cipher.update(plain), cipher.final(), cipher.getAuthTag()]).toString(
      'base64url',
    )
  }

  /** For what was stored. CORRUPT if it was altered, or sealed with another key or purpose. */
  open(purpose: string, sealed: string): string {
    const plain = this.tryOpen(purpose, sealed)
    if (plain !== undefined) return plain
    throw new FsError('CORRUPT', 'a secret cannot be opened: all platform services need the same sealing.key')
  }

  /** For what a client hands back: undefined where `open` throws. */
  tryOpen(purpose: string, sealed: string): string | undefined {
    const bytes = Buffer.from(sealed, 'base64url')
    if (bytes.length < NONCE_BYTES + TAG_BYTES) return undefined
    const decipher = createDecipheriv('aes-256-gcm', this.#cipherKey, bytes.subarray(0, NONCE_BYTES))
    decipher.setAAD(Buffer.from(purpose)).setAuthTag(bytes.subarray(-TAG_BYTES))
    const plain = decipher.update(bytes.subarray(NONCE_BYTES, -TAG_BYTES))
    try {
      return Buffer.concat([plain, decipher.final()]).toString()
    } catch {
      return undefined
    }
  }

  /** HMAC-SHA-256 in base64url. */
  sign(purpose: string, text: string): string {
    return createHmac('sha256', this.#macKey).update(`${purpose}\0${text}`).digest('base64url')
  }
}
