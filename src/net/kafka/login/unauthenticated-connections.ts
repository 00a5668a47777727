/** Tracks a thread's connections that have not logged in yet, and limits their number and their time to log in. */
import { type ThreadCounters, metrics } from '../../../runtime/metrics/metrics.ts'
import type { Connection } from '../../connection.ts'
import type { Gateway } from '../../gateway/gateway.ts'
import { ByAddress } from '../../by-address.ts'

export interface UnauthenticatedLimits {
  readonly countMax: number
  /** The time limit for logging in, counted from when the connection is accepted or its TLS handshake ends. */
  readonly loginMsMax: number
}

export const unauthenticatedLimits: UnauthenticatedLimits = { countMax: 1024, loginMsMax: 10_000 }

type Dismiss = (reason: string) => void

export class UnauthenticatedConnections {
  readonly #limits: UnauthenticatedLimits
  readonly #timers: Pick<Gateway, 'onTimer' | 'cancelTimer'>
  readonly #metrics: ThreadCounters
  readonly #waiting = new ByAddress<Dismiss>()

  constructor (
    limits: UnauthenticatedLimits,
    timers: Pick<Gateway, 'onTimer' | 'cancelTimer'>,
    counters: ThreadCounters
  ) {
    this.#limits = limits
    this.#timers = timers
    this.#metrics = counters
  }

  /** @returns a function to call when the connection has logged in or closed; further calls have no effect */
  add (host: string, connection: Pick<Connection, 'destroy'>, extraMs = 0): () => void {
    const loginMsMax = this.#limits.loginMsMax + extraMs
    if (this.#waiting.count >= this.#limits.countMax) this.evict()
    const remove = (): boolean => {
      const wasThere = this.#waiting.delete(host, dismiss)
      this.#timers.cancelTimer(timer)
      this.#metrics.set(metrics.pendingLogins, this.#waiting.count)
      return wasThere
    }
    const dismiss: Dismiss = reason => {
      this.#metrics.add(metrics.abandonedLogins)
      connection.destroy(reason)
    }
    const timer = this.#timers.onTimer(loginMsMax, {
      timeUp: () => {
        if (remove()) dismiss(`the client did not log in within ${loginMsMax} ms`)
      }
    })
    this.#waiting.add(host, dismiss)
    this.#metrics.set(metrics.pendingLogins, this.#waiting.count)
    return remove
  }

  /**
   * Closes the oldest connection of the address that has the most.
   * @returns false if there is none
   */
  evict (): boolean {
    const dismiss = this.#waiting.takeCrowded()
    dismiss?.('too many connections have not logged in')
    return dismiss !== undefined
  }
}
