/**
 * Writes PKCS #12 files (RFC 7292) as OpenSSL 3 does: the key under AES-256, the whole under HMAC-SHA-256.
 */
import { createPrivateKey } from 'node:crypto'
import { certificatesIn } from '@hopbine/common/pki/pem.ts'
import { BmpString, OctetString } from 'asn1js'
import {
  Attribute,
  AuthenticatedSafe,
  CertBag,
  Certificate,
  PFX,
  PKCS8ShroudedKeyBag,
  SafeBag,
  SafeContents,
} from 'pkijs'

const OID = {
  shroudedKeyBag: '1.2.840.113549.1.12.10.1.2',
  certificateBag: '1.2.840.113549.1.12.10.1.3',
  friendlyName: '1.2.840.113549.1.9.20',
  localKeyId: '1.2.840.113549.1.9.21',
}
const NOT_ENCRYPTED = 0
const INTEGRITY_BY_PASSWORD = 0
/** OpenSSL's default. The passwords are random and long, so more would protect nothing. */
const ITERATIONS = 2048

/** One key and its chain, both given as PEM. The password is ASCII. */
export async function pkcs12(alias: string, key: string, chain: string, password: string): Promise<Buffer> {
  // The same attributes tie the key to its certificate.
  const bagAttributes = [
    new Attribute({ type: OID.friendlyName, values: [new BmpString({ value: alias })] }),
    new Attribute({ type: OID.localKeyId, values: [new OctetString({ valueHex: Uint8Array.of(1) })] }),
  ]
  const shrouded = createPrivateKey(key).export({
    type: 'pkcs8',
    format: 'der',
    cipher: 'aes-256-cbc',
    passphrase: password,
  })
  const safeBags = [
    new SafeBag({
      bagId: OID.shroudedKeyBag,
      bagValue: PKCS8ShroudedKeyBag.fromBER(shrouded),
      bagAttributes,
    }),
    ...certificatesIn(chain, 'the chain').map(({ raw }, at) => {
      const bagValue = new CertBag({ parsedValue: Certificate.fromBER(raw) })
      return new SafeBag({ bagId: OID.certificateBag, bagValue, ...(at === 0 ? { bagAttributes } : {}) })
    }),
  ]
  const safeContents = [{ privacyMode: NOT_ENCRYPTED, value: new SafeContents({ safeBags }) }]
  const authenticatedSafe = new AuthenticatedSafe({ parsedValue: { safeContents } })
  await authenticatedSafe.makeInternalValues({ safeContents: [{}] })
  const file = new PFX({ parsedValue: { integrityMode: INTEGRITY_BY_PASSWORD, authenticatedSafe } })
  await file.makeInternalValues({
    password: new TextEncoder().encode(password).buffer,
    iterations: ITERATIONS,
    pbkdf2HashAlgorithm: 'SHA-256',
    hmacHashAlgorithm: 'SHA-256',
  })
  return Buffer.from(file.toSchema().toBER())
}
