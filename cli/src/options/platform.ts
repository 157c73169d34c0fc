/** Options of the REST service that `hopbine up` hands on to `hopbine platform`. */

import { isIP } from 'node:net'
import { resolve } from 'node:path'
import type { PlatformConfig } from '@hopbine/platform/config.ts'
import { UsageError } from '../exit.ts'
import { certificateOptions, certificateSettings } from './certificates.ts'
import type { OptionRow, Values } from './row.ts'

export const publicUrlOption = {
  name: 'public-url',
  type: 'text',
  value: 'URL',
  defaultNote: 'where it listens',
  sentence: 'Origin by which people reach the REST service, like https://data.example.org.',
  setting: true,
} as const satisfies OptionRow

export const platformOptions = [
  publicUrlOption,
  {
    name: 'trusted-proxies',
    type: 'text',
    value: 'LIST',
    sentence: 'Addresses or networks, with commas, of proxies whose X-Forwarded-For is believed.',
    setting: true,
  },
  {
    name: 'oidc-issuer',
    type: 'text',
    value: 'URL',
    sentence: 'An OpenID Connect provider with which people may sign in.',
    setting: true,
  },
  {
    name: 'oidc-client-id',
    type: 'text',
    value: 'ID',
    default: 'hopbine',
    sentence: 'What the service is called at that provider.',
    setting: true,
  },
  {
    name: 'oidc-secret-file',
    type: 'text',
    value: 'FILE',
    sentence: 'File with its client secret there.',
    setting: true,
  },
  ...certificateOptions,
] as const satisfies readonly OptionRow[]

type Given = Values<typeof platformOptions>

/** Throws UsageError. */
export function platformSettings(
  values: Given,
): Pick<PlatformConfig, 'publicUrl' | 'oidc' | 'trustedProxies' | 'certificates'> {
  const { 'oidc-issuer': issuer, 'oidc-client-id': clientId, 'oidc-secret-file': secretFile } = values
  const common = {
    certificates: certificateSettings(values),
    publicUrl: originOf(values['public-url']),
    trustedProxies: values['trusted-proxies']?.split(',').map(networkOf),
  }
  if (issuer === undefined && secretFile === undefined) return common
  if (issuer === undefined || secretFile === undefined)
    throw new UsageError('--oidc-issuer and --oidc-secret-file go together')
  return { ...common, oidc: { issuer, clientId, clientSecretFile: resolve(secretFile) } }
}

/** The same as words of a command line. Throws UsageError. */
export function platformWords(values: Given): string[] {
  platformSettings(values)
  return platformOptions.flatMap(({ name }) =>
    values[name] === undefined ? [] : [`--${name}`, String(values[name])],
  )
}

/** Throws UsageError. */
export function originOf(text: string | undefined): string | undefined {
  if (text === undefined) return undefined
  const url = URL.parse(text)
  if (url !== null && /^https?:$/.test(url.protocol) && url.href === `${url.origin}/`) return url.origin
  throw new UsageError(
    `--public-url must be like https://HOST or https://HOST:PORT, not ${JSON.stringify(text)}`,
  )
}

function networkOf(text: string): string {
  const [, address = '', bits = '1'] = /^([^/]+)(?:\/([1-9]\d*))?$/.exec(text.trim()) ?? []
  if (isIP(address) !== 0 && Number(bits) <= (isIP(address) === 4 ? 32 : 128)) return text.trim()
  throw new UsageError(
    `--trusted-proxies takes the like of 10.0.0.7,10.1.0.0/16, not ${JSON.stringify(text)}`,
  )
}
