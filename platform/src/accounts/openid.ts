/** Signing in at an OpenID provider: the authorisation code flow with PKCE, state and nonce. */
import { readFile } from 'node:fs/promises'
import { FsError } from '@hopbine/common/base/errors.ts'
import * as client from 'openid-client'
import type { OidcConfig } from '../config.ts'

const LOOPBACK_NAMES = ['localhost', '127.0.0.1', '[::1]']

/** What must be remembered, out of the browser's sight, until it comes back. */
export interface Checks {
  readonly pkceCodeVerifier: string
  readonly expectedState: string
  readonly expectedNonce: string
}

export class OpenIdProvider {
  readonly #discover: () => Promise<client.Configuration>
  readonly #callback: string
  #known: client.Configuration | undefined

  private constructor(discover: () => Promise<client.Configuration>, callback: string) {
    this.#discover = discover
    this.#callback = callback
  }

  /** The provider is first asked when somebody signs in: the service starts while it is away. */
  static async load(
    { issuer, clientId, clientSecretFile }: OidcConfig,
    callback: string,
  ): Promise<OpenIdProvider> {
    const url = URL.parse(issuer)
    const isLocal = url?.protocol === 'http:' && LOOPBACK_NAMES.includes(url.hostname)
    if (url === null || !(isLocal || url.protocol === 'https:')) {
      throw new FsError('INVALID_ARGUMENT', `an OpenID issuer is an https: URL, which ${issuer} is not`)
    }
    const secret = client.ClientSecretBasic((await readFile(clientSecretFile, 'utf8')).trim())
    const execute = [client.enableNonRepudiationChecks, ...(isLocal ? [client.allowInsecureRequests] : [])]
    return new OpenIdProvider(() => client.discovery(url, clientId, undefined, secret, { execute }), callback)
  }

  /** Where to send the browser. */
  async begin(): Promise<{ url: URL; checks: Checks }> {
    const checks = {
      pkceCodeVerifier: client.randomPKCECodeVerifier(),
      expectedState: client.randomState(),
      expectedNonce: client.randomNonce(),
    }
    const url = client.buildAuthorizationUrl(await this.#configuration(), {
      redirect_uri: this.#callback,
      scope: 'openid email',
      state: checks.expectedState,
      nonce: checks.expectedNonce,
      code_challenge: await client.calculatePKCECodeChallenge(checks.pkceCodeVerifier),
      code_challenge_method: 'S256',
    })
    return { url, checks }
  }

  /** Whom the provider vouches for, given the URL that the browser came back to. Else UNAUTHENTICATED. */
  async finish(
    returnedTo: string,
    checks: Checks,
  ): Promise<{ subject: string; verifiedEmail: string | undefined }> {
    const configuration = await this.#configuration()
    try {
      const url = new URL(new URL(returnedTo, this.#callback).search, this.#callback)
      const tokens = await client.authorizationCodeGrant(configuration, url, checks)
      const claims = tokens.claims()
      if (claims === undefined) throw new Error('no ID token')
      const { email, email_verified } =
        claims.email === undefined
          ? await client.fetchUserInfo(configuration, tokens.access_token, claims.sub)
          : claims
      const verifiedEmail = email_verified === true && typeof email === 'string' ? email : undefined
      return { subject: `${claims.iss} ${claims.sub}`, verifiedEmail }
    } catch (error) {
      const reason = error instanceof client.ResponseBodyError ? error.error : (error as Error).message
      throw new FsError('UNAUTHENTICATED', `the provider did not sign you in (${reason}): start again`)
    }
  }

  async #configuration(): Promise<client.Configuration> {
    this.#known ??= await this.#discover().catch(error => {
      throw new FsError('UNAVAILABLE', 'the OpenID provider does not answer', {}, { cause: error })
    })
    return this.#known
  }
}
