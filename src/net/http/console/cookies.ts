/**
 * The cookie of a browser that has logged in. It is signed with a key from the cluster secret, so every broker accepts
 * it and none stores it. The signature covers the user's credentials, so a new password voids it. The cookies of
 * sign-ins in progress are signed in the same way.
 */
import { hash, hmac, isSameKey } from '../../../security/sasl/scram-keys.ts'
import { type Caller, callerOf, type LoginMechanism, type Origin } from '../../../security/caller.ts'

/** How long a user has to complete the sign-in at the identity provider. */
const attemptMs = 15 * 60_000
/** The most that the cookies of unfinished sign-ins add to a request. Proxies often allow 8 KiB for all cookies. */
const attemptsLengthMax = 5000
/** Browsers accept a cookie with this prefix only from an `https` origin, and only for its own host. */
const securePrefix = '__Host-'

export interface CookieDependencies {
  readonly clusterId: string
  /** The setting `http.login_time`. */
  readonly loginMs: number
  /** Returns the cluster secrets. New cookies are signed with the first; a cookie signed with any of them is valid. */
  secrets(): readonly Uint8Array[]
  /** Returns a string that changes with the caller's credentials, so that a new password invalidates old cookies. */
  stampOf(caller: Caller): string
  wallMs(): number
}

export interface CookieLogin {
  readonly caller: Caller
  readonly expiresAtMs: number
}

type Claims = [principal: string, mechanism: LoginMechanism, expiresAtMs: number]

export class Cookies {
  readonly #dependencies: CookieDependencies
  /** The cookie's name. It differs for each cluster, because browsers share cookies among all ports of a host. */
  readonly #name: string

  constructor (dependencies: CookieDependencies) {
    this.#dependencies = dependencies
    const { clusterId } = dependencies
    this.#name = `ringmq-${Buffer.from(hash('SCRAM-SHA-256', Buffer.from(clusterId))).toString('hex', 0, 4)}`
  }

