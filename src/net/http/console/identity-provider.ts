/** Talks to an OpenID Connect provider for the web console's sign-in. It is loaded only if sign-in is configured. */
import * as oidc from 'openid-client'
import type { BrokerConfig } from '../../../config/config.ts'
import { callbackPath } from '../../../base/public-url.ts'
import { timeoutSignal } from '../../../base/host/real-timers.ts'
import { isError, isErrorNamed } from '../../../base/host/realms.ts'
import type { ProviderAccess } from '../../../security/security-files.ts'
import { ProviderDown, providerFetch } from './provider-fetch.ts'

const requestSecondsMax = 8
const reasonLengthMax = 300
const verifiableClaims = ['email', 'phone_number']

export type ProviderSettings = Pick<BrokerConfig, 'oauthIssuer' | 'oauthClientId' | 'oauthScopes' | 'httpPublicUrl'>

/** The random values that tie the provider's response to one attempt of one browser. */
export interface Challenge {
  readonly state: string
  readonly nonce: string
  readonly verifier: string
}

export const newChallenge = (): Challenge => ({
  state: oidc.randomState(),
  nonce: oidc.randomNonce(),
  verifier: oidc.randomPKCECodeVerifier()
})

export class IdentityProvider {
  readonly #settings: ProviderSettings
  readonly #ca: string | undefined
  readonly #client: oidc.Configuration

  private constructor (settings: ProviderSettings, ca: string | undefined, client: oidc.Configuration) {
    this.#settings = settings
    this.#ca = ca
    this.#client = client
  }

  /** Loads the provider's OpenID discovery document. {@link failureOf} explains the errors of all methods. */
  static async discover (
    settings: ProviderSettings,
    { ca, secret, usesBasic }: ProviderAccess
  ): Promise<IdentityProvider> {
    const proof = secret === undefined
      ? oidc.None()
      : (usesBasic ? oidc.ClientSecretBasic : oidc.ClientSecretPost)(secret)
    const client = await oidc.discovery(new URL(settings.oauthIssuer), settings.oauthClientId, undefined, proof, {
      [oidc.customFetch]: async (url, sending) => await providerFetch(url, sending, ca),
      timeout: requestSecondsMax,
      // Without this, the library trusts TLS alone and does not verify the ID token's signature.
      execute: [oidc.enableNonRepudiationChecks]
    })
    return new IdentityProvider(settings, ca, client)
  }

  get redirectUri (): string {
    return this.#settings.httpPublicUrl + callbackPath
  }

  async authorizationUrl ({ state, nonce, verifier }: Challenge): Promise<string> {
    return oidc.buildAuthorizationUrl(this.#client, {
      redirect_uri: this.redirectUri,
      scope: [...new Set(['openid', ...this.#settings.oauthScopes.match(/[^\s,]+/g) ?? []])].join(' '),
      state,
      nonce,
      code_challenge: await oidc.calculatePKCECodeChallenge(verifier),
      code_challenge_method: 'S256'
    }).href
  }

  /**
   * Exchanges the code in the callback's query for the user's verified claims.
   * @param nameClaim  the claim that names the user. Some providers give it only at their UserInfo endpoint, or say
   *   only there whether they have verified it.
   */
  async redeem (
    query: URLSearchParams,
    { state, nonce, verifier }: Challenge,
    nameClaim = 'sub'
  ): Promise<oidc.IDToken> {
    const tokens = await oidc.authorizationCodeGrant(this.#client, new URL(`${this.redirectUri}?${query}`), {
      expectedState: state,
      expectedNonce: nonce,
      pkceCodeVerifier: verifier
    })
    const claims = tokens.claims()!
    const mark = `${nameClaim}_verified`
    const isComplete = nameClaim in claims && (mark in claims || !verifiableClaims.includes(nameClaim))
    if (isComplete || this.#client.serverMetadata().userinfo_endpoint === undefined) return claims
    const info = await oidc.fetchUserInfo(this.#client, tokens.access_token, claims.sub).catch((error: unknown) => {
      // The endpoint refuses access tokens that were issued for another API. The provider has then marked nothing.
      if (nameClaim in claims && !failureOf(error).isTemporary) return undefined
      throw error
    })
    return { ...info, ...claims, [mark]: info?.[mark] ?? claims[mark] }
  }

  /** Tests our credentials by redeeming a fake code. The error blames either them or the code (RFC 6749, 5.2). */
  async acceptsClient (): Promise<boolean> {
    const { state: code, verifier } = newChallenge()
    const form = { code, code_verifier: verifier, redirect_uri: this.redirectUri }
    return await oidc.genericGrantRequest(this.#client, 'authorization_code', form).then(
      () => true,
      (error: unknown) => {
        if (error instanceof oidc.ResponseBodyError) {
          return error.error === 'invalid_grant' || (error.status !== 401 && !error.error.endsWith('_client'))
        }
        if (causesOf(error).some(cause => cause instanceof Response && cause.status === 401)) return false
        throw error
      }
    )
  }

  /** Tests whether the provider knows our redirect URI. Most respond with 400 if not (RFC 6749, 4.1.2.1). */
  async acceptsRedirect (): Promise<boolean> {
    const url = `${await this.authorizationUrl(newChallenge())}&prompt=none`
    return (await providerFetch(url, { signal: timeoutSignal(requestSecondsMax * 1000) }, this.#ca)).status !==
      400
  }
}

/** Returns the cause of an error in words that contain no token or secret, and whether the provider is down. */
export function failureOf (error: unknown): { readonly failure: string, readonly isTemporary: boolean } {
  const causes = causesOf(error)
  // Skip JSON syntax errors, because their messages quote the response, which may contain a token.
  const inner = causes.findLast(cause => isError(cause) && !isErrorNamed(cause, 'SyntaxError')) as Error
  const response = causes.find(cause => cause instanceof Response)
  const failure = error instanceof oidc.ResponseBodyError || error instanceof oidc.AuthorizationResponseError
    ? `the provider responded with ${[error.error, error.error_description ?? []].flat().join(': ')}`
    : inner.message + (response === undefined ? '' : ` (status ${response.status})`)
  return { failure: failure.slice(0, reasonLengthMax), isTemporary: inner instanceof ProviderDown }
}

const causesOf = (error: unknown): unknown[] => isError(error) ? [error, ...causesOf(error.cause)] : [error]
