/**
 * Limits the large requests that each user has in flight on one thread. A decoded request and its response take many
 * times the bytes of its frame, so the limits on frames do not bound them. Further large requests of the user wait
 * undecoded, and other users are not affected.
 */
import type { Gateway } from '../gateway/gateway.ts'
import type { Exchange, Session } from './session.ts'

/** A request is large from this weight on, which is about 1,000 partitions or 400 names. */
const weightMin = 64 * 1024
/** A request that is older than this and keeps others waiting loses its connection. Its client may never read. */
const blockingMsMax = 30_000
/**
 * A put may weigh this much even where memory is short, because clients cannot split an atomic one. It is enough for
 * 10,000 jobs with the longest tube, ids and key, and a `traceparent`.
 */
export const putWeightMax = 14 * 2 ** 20

/** Limits on the weights of requests, which protocol/reader.ts defines. */
export interface WeightLimits {
  readonly requestMax: number
  /** For all large requests of one user on this thread. It is at least `requestMax`. */
  readonly userMax: number
  /** Called for each large request that has been decoded. */
  readonly onLarge?: () => void
}

interface User {
  /** The sum of the weights of `exchanges`. */
  weight: number
  readonly exchanges: Set<Exchange>
  /** The weight of each session's next request, in order of arrival. */
  readonly waiting: Map<Session, number>
}

export class LargeRequests {
  readonly #gateway: Pick<Gateway, 'now' | 'onTimer'>
  readonly #limits: WeightLimits
  readonly #users = new Map<string, User>()

  constructor (gateway: Pick<Gateway, 'now' | 'onTimer'>, limits: WeightLimits) {
    this.#gateway = gateway
    this.#limits = limits
  }

  /**
   * Returns the weight that counts against the user's limit. Long polls of ordinary size have none: a user's consumers
   * all wait at once, and would keep each other from new records. A fetch session holds as much without any request.
   */
  chargeOf (request: { readonly maxWaitMs?: number }, weight: number): number {
    if (weight < weightMin) return 0
    this.#limits.onLarge?.()
    const { requestMax } = this.#limits
    return (request.maxWaitMs ?? 0) > 0 && weight <= requestMax / 8 ? 0 : Math.min(weight, requestMax)
  }

  /** Whether a request may begin. If not, the connection is resumed when it may. */
  admits (session: Session, weight: number): boolean {
    const user = weight === 0 ? undefined : this.#users.get(session.caller.principal)
    if (user === undefined || user.weight + weight <= this.#limits.userMax) return true
    user.waiting.set(session, weight)
    return false
  }

  /** Counts a request that has begun, until its response has been sent or its connection has closed. */
  add (exchange: Exchange, weight: number): void {
    if (weight === 0 || exchange.session.connection.closed) return
    const { principal } = exchange.session.caller
    const user = this.#users.get(principal) ?? { weight: 0, exchanges: new Set(), waiting: new Map() }
    this.#users.set(principal, user)
    user.waiting.delete(exchange.session)
    user.weight += weight
    user.exchanges.add(exchange)
    exchange.charge = {
      release: () => {
        user.weight -= weight
        user.exchanges.delete(exchange)
        // The timer lets the thread serve other clients between two large requests.
        if (user.waiting.size > 0) this.#gateway.onTimer(1, { timeUp: () => this.#resume(user) })
      }
    }
  }

  /** Call it every few seconds. It forgets idle users, and ends requests that have blocked others for too long. */
  sweep (): void {
    for (const [principal, user] of this.#users) {
      this.#resume(user)
      if (user.waiting.size > 0) {
        for (const { session, startedAt } of user.exchanges) {
          if (this.#gateway.now - startedAt < blockingMsMax) break
          session.connection.destroy("a large request has kept its user's other large requests waiting for too long")
        }
      } else if (user.exchanges.size === 0) this.#users.delete(principal)
    }
  }

  #resume (user: User): void {
    for (const [session, weight] of [...user.waiting]) {
      if (user.weight + weight > this.#limits.userMax && !session.connection.closed) continue
      user.waiting.delete(session)
      session.connection.resume()
    }
  }
}
