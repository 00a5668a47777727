/**
 * The cookie of a browser that has logged in. It is signed with a key from the cluster secret, so every broker accepts
 * it and none stores it. The signature covers the user's credentials, so a new password voids it.
 */
import { hash, hmac, isSameKey } from '../../../sasl/scram-keys.ts'
import { type Caller, callerOf, type LoginMechanism, type Origin } from '../../../security/caller.ts'

export const cookieMsMax = 8 * 3600_000
/** Browsers accept a cookie with this prefix only from an `https` origin, and only for its own host. */
const securePrefix = '__Host-'

export interface CookieParts {
  readonly clusterId: string
  /** Cookies are signed with the first, and accepted with any. */
  secrets(): readonly Uint8Array[]
  /** Returns a text that changes with the caller's credentials. */
  stampOf(caller: Caller): string
  wallMs(): number
}

export interface CookieLogin {
  readonly caller: Caller
  readonly expiresAtMs: number
}

type Claims = [principal: string, mechanism: LoginMechanism, expiresAtMs: number]

export class Cookies {
  readonly #parts: CookieParts
  /** Browsers share cookies among the ports of a host, so each cluster has its own name. */
  readonly #name: string

  constructor (parts: CookieParts) {
    this.#parts = parts
    this.#name = `ringmq-${Buffer.from(hash('SCRAM-SHA-256', Buffer.from(parts.clusterId))).toString('hex', 0, 4)}`
  }

  /** Returns the value of `Set-Cookie`. @param isSecure  whether the browser's origin is `https` */
  issue ({ caller, expiresAtMs }: CookieLogin, isSecure: boolean): string {
    const nowMs = this.#parts.wallMs()
    const lifetimeMs = Math.min(cookieMsMax, expiresAtMs - nowMs)
    const claims: Claims = [caller.principal, caller.mechanism, Math.floor(nowMs + lifetimeMs)]
    const text = Buffer.from(JSON.stringify(claims)).toString('base64url')
    const signature = this.#sign(this.#parts.secrets()[0]!, text, caller)
    return this.#header(`${text}.${signature}`, Math.floor(lifetimeMs / 1000), isSecure)
  }

  /** Returns the values of `Set-Cookie` that delete the cookie. */
  removals (isSecure: boolean): string[] {
    return [this.#header('', 0, false), ...isSecure ? [this.#header('', 0, true)] : []]
  }

  /** Returns the login of the first valid cookie in the header `Cookie`. */
  read (header: string | undefined, origin: Origin): CookieLogin | undefined {
    const pairs = header?.split(';').map(pair => pair.trim().split('=')) ?? []
    for (const name of [securePrefix + this.#name, this.#name]) {
      const value = pairs.find(([key]) => key === name)?.[1]
      const login = value === undefined ? undefined : this.#verify(value, origin)
      if (login !== undefined) return login
    }
    return undefined
  }

  #verify (value: string, origin: Origin): CookieLogin | undefined {
    const [text = '', signature = ''] = value.split('.')
    const claims = claimsOf(text)
    if (claims === undefined) return undefined
    const [principal, mechanism, expiresAtMs] = claims
    const caller = callerOf(origin, principal, mechanism)
    const isSigned = this.#parts.secrets()
      .some(secret => isSameKey(Buffer.from(this.#sign(secret, text, caller)), Buffer.from(signature)))
    return isSigned && this.#parts.wallMs() < expiresAtMs ? { caller, expiresAtMs } : undefined
  }

  /** Listeners differ in the logins that they accept, so a cookie is valid only on the one that issued it. */
  #sign (secret: Uint8Array, text: string, caller: Caller): string {
    const key = hmac('SCRAM-SHA-256', secret, 'ringmq cookie key')
    const signed = JSON.stringify([this.#parts.clusterId, caller.listener, text, this.#parts.stampOf(caller)])
    return Buffer.from(hmac('SCRAM-SHA-256', key, signed)).toString('base64url')
  }

  #header (value: string, seconds: number, isSecure: boolean): string {
    const cookie = `${this.#name}=${value}; Max-Age=${seconds}; Path=/; HttpOnly; SameSite=Strict`
    return isSecure ? `${securePrefix}${cookie}; Secure` : cookie
  }
}

function claimsOf (text: string): Claims | undefined {
  try {
    const claims = JSON.parse(Buffer.from(text, 'base64url').toString()) as unknown[]
    return claims.map(claim => typeof claim).join() === 'string,string,number' ? claims as Claims : undefined
  } catch {
    return undefined
  }
}
