/** The files that a certificate with its key is downloaded as. */
import type { DOWNLOAD_FORMATS } from '@hopbine/common/protocol/person-certificates.ts'
import type { IssuedWithKey } from './certificates.ts'
import { keyStore, trustStore } from './jks.ts'

/** Their contents by their names. */
export async function filesOf(
  format: (typeof DOWNLOAD_FORMATS)[number],
  { certificate, key, chain, root, password }: IssuedWithKey & { password: string },
): Promise<Record<string, string | Buffer>> {
  const alias = certificate.commonName
  switch (format) {
    case 'pem':
      return { 'key.pem': key, 'chain.pem': chain, 'root.pem': root }
    case 'jks':
      return {
        'keystore.jks': keyStore(alias, key, chain, password),
        'truststore.jks': trustStore(root, password),
        password,
      }
    case 'pkcs12': {
      // Its library is large and seldom needed.
      const { pkcs12 } = await import('./pkcs12.ts')
      return { 'keystore.p12': await pkcs12(alias, key, chain, password), 'root.pem': root, password }
    }
  }
}
