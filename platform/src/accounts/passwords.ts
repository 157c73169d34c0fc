/** Password hashes by scrypt (RFC 7914), as PHC strings: each says what it cost, so the cost can rise. */
import { randomBytes, scrypt } from 'node:crypto'
import { FsError } from '@hopbine/common/base/errors.ts'
import { isSameSecret } from './tokens.ts'

export const PASSWORD_CHARACTERS_MIN = 12
export const PASSWORD_CHARACTERS_MAX = 256
/** Of OWASP's equally strong settings, one that takes only 16 MiB. */
const COST = 'ln=14,r=8,p=5'
const PHC = /^\$scrypt\$ln=(\d+),r=(\d+),p=(\d+)\$([^$]+)\$/
/** Hashes take turns, so that sign-ins never hold more than one core. Beyond so many waiting: BUSY. */
const WAITING_MAX = 64

let turn: Promise<unknown> = Promise.resolve()
let waiting = 0

/** INVALID_ARGUMENT for one that is too short or too long. */
export async function hashPassword(password: string): Promise<string> {
  const { length } = [...password]
  if (length < PASSWORD_CHARACTERS_MIN || length > PASSWORD_CHARACTERS_MAX) {
    throw new FsError(
      'INVALID_ARGUMENT',
      `a password has ${PASSWORD_CHARACTERS_MIN} to ${PASSWORD_CHARACTERS_MAX} characters`,
    )
  }
  using _place = takePlace()
  return await hashLike(freshSettings(), password)
}

/** Without a hash it is false, and takes as long: the time does not tell which accounts exist. */
export async function isPassword(password: string, known = freshSettings()): Promise<boolean> {
  return isSameSecret(await hashLike(known, password), known)
}

/** A place in the queue for hashing, or BUSY. Whoever calls `isPassword` holds one. */
export function takePlace(): Disposable {
  if (waiting >= WAITING_MAX) throw new FsError('BUSY', 'too many people are signing in: try again shortly')
  waiting += 1
  return {
    [Symbol.dispose]() {
      waiting -= 1
    },
  }
}

function freshSettings(): string {
  return `$scrypt$${COST}$${unpadded(randomBytes(16))}$`
}

async function hashLike(model: string, password: string): Promise<string> {
  const [settings, logCost, r, p, salt] = PHC.exec(model) ?? []
  if (salt === undefined) throw new FsError('CORRUPT', 'the stored password is of an unknown kind')
  const cost = { N: 2 ** Number(logCost), r: Number(r), p: Number(p) }
  const derive = () =>
    new Promise<Buffer>((resolve, reject) => {
      scrypt(password.normalize('NFKC'), Buffer.from(salt, 'base64'), 32, cost, (error, key) =>
        error ? reject(error) : resolve(key),
      )
    })
  const mine = turn.then(derive, derive)
  turn = mine
  return `${settings}${unpadded(await mine)}`
}

function unpadded(bytes: Buffer): string {
  return bytes.toString('base64').replaceAll('=', '')
}
