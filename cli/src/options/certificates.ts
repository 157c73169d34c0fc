/** Options of the REST service for people's certificates. */
import { resolve } from 'node:path'
import type { CertificateConfig } from '@hopbine/platform/ca/certificates.ts'
import { UsageError } from '../exit.ts'
import type { OptionRow, Values } from './row.ts'

export const certificateOptions = [
  {
    name: 'certificate-hours',
    type: 'count',
    default: 24,
    minimum: 1,
    maximum: 24 * 366,
    sentence: "How long people's certificates are good.",
    setting: true,
  },
  {
    name: 'crl-push',
    type: 'text',
    value: 'LIST',
    sentence: 'URLs, with commas, to which the certificate revocation list is PUT.',
    setting: true,
  },
  {
    name: 'vault-sign-url',
    type: 'text',
    value: 'URL',
    sentence: "Have Vault sign people's certificates, at https://HOST/v1/pki/sign/ROLE.",
    setting: true,
  },
  {
    name: 'vault-token-file',
    type: 'text',
    value: 'FILE',
    sentence: 'File with the token for Vault.',
    setting: true,
  },
] as const satisfies readonly OptionRow[]

/** Throws UsageError. */
export function certificateSettings(values: Values<typeof certificateOptions>): CertificateConfig {
  const { 'vault-sign-url': signUrl, 'vault-token-file': tokenFile } = values
  const pushUrls = values['crl-push']?.split(',') ?? []
  for (const url of pushUrls.map(text => URL.parse(text))) {
    if (url !== null && /^https?:$/.test(url.protocol) && url.username === '') continue
    throw new UsageError('--crl-push takes URLs like https://HOST/PATH, without a user name')
  }
  const settings = { lifeSeconds: values['certificate-hours'] * 3600, pushUrls }
  if (signUrl && tokenFile) return { ...settings, vault: { signUrl, tokenFile: resolve(tokenFile) } }
  if (signUrl === undefined && tokenFile === undefined) return settings
  throw new UsageError('--vault-sign-url and --vault-token-file go together')
}
