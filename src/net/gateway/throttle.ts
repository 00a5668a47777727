/**
 * Applies the quotas to one connection, as in KIP-219: a request is served and charged, and the connection then waits
 * for as long as the quota needs to recover from the excess (its debt). Connections that share a quota thus take turns.
 */
import { adminPrincipal, principalOf } from '../../security/caller.ts'
import type { Quota, QuotaName } from '../../security/quota.ts'
import { clientLimits, type Limit } from '../../security/quota-limits.ts'

/** The quotas of the thread. */
export interface ThrottleHost {
  readonly stored: ReadonlyMap<string, Quota>
  /** Changes whenever `stored` does. */
  readonly revision: number
  nowMs(): number
  /** Returns a function that cancels the call. */
  later(delayMs: number, callback: () => void): () => void
  /** Charges `amount` to a quota, and returns the milliseconds until usage is within the quota again. */
  charge(limit: Limit, amount: number): number
  countThrottle(name: QuotaName): void
  /** Counts a connection, or returns why the limit rejects it. */
  addConnection(key: string, limit: Limit | undefined): string | undefined
  removeConnection(key: string): void
}

/** The longest that a connection is throttled at a time, because clients time out after about this long. */
export const throttleMsMax = 30_000
/** Caps the delay from the `request_percentage` quota, as Kafka does, so a tiny quota cannot lock out an admin. */
const workThrottleMsMax = 1000
/** How often a throttled connection checks its quota again, so that it notices if the quota was raised. */
const recheckMs = 1000

export class Throttle {
  readonly #host: ThrottleHost
  readonly #resume: () => void
  /** The counters for connection limits that include this connection: its address's, and after login its user's. */
  #counted: string[]
  #principal: string | undefined
  #clientId = ''
  #revision = -1
  #limits: ReadonlyMap<QuotaName, Limit> = new Map()
  /** The monotonic time at which the throttle ends, or 0 if there is none. */
  #untilMs = 0
  /** When the quota next lets a worker ask for jobs (monotonic); 0 if not computed yet. See {@link chargeRead}. */
  #readAtMs = 0
  #cancelTimer: (() => void) | undefined
  /** The exhausted quota that the connection waits for. */
  #hold: { readonly name: QuotaName, readonly sinceMs: number } | undefined

  constructor (host: ThrottleHost, addressKey: string, resume: () => void) {
    this.#host = host
    this.#counted = [addressKey]
    this.#resume = resume
  }

