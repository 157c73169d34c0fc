/** An external authority with the HTTP interface of Vault's PKI engine; docs/certificates.md has its role. */
import { readFile } from 'node:fs/promises'
import { FsError } from '@hopbine/common/base/errors.ts'
import { pemOf } from '@hopbine/common/pki/pem.ts'
import type { CertificateAuthority, SigningRequest } from './certificate-authority.ts'
import { requestOutside } from './outside-request.ts'

export interface VaultConfig {
  /** `https://HOST/v1/ENGINE/sign/ROLE`; plain HTTP on this machine only. */
  readonly signUrl: string
  /** Read for each request, so that an agent may replace the token. */
  readonly tokenFile: string
}

const SIGN_URL = /^((?:https:\/\/[^/@]+|http:\/\/(?:127\.0\.0\.1|localhost):\d+)\/v1\/.+)\/sign\/[\w.-]+$/

export class VaultAuthority implements CertificateAuthority {
  readonly isExternal = true
  readonly #config: VaultConfig
  readonly #engineUrl: string
  readonly #stopping: AbortSignal

  /** Throws INVALID_ARGUMENT. Vault need not be reachable yet. */
  constructor(config: VaultConfig, stopping: AbortSignal) {
    const engineUrl = SIGN_URL.exec(config.signUrl)?.[1]
    if (engineUrl === undefined || !URL.canParse(engineUrl)) {
      throw new FsError('INVALID_ARGUMENT', 'Vault signs at a URL like https://HOST/v1/pki/sign/ROLE')
    }
    this.#config = config
    this.#engineUrl = engineUrl
    this.#stopping = stopping
  }

  async sign({ csr, commonName, uri, lifeSeconds }: SigningRequest): Promise<string> {
    const answer = await this.#post(this.#config.signUrl, {
      csr: pemOf(csr, 'CERTIFICATE REQUEST'),
      common_name: commonName,
      exclude_cn_from_sans: true,
      uri_sans: uri,
      ttl: `${lifeSeconds}s`,
    })
    const { data } = JSON.parse(answer) as { data: { certificate: string; ca_chain: string[] } }
    return [data.certificate, ...data.ca_chain, ''].join('\n')
  }

  async revoke(serial: string): Promise<void> {
    await this.#post(`${this.#engineUrl}/revoke`, { serial_number: serial.match(/../g)?.join(':') })
  }

  revocationList(): Promise<string> {
    return requestOutside(`${this.#engineUrl}/crl/pem`, {}, this.#stopping)
  }

  async #post(url: string, body: object): Promise<string> {
    const token = (await readFile(this.#config.tokenFile, 'utf8')).trim()
    const headers = { 'x-vault-token': token, 'content-type': 'application/json' }
    return requestOutside(url, { method: 'POST', headers, body: JSON.stringify(body) }, this.#stopping)
  }
}
