import crypto from 'node:crypto'
import { syncBuiltinESMExports } from 'node:module'
import t from 'tap'
import { isPassword } from './passwords.ts'

/** The second test vector of RFC 7914, as far as our hashes go. */
const KEY = Buffer.from('fdbabe1c9d3472007856e7190d01e9fe7c6ad7cbc8237830e77376634b373162', 'hex')
const KNOWN = `$scrypt$ln=10,r=8,p=16$TmFDbA$${KEY.toString('base64').replace('=', '')}`

t.test('a hash is checked at the cost that it states', async t => {
  t.ok(await isPassword('password', KNOWN))
  t.notOk(await isPassword('Password', KNOWN))
})

t.test(
  'constant time: hashes are compared without an early end, and no account costs a hash too',
  async t => {
    const compared = t.capture(crypto, 'timingSafeEqual', crypto.timingSafeEqual)
    const hashed = t.capture(crypto, 'scrypt', crypto.scrypt)
    syncBuiltinESMExports()
    t.notOk(await isPassword('guess', undefined))
    t.equal(hashed().length, 1)
    await isPassword('guess', KNOWN)
    t.equal(compared().length, 1)
  },
)
