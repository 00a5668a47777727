/**
 * Identifies who sent an API request, unless security is off. It tries the `Authorization` header, the login cookie,
 * the client certificate and finally the identity that the listener gives its clients.
 */
import { signInPath } from '../../../base/public-url.ts'
import { realTimers } from '../../../base/host/real-timers.ts'
import { type Audit, insecureKinds } from '../../../security/audit.ts'
import { adminPrincipal, type Caller, originOf } from '../../../security/caller.ts'
import type { LoginResult, Logins } from '../../login/logins.ts'
import type { HttpExchange } from '../connection-stream.ts'
import { challenges, logInByHeader, type Scheme, schemesOf } from '../http-guard.ts'
import { type Problem, tooManyConnections } from '../problem.ts'
import { usesHttps } from './browser-safety.ts'
import type { Cookies } from './cookies.ts'

/** How often an open request checks whether its login has expired, or its password has changed. */
const recheckMs = 1000

export interface Login {
  readonly caller: Caller
  readonly hasCookie: boolean
  /** The wall-clock time at which the login ends, or Infinity. */
  readonly expiresAtMs: number
}

export interface ConsoleLoginDependencies {
  readonly logins: Logins
  readonly audit: Audit
  readonly cookies: Cookies
  readonly publicUrl: string
  readonly hasSignIn: boolean
  wallMs(): number
}

const formFields: Record<Scheme, string> = { basic: 'password', bearer: 'token' }
const unavailable: Problem = { status: 503, detail: 'the broker cannot check credentials now; retry' }

export class ConsoleLogins {
  readonly #dependencies: ConsoleLoginDependencies
  readonly #cookies: Cookies

  constructor (dependencies: ConsoleLoginDependencies) {
    this.#dependencies = dependencies
    this.#cookies = dependencies.cookies
  }

  async identify (exchange: HttpExchange): Promise<Login | Problem> {
    const { logins, audit } = this.#dependencies
    const { connection, listener, isSurplus } = exchange.stream.client
    const { authorization, cookie } = exchange.request.headers
    const implied = logins.identify(connection, listener)
    const schemes = schemesOf(listener, implied)
    let login: Login = { caller: implied, hasCookie: false, expiresAtMs: Infinity }
    const result = await logInByHeader(logins, implied, schemes, authorization, { isSurplus })
    if (result === undefined) {
      const known = this.#cookies.read(cookie, implied, this.#isSecure(exchange))
      const isOffered = schemes.includes(known?.caller.mechanism === 'OAUTHBEARER' ? 'bearer' : 'basic')
      if (known !== undefined && isOffered) login = { ...known, hasCookie: true }
      else if (this.#cookies.isIn(cookie)) this.auditRefusal(exchange, 'the cookie has expired or is not valid')
    } else if (result.kind === 'accepted') login = { ...result, hasCookie: false }
    else return this.#failureOf(exchange, result)

    const { caller } = login
    if (caller.mechanism === 'none' && (listener.login === 'required' || listener.http === 'logged-in')) {
      return this.#unauthorized(exchange, 'this request requires a login')
    }
    // A starting broker may still have users and ACLs that were deleted during its absence.
    if (!logins.isReady && caller.principal !== adminPrincipal) return unavailable
    for (const kind of insecureKinds(caller, listener)) audit.insecure({ kind, ...caller })()
    return login
  }

  /** Checks the fields of the login form. @returns the value of `Set-Cookie` */
  async logIn (exchange: HttpExchange, { user, password, token }: Record<string, unknown>): Promise<string | Problem> {
    const { logins } = this.#dependencies
    const { connection, listener, isSurplus } = exchange.stream.client
    const origin = originOf(connection, listener.name)
    const hasPassword = typeof user === 'string' && typeof password === 'string'
    if (hasPassword === (typeof token === 'string')) {
      return { status: 400, detail: 'the body must be {"user": "…", "password": "…"} or {"token": "…"}' }
    }
    const scheme = hasPassword ? 'basic' : 'bearer'
    if (!schemesOf(listener, origin).includes(scheme)) {
      return this.#unauthorized(exchange, `this listener does not accept a ${formFields[scheme]}`)
    }
    const result = hasPassword
      ? await logins.byPassword(origin, { user, password }, { isSurplus })
      : await logins.byToken(origin, token as string, { isSurplus })
    return result.kind === 'accepted'
      ? this.#cookies.issue(result, this.#isSecure(exchange))
      : this.#failureOf(exchange, result)
  }

  /** Returns the `Set-Cookie` header values that remove the login cookies. */
  logOut (exchange: HttpExchange): string[] {
    return this.#cookies.removals(this.#isSecure(exchange))
  }

  /** Records a request that was refused before its credentials could name a user. */
  auditRefusal ({ stream: { client: { connection, listener } } }: HttpExchange, failure: string): void {
    this.#dependencies.audit.login(
      { ...originOf(connection, listener.name), principal: '' },
      { mechanism: 'none', failure }
    )
  }

  /** Calls `end` when the login expires or is withdrawn, until the returned function is called. */
  watch ({ caller, expiresAtMs }: Login, end: () => void): () => void {
    const { logins, wallMs } = this.#dependencies
    const stamp = logins.stampOf(caller)
    const unwatch = logins.watch(caller, end)
    const timer = realTimers.setInterval(() => {
      if (wallMs() >= expiresAtMs || logins.stampOf(caller) !== stamp) end()
    }, recheckMs)
    return () => {
      unwatch()
      realTimers.clearInterval(timer)
    }
  }

  #isSecure ({ request, stream }: HttpExchange): boolean {
    return usesHttps(request.headers, stream.client.connection.channel.isTls, this.#dependencies.publicUrl)
  }

  #failureOf (exchange: HttpExchange, { kind }: LoginResult): Problem {
    if (kind === 'rejected') return this.#unauthorized(exchange, 'the credentials are not valid')
    return exchange.stream.client.isSurplus === true ? tooManyConnections : unavailable
  }

  #unauthorized ({ request, stream: { client: { connection, listener } } }: HttpExchange, text: string): Problem {
    const schemes = schemesOf(listener, connection.channel)
    const remedy = schemes.length > 0
      ? ''
      : listener.certificate
      ? '; use a client certificate'
      : '; passwords need https, or "plain" in the auth of a listener behind a proxy that ends TLS'
    const signIn = this.#dependencies.hasSignIn ? this.#dependencies.publicUrl + signInPath : undefined
    // The console's own page gets no WWW-Authenticate header, or the browser would open its login dialog over the form.
    const isPage = request.headers['x-requested-with'] !== undefined
    return {
      status: 401,
      detail: text + remedy,
      headers: isPage || schemes.length === 0 ? {} : { 'www-authenticate': schemes.map(scheme => challenges[scheme]) },
      members: { logins: schemes.map(scheme => formFields[scheme]), signIn }
    }
  }
}