  /** Returns the `Set-Cookie` value for a new login. `isSecure` says whether the browser uses `https`. */
  issue ({ caller, expiresAtMs }: CookieLogin, isSecure: boolean): string {
    const nowMs = this.#dependencies.wallMs()
    const lifetimeMs = Math.min(this.#dependencies.loginMs, expiresAtMs - nowMs)
    const claims: Claims = [caller.principal, caller.mechanism, Math.floor(nowMs + lifetimeMs)]
    return setCookie(this.#nameFor(isSecure), this.#seal(claims, caller), lifetimeMs)
  }

  /** Returns the values of `Set-Cookie` that delete the cookie. */
  removals (isSecure: boolean): string[] {
    return [removalOf(this.#name), ...isSecure ? [removalOf(this.#nameFor(true))] : []]
  }

  /**
   * Returns the login of the first valid cookie in the header `Cookie`.
   * @param isSecure whether the browser uses `https`. If so, only the cookie with the `__Host-` prefix is accepted,
   *   because no other host can set that cookie.
   */
  read (header: string | undefined, origin: Origin, isSecure: boolean): CookieLogin | undefined {
    const values = valuesOf(header)
    for (const name of [this.#nameFor(true), ...isSecure ? [] : [this.#name]]) {
      const value = values.get(name)
      const login = value === undefined ? undefined : this.#verify(value, origin)
      if (login !== undefined) return login
    }
    return undefined
  }

  /** Whether the header has the cookie of a login, valid or not. */
  isIn (header: string | undefined): boolean {
    return header?.includes(`${this.#name}=`) === true
  }

  /** Returns `Set-Cookie` values that save this sign-in attempt and, if there are too many, delete the oldest. */
  keepAttempt (header: string | undefined, attempt: { readonly state: string }, isSecure: boolean): string[] {
    const stem = `${this.#nameFor(isSecure)}-`
    const value = this.#seal([attempt, this.#dependencies.wallMs() + attemptMs])
    // Use SameSite=Lax: the browser would not send a Strict cookie when the identity provider redirects it back.
    const headers = [setCookie(stem + attempt.state, value, attemptMs, 'Lax')]
    let length = headers[0]!.length
    // Browsers list older cookies first, so going backwards keeps the newest sign-ins and deletes the oldest.
    for (const [name, earlier] of [...valuesOf(header)].reverse()) {
      if (!name.startsWith(stem)) continue
      length += name.length + earlier.length
      if (length > attemptsLengthMax) headers.push(removalOf(name))
    }
    return headers
  }

  /** Returns the pending sign-in with this OAuth `state`, and the `Set-Cookie` value that deletes its cookie. */
  takeAttempt<Attempt> (
    header: string | undefined,
    state: string,
    isSecure: boolean
  ): { attempt: Attempt, removal: string } | undefined {
    const name = `${this.#nameFor(isSecure)}-${state}`
    const [text = '', signature = ''] = valuesOf(header).get(name)?.split('.') ?? []
    if (!this.#isSigned(text, signature)) return undefined
    const [attempt, expiresAtMs] = JSON.parse(Buffer.from(text, 'base64url').toString()) as [Attempt, number]
    return this.#dependencies.wallMs() < expiresAtMs ? { attempt, removal: removalOf(name) } : undefined
  }

  #verify (value: string, origin: Origin): CookieLogin | undefined {
    const [text = '', signature = ''] = value.split('.')
    const claims = claimsOf(text)
    if (claims === undefined) return undefined
    const [principal, mechanism, expiresAtMs] = claims
    const caller = callerOf(origin, principal, mechanism)
    const isValid = this.#isSigned(text, signature, caller) && this.#dependencies.wallMs() < expiresAtMs
    return isValid ? { caller, expiresAtMs } : undefined
  }

  #seal (content: unknown, caller?: Caller): string {
    const text = Buffer.from(JSON.stringify(content)).toString('base64url')
    return `${text}.${this.#sign(this.#dependencies.secrets()[0]!, text, caller)}`
  }

  #isSigned (text: string, signature: string, caller?: Caller): boolean {
    return this.#dependencies.secrets()
      .some(secret => isSameKey(Buffer.from(this.#sign(secret, text, caller)), Buffer.from(signature)))
  }

  /**
   * Signs a cookie so that it is valid on one listener only, because listeners accept different kinds of login.
   * @param caller undefined for the cookie of an unfinished sign-in, so that it can never pass as a login cookie
   */
  #sign (secret: Uint8Array, text: string, caller: Caller | undefined): string {
    const key = hmac('SCRAM-SHA-256', secret, 'ringmq cookie key')
    const signed = JSON.stringify([
      this.#dependencies.clusterId,
      caller?.listener,
      text,
      caller && this.#dependencies.stampOf(caller)
    ])
    return Buffer.from(hmac('SCRAM-SHA-256', key, signed)).toString('base64url')
  }

  #nameFor (isSecure: boolean): string {
    return isSecure ? securePrefix + this.#name : this.#name
  }
}

function setCookie (name: string, value: string, lifetimeMs: number, sameSite = 'Strict'): string {
  const cookie = `${name}=${value}; Max-Age=${Math.floor(lifetimeMs / 1000)}; Path=/; HttpOnly; SameSite=${sameSite}`
  return name.startsWith(securePrefix) ? `${cookie}; Secure` : cookie
}

const removalOf = (name: string): string => setCookie(name, '', 0)

/** Parses `Cookie`. Trims only spaces: trimming other whitespace would let a padded name pass for a `__Host-` one. */
const valuesOf = (header = ''): Map<string, string> =>
  new Map(Array.from(header.matchAll(/(?:^|;) *([\w-]+)=([\w.-]*)/g), ([, name, value]) => [name!, value!]))

function claimsOf (text: string): Claims | undefined {
  try {
    const claims = JSON.parse(Buffer.from(text, 'base64url').toString()) as unknown[]
    return claims.map(claim => typeof claim).join() === 'string,string,number' ? claims as Claims : undefined
  } catch {
    return undefined
  }
}
