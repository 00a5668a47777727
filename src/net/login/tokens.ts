/**
 * Checks the JSON Web Tokens of OAUTHBEARER and of HTTP's Bearer scheme. The keys come only from the configured key
 * set: nothing in a token can name a key of its own or cause a request to another address.
 *
 * A client can see the issuer's new key before the broker does. So a token with an unknown key is rejected for good
 * only once the loaded keys are 30 s newer than its `iat`.
 */
import type * as Jose from 'jose'
import type { Clock } from '../../base/clock.ts'
import { isErrorNamed } from '../../base/host/realms.ts'
import { principalOf, userNameProblem } from '../../security/caller.ts'
import type { SecurityFiles } from '../../security/security-files.ts'
import type { Verdict } from './verdict.ts'

/** Only asymmetric algorithms are allowed, so nobody can forge a token by using the public key as an HMAC secret. */
const algorithms = ['RS', 'PS', 'ES'].flatMap(family => [256, 384, 512].map(bits => `${family}${bits}`))
  .concat('EdDSA', 'Ed25519')
/** How far the issuer's clock may be ahead. A token's expiry gets no such allowance. */
const skewS = 30
/** The most keys that are tried on one token, which bounds the signature checks that it can cause. */
const candidatesMax = 16
const subjectPattern = /^\P{Cc}{1,1024}$/u

/**
 * Returns the claims that say whether the provider has verified a claim. OpenID Connect has them for `email` and
 * `phone_number`, and Microsoft Entra ID has its own for the domain of an address.
 */
const verifiedMarksOf = (claim: string): string[] => [`${claim}_verified`, ...claim === 'email' ? ['xms_edov'] : []]

export interface TokenOptions {
  readonly issuer: string
  readonly audience: string
  readonly files: SecurityFiles
  readonly clock: Clock
  /** Asks for a reload of the key set. */
  readonly onUnknownKey: () => void
}

export class Tokens {
  readonly #options: TokenOptions
  #keys: { readonly text: string, readonly find: Jose.JWTVerifyGetKey } | undefined

  constructor (options: TokenOptions) {
    this.#options = options
  }

  /** @param nameClaim  the claim that is a local user name; without one, the principal is `User:oauth:SUBJECT` */
  async check (token: string, nameClaim: string | undefined): Promise<Verdict> {
    const jose = await import('jose')
    const { issuer, audience, files, clock } = this.#options
    const { jwks, jwksLoadedAtMs = 0 } = files.current
    if (jwks === undefined) return { principal: '', failure: "the issuer's keys are not loaded", isTemporary: true }
    try {
      if (this.#keys?.text !== jwks) this.#keys = { text: jwks, find: jose.createLocalJWKSet(JSON.parse(jwks)) }
      const { payload } = await verify(jose, token, this.#keys.find, {
        issuer,
        audience,
        algorithms,
        requiredClaims: ['exp'],
        clockTolerance: skewS,
        currentDate: new Date(clock.wallMs())
      })
      return this.verdictOn(payload, nameClaim)
    } catch (error) {
      if (error instanceof jose.errors.JWKSNoMatchingKey) return this.#unknownKey(jose, token, jwksLoadedAtMs)
      // A bad signature triggers a reload of the keys, because the issuer may have replaced a key and kept its id.
      const wantsKeys = error instanceof jose.errors.JWSSignatureVerificationFailed
      if (wantsKeys) this.#options.onUnknownKey()
      return { principal: '', failure: `the token is invalid: ${problemOf(jose, error)}`, wantsKeys }
    }
  }

  /** Finds the principal in claims whose signature, issuer and audience are verified. */
  verdictOn (claims: Jose.JWTPayload, nameClaim: string | undefined): Verdict {
    const name = claims[nameClaim ?? 'sub']
    if (typeof name !== 'string' || !subjectPattern.test(name)) {
      return { principal: '', failure: `the token has no usable claim ${nameClaim ?? 'sub'}` }
    }
    const principal = principalOf(nameClaim === undefined ? `oauth:${name}` : name)
    const expiresAtMs = claims.exp! * 1000
    if (expiresAtMs <= this.#options.clock.wallMs()) return { principal, failure: 'the token has expired' }
    if (nameClaim === undefined) return { principal, expiresAtMs, failure: undefined }
    // Some providers send these marks as strings. A missing one says nothing, because many providers have none.
    const mark = verifiedMarksOf(nameClaim).find(mark => !/^(true|1)$/i.test(String(claims[mark] ?? true)))
    const unverified = mark && `the provider has not verified the claim ${nameClaim}: ${mark} is not true`
    return { principal, expiresAtMs, failure: unverified ?? userNameProblem(name) }
  }

  /**
   * Rejects a token whose signing key is unknown. The key may be new, and Java clients give up on a final rejection, so
   * the failure is reported as temporary unless the keys were loaded after the token was issued. The token's claims are
   * unverified, and are used only to choose the error.
   */
  #unknownKey (jose: typeof Jose, token: string, loadedAtMs: number): Verdict {
    let claims: Jose.JWTPayload = {}
    try {
      claims = jose.decodeJwt(token)
    } catch {
      // The claims stay empty, so the issuer check below rejects the token.
    }
    if (claims.iss !== this.#options.issuer) return { principal: '', failure: 'the token is from another issuer' }
    const issuedAtS = typeof claims.iat === 'number' ? claims.iat : Infinity
    const isTemporary = loadedAtMs < (issuedAtS + skewS) * 1000
    if (isTemporary) this.#options.onUnknownKey()
    return {
      principal: '',
      failure: "the token's key is not among the issuer's keys",
      isTemporary,
      wantsKeys: isTemporary
    }
  }
}

/** Tries each key that fits, since a token need not name its key, and two keys may have the same id. */
async function verify (
  { jwtVerify, errors }: typeof Jose,
  token: string,
  find: Jose.JWTVerifyGetKey,
  options: Jose.JWTVerifyOptions
): Promise<Jose.JWTVerifyResult> {
  try {
    return await jwtVerify(token, find, options)
  } catch (error) {
    if (!(error instanceof errors.JWKSMultipleMatchingKeys)) throw error
    let tried = 0
    for await (const key of error) {
      try {
        return await jwtVerify(token, key, options)
      } catch (failure) {
        // jose throws a TypeError for a key that is too short.
        if (!(failure instanceof errors.JWSSignatureVerificationFailed || isErrorNamed(failure, 'TypeError'))) {
          throw failure
        }
      }
      if (++tried === candidatesMax) break
    }
    throw new errors.JWSSignatureVerificationFailed()
  }
}

/** Says why a token was rejected. The jose library's messages may quote the token, so only claim errors use them. */
function problemOf ({ errors }: typeof Jose, error: unknown): string {
  if (error instanceof errors.JWTExpired) return 'it has expired'
  if (error instanceof errors.JWTClaimValidationFailed) return error.message
  return error instanceof errors.JOSEError ? error.code : "it is malformed, or the issuer's key is unusable"
}
