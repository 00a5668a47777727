/**
 * The claims that have ended without a response, and may have reserved jobs for no worker. Those are given back as soon
 * as the server responds again. Otherwise they would wait for their TTR, and then count as crashes.
 */
import { systemClock } from '../../base/clock.ts'
import { realTimers } from '../../base/host/real-timers.ts'
import { isRetriable } from '../deadlines.ts'

interface LostClaim {
  readonly giveBack: () => Promise<unknown>
  readonly untilMs: number
}

/** The oldest claims are kept, because the later ones of an outage have hardly reached the server. */
const claimsMax = 1000
const keepMs = 24 * 3_600_000
const retryMs = 500

export class LostClaims {
  readonly #claims = new Map<unknown, LostClaim>()
  #timer: NodeJS.Timeout | undefined
  #round: Promise<void> | undefined

  /** @param giveBack  is called until it succeeds or fails for good, as it does once its client is closed */
  add (token: unknown, giveBack: LostClaim['giveBack']): void {
    if (this.#claims.size === claimsMax) return
    this.#claims.set(token, { giveBack, untilMs: systemClock.monotonicMs() + keepMs })
    this.#schedule()
  }

  /** Leaves a claim's jobs to a caller that asks for them again. */
  delete (token: unknown): void {
    this.#claims.delete(token)
  }

  /** Tries now, unless an attempt is in flight. It never rejects. */
  giveBack (): Promise<void> {
    return (this.#round ??= this.#tryAll().finally(() => {
      this.#round = undefined
      this.#schedule()
    }))
  }

  #schedule (): void {
    realTimers.clearTimeout(this.#timer)
    // The timer must not keep a program alive that has given up on its server.
    if (this.#claims.size > 0) this.#timer = realTimers.setTimeout(() => this.giveBack(), retryMs).unref()
  }

  async #tryAll (): Promise<void> {
    for (const [token, { giveBack, untilMs }] of this.#claims) {
      if (systemClock.monotonicMs() < untilMs && await giveBack().then(() => false, isRetriable)) return
      this.#claims.delete(token)
    }
  }
}
