/**
 * The limits of one tube as the leader applies them, with the token bucket of its rate. The bucket runs on the
 * monotonic clock, so setting the date neither fills it nor stops it.
 */
import type { TubeLimits } from './messages.ts'

export interface LimiterOptions {
  /** The id of the row that stores the limits. */
  readonly id: number
  /** Returns the monotonic time, in milliseconds. */
  readonly now: () => number
  /** Called when one of the tube's jobs has stopped running, so that another may start. */
  readonly freed: () => void
}

export class Limiter {
  readonly id: number
  readonly freed: () => void
  readonly #now: () => number
  #limits: TubeLimits
  /** The tokens times `perMs`, at the time {@link #creditAt}. In this unit, whole milliseconds add whole numbers. */
  #credit = Infinity
  #creditAt = 0

  /** The bucket starts full. */
  constructor (limits: TubeLimits, { id, now, freed }: LimiterOptions) {
    this.#limits = limits
    this.id = id
    this.#now = now
    this.freed = freed
  }

  get limits (): TubeLimits {
    return this.#limits
  }

  /** The time until the rate allows the next job, or 0 if it does now. */
  get waitMs (): number {
    const { rate, perMs } = this.#limits
    return rate === 0 ? 0 : Math.max(0, Math.ceil((perMs - this.#creditNow) / rate))
  }

  /** The bucket keeps its tokens, so that a program that sets its limits at each start gains no burst. */
  change (limits: TubeLimits): void {
    const { rate, perMs } = this.#limits
    this.#setCredit(rate === 0 || limits.rate === 0 ? Infinity : this.#creditNow * limits.perMs / perMs)
    this.#limits = limits
  }

  /** Takes the token of one job. */
  charge (): void {
    if (this.#limits.rate > 0) this.#setCredit(this.#creditNow - this.#limits.perMs)
  }

  /** Empties the bucket. A new leader does not know what its predecessor has just spent. */
  drain (): void {
    this.#setCredit(0)
  }

  get #creditNow (): number {
    const { rate, perMs, burst } = this.#limits
    return Math.min((burst === 0 ? rate : burst) * perMs, this.#credit + (this.#now() - this.#creditAt) * rate)
  }

  #setCredit (credit: number): void {
    this.#credit = credit
    this.#creditAt = this.#now()
  }
}
