/** What a platform service is started with, and its bounds. */

import type { ConnectOptions } from '@hopbine/client/index.ts'
import type { LogFormat } from '@hopbine/common/base/log.ts'
import type { CertificateConfig } from './ca/certificates.ts'

export const LIMITS = {
  /** Of one account, at one service; more are RATE_LIMITED. */
  requestsPerMinute: 300_000,
  /** Sign-ins and requests with a bad token, from one address; more are RATE_LIMITED. */
  attemptsPerMinute: 60,
  /** Of a body that is read whole; a longer one gets 413. */
  bodyBytes: 256 * 1024,
  /** Request line and headers; longer ones get 431. A path of any 4,096 characters fits, percent-encoded. */
  headerBytes: 64 * 1024,
  /** For the TLS handshake, for the headers, and for a body that is read whole; then the connection ends. */
  arrivalMs: 20_000,
  /** A client that neither sends nor takes a byte for so long is cut off. */
  idleMs: 120_000,
  /** At each port; more are closed at once. */
  connections: 4096,
  /** Open event streams of one account; one more is RATE_LIMITED. */
  streamsPerAccount: 16,
  /** Uploads, downloads, copies and archives in progress, of 2 to about 20 MiB each; one more is BUSY. */
  transfers: 128,
  /** Of these, one account's; one more is RATE_LIMITED. */
  transfersPerAccount: 32,
}
export type Limits = Readonly<typeof LIMITS>

export interface OidcConfig {
  /** The provider's issuer identifier; HTTPS unless it is on this machine. */
  readonly issuer: string
  readonly clientId: string
  readonly clientSecretFile: string
}

export interface PlatformConfig {
  /** How to reach the namenodes as an operator. */
  readonly namenode: ConnectOptions
  /** 64 hexadecimal digits; the same for all services of a cluster. */
  readonly sealingKeyFile: string
  /** Folder of the cluster's certificate authority. */
  readonly pkiFolder: string
  /** Where HTTPS listens; port 0: any that is free. */
  readonly host: string
  readonly port: number
  /** Also plain HTTP, always on 127.0.0.1. */
  readonly httpPort?: number | undefined
  /** Origin by which people reach the service: for links, and in its certificate. */
  readonly publicUrl?: string | undefined
  /** Addresses or networks whose `X-Forwarded-For` is believed. */
  readonly trustedProxies?: string[] | undefined
  readonly certificates?: CertificateConfig | undefined
  readonly oidc?: OidcConfig | undefined
  readonly limits?: Partial<Limits>
  readonly logLevel: string
  readonly logFormat?: LogFormat
}
