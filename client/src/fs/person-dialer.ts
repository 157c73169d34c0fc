/** Connects to namenodes with the certificate of a person in a project. */
import { createPrivateKey, X509Certificate } from 'node:crypto'
import { assert } from '@hopbine/common/base/assert.ts'
import { FsError } from '@hopbine/common/base/errors.ts'
import { handshakeRefusal, namenodeDialer, type TlsDialer } from '@hopbine/common/pki/credentials.ts'
import type { ConnectOptions, ProjectCertificate } from './options.ts'

export function personDialer(source: NonNullable<ConnectOptions['certificate']>): TlsDialer {
  let current: TlsDialer | undefined
  return {
    async prepare() {
      current = dialerOf(typeof source === 'function' ? await source() : source)
    },
    dial(host, port) {
      assert(current !== undefined, 'a dialer is prepared before it dials')
      return current.dial(host, port)
    },
    refusalOf: handshakeRefusal,
  }
}

function dialerOf({ key, chain, root }: ProjectCertificate): TlsDialer {
  try {
    const isPair = new X509Certificate(chain).checkPrivateKey(createPrivateKey(key))
    if (isPair) return namenodeDialer(new X509Certificate(root), { key, cert: chain })
  } catch (cause) {
    const what = '`key`, `chain` and `root` of a certificate are PEM, as `hopbine cert download` writes them'
    throw new FsError('INVALID_ARGUMENT', what, {}, { cause })
  }
  throw new FsError('INVALID_ARGUMENT', 'the certificate was made for another key')
}