  /**
   * Counts the connection for its user. Only the first call has an effect, because a principal never changes.
   * @returns the reason to close the connection, if the user has too many
   */
  logIn (principal: string): string | undefined {
    if (this.#principal !== undefined || this.#counted.length === 0) return undefined
    this.#principal = principal
    this.select('')
    // The administrator is exempt from the connection limit, so as to be able to remove a default that is too low.
    const limit = principal === adminPrincipal ? undefined : this.#limits.get('ringmq.connections')
    const rejection = this.#host.addConnection(principal, limit)
    if (rejection === undefined) this.#counted.push(principal)
    return rejection
  }

  /** Takes the place of {@link logIn} for a connection that comes from another thread. */
  restore (principal: string, remainingMs: number): void {
    this.#principal = principal
    this.#host.addConnection(principal, undefined)
    this.#counted.push(principal)
    if (remainingMs > 0) this.#untilMs = this.#host.nowMs() + remainingMs
  }

  /** Selects the quotas that later calls will use, by this user and `clientId`. Returns whether there are any. */
  select (clientId: string): boolean {
    const { revision, stored } = this.#host
    if (this.#principal !== undefined && (revision !== this.#revision || clientId !== this.#clientId)) {
      const hasChanged = this.#revision !== -1 && revision !== this.#revision
      this.#revision = revision
      this.#clientId = clientId
      this.#limits = clientLimits(stored, { user: this.#principal.slice(principalOf('').length), clientId })
      if (hasChanged) this.#shorten()
    }
    return this.#limits.size > 0
  }

  /** Returns the value of a selected quota, or undefined if the client has none. */
  valueOf (name: QuotaName): number | undefined {
    return this.#limits.get(name)?.value
  }

  /** Whether the connection may begin a request. If not, it is resumed when the throttle ends. */
  admits (): boolean {
    const { remainingMs } = this
    if (remainingMs > 0) {
      this.#cancelTimer ??= this.#host.later(Math.min(remainingMs, recheckMs), () => {
        this.#cancelTimer = undefined
        this.#resume()
      })
    }
    return remainingMs === 0
  }

  /** The whole milliseconds until the throttle ends. */
  get remainingMs (): number {
    if (this.#untilMs === 0) return 0
    this.select(this.#clientId)
    const remainingMs = Math.max(0, Math.ceil(this.#untilMs - this.#host.nowMs()))
    if (remainingMs === 0) this.#untilMs = 0
    return Math.min(remainingMs, throttleMsMax)
  }

  /** Charges a quota without throttling, and returns the milliseconds until usage is within the quota again. */
  spend (name: QuotaName, amount: number): number {
    const limit = this.#limits.get(name)
    return limit === undefined ? 0 : this.#host.charge(limit, amount)
  }

  /** Charges a quota, and throttles the connection if the quota is then exceeded. */
  charge (name: QuotaName, amount: number): void {
    this.#throttle(name, this.spend(name, amount))
  }

  /**
   * Charges the consume quota for jobs, or for prepared messages that a producer is asked to decide on. Exceeding it
   * delays only the next request for more, not the whole connection, so that the client can finish these in time.
   */
  chargeRead (bytes: number): void {
    this.spend('consumer_byte_rate', bytes)
    this.#readAtMs = 0
  }

  /**
   * Returns how long the consume quota delays a request for jobs or undecided transactions, or 0. The end of the wait
   * is fixed at the first call, so later use of the quota does not extend it.
   */
  readDelayMs (): number {
    if (!this.#limits.has('consumer_byte_rate')) return 0
    const nowMs = this.#host.nowMs()
    if (this.#readAtMs === 0) {
      this.#readAtMs = nowMs + this.spend('consumer_byte_rate', 0)
      if (this.#readAtMs > nowMs) this.#host.countThrottle('consumer_byte_rate')
    }
    return Math.min(Math.max(0, Math.ceil(this.#readAtMs - nowMs)), recheckMs)
  }

  /** Throttles the whole connection until the consume quota allows the next read; see {@link readDelayMs}. */
  holdRead (): void {
    this.#throttle('consumer_byte_rate', this.readDelayMs())
  }

  /**
   * Normally a client is paused after its request, for a limited time. If it is too far over its quota for that, this
   * pauses it before the request. Otherwise it could exceed a low quota, or escape each pause by reconnecting.
   *
   * Fetches get empty responses only at such a large debt. If any debt were enough, a user's consumers would wake
   * together, and the slowest could lose every time.
   * @returns whether the connection was throttled
   */
  holdIfExhausted (name: QuotaName): boolean {
    if (this.spend(name, 0) <= throttleMsMax) {
      this.#hold = undefined
      return false
    }
    if (this.#hold?.name !== name) this.#hold = { name, sinceMs: this.#host.nowMs() }
    this.#throttle(name, recheckMs)
    return true
  }

  /** Whether an exhausted quota has blocked the connection, without a break, for longer than clients wait. */
  get isHeldTooLong (): boolean {
    return this.#hold !== undefined && this.#host.nowMs() - this.#hold.sinceMs >= throttleMsMax
  }

  /** Returns the start time to pass to {@link endWork}, or 0 if the client has no `request_percentage` quota. */
  beginWork (): number {
    return this.#limits.has('request_percentage') ? this.#host.nowMs() : 0
  }

  endWork (startedMs: number): void {
    if (startedMs === 0) return
    const debtMs = this.spend('request_percentage', this.#host.nowMs() - startedMs)
    this.#throttle('request_percentage', Math.min(debtMs, workThrottleMsMax))
  }

  close (): void {
    this.#cancelTimer?.()
    for (const key of this.#counted) this.#host.removeConnection(key)
    this.#counted = []
  }

  /** Shortens the connection's current pause if a quota was raised or removed in the meantime. */
  #shorten (): void {
    const paidAtMs = this.#host.nowMs() + Math.max(0, ...this.#limits.keys().map(name => this.spend(name, 0)))
    this.#untilMs = Math.min(this.#untilMs, paidAtMs)
    this.#readAtMs = Math.min(this.#readAtMs, paidAtMs)
  }

  #throttle (name: QuotaName, durationMs: number): void {
    if (durationMs === 0) return
    this.#host.countThrottle(name)
    this.#untilMs = Math.max(this.#untilMs, this.#host.nowMs() + Math.min(durationMs, throttleMsMax))
  }
}
