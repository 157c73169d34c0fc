/** Who signs people's certificates: the cluster's own issuer, or an authority outside that takes requests. */

export interface SigningRequest {
  /** PKCS #10 as DER, already verified. Only its key is to be certified; names in it mean nothing. */
  readonly csr: Buffer
  /** That key, as DER (SPKI). */
  readonly publicKey: Buffer
  readonly commonName: string
  readonly uri: string
  readonly lifeSeconds: number
}

export interface CertificateAuthority {
  readonly isExternal: boolean
  /** A client's certificate and those above it, as PEM. */
  sign(request: SigningRequest): Promise<string>
  /** Tells it of a certificate that the register has revoked; the serial number is hexadecimal. */
  revoke(serial: string): Promise<void>
  /** As PEM. */
  revocationList(): Promise<string>
}
