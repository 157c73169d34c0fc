/**
 * Writes Java key stores (JKS, version 2), which Hadoop's and Kafka's clients are still set up with; no kept
 * package does. The format protects keys with SHA-1 alone, so its passwords must be long and random.
 */
import { createPrivateKey, hash, randomBytes, type X509Certificate } from 'node:crypto'
import { certificatesIn } from '@hopbine/common/pki/pem.ts'

const MAGIC = 0xfeedfeed
const VERSION = 2
const ENTRY = { key: 1, trusted: 2 }
const SHA1_BYTES = 20
/** The format hashes these words between the password and the content. */
const INTEGRITY_SALT = 'Mighty Aphrodite'
/** DER of the algorithm identifier 1.3.6.1.4.1.42.2.17.1.1, Sun's key protection. */
const KEY_PROTECTION = Buffer.from('300e060a2b060104012a021101010500', 'hex')
const DER = { sequence: 0x30, octetString: 0x04 }

/** A store with one key and its chain, both given as PEM. The alias is ASCII. */
export function keyStore(alias: string, key: string, chain: string, password: string): Buffer {
  const certificates = certificatesIn(chain, 'the chain')
  const entry = [head(ENTRY.key, alias), sized(protect(key, password), 4), integer(certificates.length, 4)]
  return store([Buffer.concat([...entry, ...certificates.map(encoded)])], password)
}

/** A store that trusts each of these certificates, given as PEM. */
export function trustStore(roots: string, password: string): Buffer {
  const entries = certificatesIn(roots, 'the roots').map((root, at) =>
    Buffer.concat([head(ENTRY.trusted, `root-${at + 1}`), encoded(root)]),
  )
  return store(entries, password)
}

function store(entries: readonly Buffer[], password: string): Buffer {
  const content = Buffer.concat([
    ...[MAGIC, VERSION, entries.length].map(each => integer(each, 4)),
    ...entries,
  ])
  return Buffer.concat([content, digest(password, Buffer.from(INTEGRITY_SALT), content)])
}

/** Java looks aliases up in lower case. */
function head(kind: number, alias: string): Buffer {
  const createdMs = Buffer.alloc(8)
  createdMs.writeBigUInt64BE(BigInt(Date.now()))
  return Buffer.concat([integer(kind, 4), sized(Buffer.from(alias.toLowerCase()), 2), createdMs])
}

function encoded({ raw }: X509Certificate): Buffer {
  return Buffer.concat([sized(Buffer.from('X.509'), 2), sized(raw, 4)])
}

/** An EncryptedPrivateKeyInfo: a salt, the key under a stream of chained digests, and a digest of the key. */
function protect(key: string, password: string): Buffer {
  const plain = createPrivateKey(key).export({ type: 'pkcs8', format: 'der' })
  const salt = randomBytes(SHA1_BYTES)
  let pad: Buffer = salt
  const hidden = plain.map((byte, at) => {
    if (at % SHA1_BYTES === 0) pad = digest(password, pad)
    return byte ^ pad.readUInt8(at % SHA1_BYTES)
  })
  return der(DER.sequence, KEY_PROTECTION, der(DER.octetString, salt, hidden, digest(password, plain)))
}

/** Of 128 to 255 bytes, as around a key on P-256; a longer one throws. */
function der(tag: number, ...parts: Uint8Array[]): Buffer {
  return Buffer.concat([Buffer.of(tag, 0x81), sized(Buffer.concat(parts), 1)])
}

function digest(password: string, ...parts: Buffer[]): Buffer {
  return hash('sha1', Buffer.concat([Buffer.from(password, 'utf16le').swap16(), ...parts]), 'buffer')
}

function sized(content: Buffer, lengthBytes: number): Buffer {
  return Buffer.concat([integer(content.length, lengthBytes), content])
}

function integer(value: number, bytes: number): Buffer {
  const buffer = Buffer.alloc(bytes)
  buffer.writeUIntBE(value, 0, bytes)
  return buffer
}
