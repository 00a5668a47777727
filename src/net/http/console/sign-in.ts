/**
 * Signs a browser in through the identity provider, with OpenID Connect's code flow. No broker stores an attempt: it
 * travels in a signed cookie.
 *
 * | what may happen | what handles it |
 * |---|---|
 * | the browser returns to another thread or broker | all of them verify the cookie with the cluster secret |
 * | two tabs sign in at once | each attempt has a cookie of its own, named after its state |
 * | a stranger makes the browser open the stranger's callback | the browser has no cookie for that state |
 * | a stolen code is put into another attempt | that attempt has another PKCE verifier and nonce |
 * | a callback is repeated | its cookie is deleted, and the provider redeems a code once |
 * | a link names another site to return to | only paths of the console are taken, and joined to the public URL |
 * | the browser withholds the strict cookie after the redirect | the page is public, and its own requests have it |
 */
import { signInPath } from '../../../base/public-url.ts'
import { realTimers } from '../../../base/host/real-timers.ts'
import { originOf } from '../../../security/caller.ts'
import type { SecurityFiles } from '../../../security/security-files.ts'
import type { Logins } from '../../login/logins.ts'
import type { HttpExchange } from '../connection-stream.ts'
import { schemesOf } from '../http-guard.ts'
import type { Problem } from '../problem.ts'
import type { Cookies } from './cookies.ts'
import {
  type Challenge,
  failureOf,
  IdentityProvider,
  newChallenge,
  type ProviderSettings
} from './identity-provider.ts'
import { ProviderDown } from './provider-fetch.ts'

/** The time limit of a sign-in request. It allows for up to four calls to the identity provider. */
const requestMsMax = 40_000
/** The provider's discovery document is cached this long, so that anonymous clients cannot flood the provider. */
const discoveryMs = 1000
/** Further open requests of a thread get status 429. */
const openMax = 64
/** The length limit for the page to show after sign-in. Its path goes in a cookie; nginx defaults to 4 KiB headers. */
const nextLengthMax = 1500

export interface SignInDependencies {
  readonly settings: ProviderSettings
  readonly files: SecurityFiles
  readonly logins: Logins
  readonly cookies: Cookies
}

interface Attempt extends Challenge {
  /** The path of the console page to return to after the sign-in. It begins with `/ui`. */
  readonly next: string
}

interface Redirect {
  readonly location: string
  readonly cookies: readonly string[]
}

/** Why a sign-in failed. The URL carries a fixed code, so that a crafted link cannot put its own text on the page. */
type Outcome = 'expired' | 'denied' | 'rejected' | 'unavailable'

export class SignIn {
  readonly #dependencies: SignInDependencies
  readonly #isSecure: boolean
  #provider: Promise<IdentityProvider> | undefined
  #openCount = 0

  constructor (dependencies: SignInDependencies) {
    this.#dependencies = dependencies
    this.#isSecure = dependencies.settings.httpPublicUrl.startsWith('https:')
  }

  /** Serves the start of a sign-in, and the provider's callback. */
  async serve (exchange: HttpExchange): Promise<Problem | undefined> {
    const { request, response, stream, path } = exchange
    const { listener, connection } = stream.client
    if (!schemesOf(listener, connection.channel).includes('bearer')) {
      return { status: 403, detail: `sign-in needs oauthbearer in the auth of the listener ${listener.name}` }
    }
    if (this.#openCount >= openMax) return { status: 429, detail: 'too many sign-ins are in progress; reload the page' }
    stream.limit(requestMsMax)
    const query = new URLSearchParams(request.url!.slice(path.length))
    this.#openCount++
    const step = path === signInPath ? this.#begin(exchange, query) : this.#finish(exchange, query)
    const { location, cookies } = await step.finally(() => this.#openCount--)
    response.writeHead(303, { location, 'set-cookie': [...cookies], 'cache-control': 'no-store', 'content-length': 0 })
      .end()
    return undefined
  }

  async #begin (exchange: HttpExchange, query: URLSearchParams): Promise<Redirect> {
    const attempt: Attempt = { ...newChallenge(), next: screenOf(query.get('next') ?? '') }
    try {
      const location = await (await this.#discover()).authorizationUrl(attempt)
      const { cookie } = exchange.request.headers
      return { location, cookies: this.#dependencies.cookies.keepAttempt(cookie, attempt, this.#isSecure) }
    } catch (error) {
      await this.#decide(exchange, { ...failureOf(error), isTemporary: true })
      return this.#back(attempt.next, [], 'unavailable')
    }
  }

  async #finish (exchange: HttpExchange, query: URLSearchParams): Promise<Redirect> {
    const { cookies } = this.#dependencies
    const kept = cookies.takeAttempt<Attempt>(exchange.request.headers.cookie, query.get('state') ?? '', this.#isSecure)
    if (kept === undefined) {
      await this.#decide(exchange, { failure: 'the state belongs to no recent sign-in of this browser' })
      return this.#back('/ui', [], 'expired')
    }
    const { attempt, removal } = kept
    const { tokenName } = exchange.stream.client.listener
    const found = await this.#discover()
      .then(async provider => ({ claims: await provider.redeem(query, attempt, tokenName) }))
      .catch(failureOf)
    const result = await this.#decide(exchange, found)
    if (result.kind !== 'accepted') {
      return this.#back(attempt.next, [removal], query.get('error') === 'access_denied' ? 'denied' : result.kind)
    }
    // The ID token only proves who the user is, so the login cookie does not inherit the token's short expiry.
    return this.#back(attempt.next, [removal, cookies.issue({ ...result, expiresAtMs: Infinity }, this.#isSecure)])
  }

  async #decide ({ stream }: HttpExchange, found: Parameters<Logins['bySignIn']>[1]): ReturnType<Logins['bySignIn']> {
    const { connection, listener } = stream.client
    return await this.#dependencies.logins.bySignIn(originOf(connection, listener.name), found)
  }

  #back (next: string, cookies: readonly string[], outcome?: Outcome): Redirect {
    const fragment = outcome === undefined ? '' : `#sign-in-${outcome}`
    return { location: this.#dependencies.settings.httpPublicUrl + next + fragment, cookies }
  }

  /** Refetches the provider's metadata, to pick up new keys at once and avoid sending browsers to a dead provider. */
  async #discover (): Promise<IdentityProvider> {
    const { settings, files: { current: { providerAccess } } } = this.#dependencies
    if (providerAccess === undefined) throw new ProviderDown('the provider has not accepted this broker as its client')
    return await (this.#provider ??= IdentityProvider.discover(settings, providerAccess).finally(() => {
      realTimers.setTimeout(() => (this.#provider = undefined), discoveryMs).unref()
    }))
  }
}

/** Returns the path and query of `next` if it is a page of the console, or else the start page `/ui`. */
function screenOf (next: string): string {
  const url = next.startsWith('/ui') ? URL.parse(next, 'http://localhost') : null
  if (url === null || !/^\/ui(\/|$)/.test(url.pathname) || url.pathname.startsWith(signInPath)) return '/ui'
  return [url.pathname + url.search, url.pathname].find(({ length }) => length <= nextLengthMax) ?? '/ui'
}
