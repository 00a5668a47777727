/**
 * Enforces the limits of one tube. A strict rate limit uses a sliding window, and any other a token bucket. Both count
 * every job, so that switching between them lets no extra jobs through. They run on the monotonic clock, so a change of
 * the wall clock has no effect.
 *
 * A job that comes back unstarted to a new leader is not refunded, because only the old leader knew its time.
 */
import {
  forgetStart,
  nextStartMs,
  type Rate,
  type RecentStarts,
  recordStarts,
  windowOf
} from '../../../../base/rate-window.ts'
import type { TubeLimits } from '../messages.ts'
import type { DueMs, WallMs } from '../../../../base/timing/dates.ts'

/** Without stored state, a new leader assumes that a rate limit is used up. That may delay jobs by at most this. */
const drainMsMax = 1000

/** A rate limiter's saved state (JSON). `starts` are relative to `dateMs`. `tokens` is null if the bucket is full. */
type Usage = [dateMs: number, tokens: number | null, starts: RecentStarts]

/**
 * Whether a rate limit refills so slowly that its state must be saved. Without saved state, a new leader assumes that
 * the limit is used up, and jobs would wait too long.
 */
export const isSlow = ({ rate, perMs, isStrict }: TubeLimits): boolean =>
  rate > 0 && (isStrict === true ? perMs : perMs / rate) > drainMsMax

export const noUsage = JSON.stringify([0, null, []] satisfies Usage)

export interface LimiterOptions {
  /** The id of the slot that stores the limits. */
  readonly id: number
  /** Returns the monotonic time, in milliseconds. */
  readonly now: () => number
  /** Called when one of the tube's jobs has stopped running, so that another may start. */
  readonly freed: () => void
}

export class Limiter {
  readonly id: number
  readonly freed: () => void
  /** Whether a job has been charged or refunded since the limiter's state was last written to the log. */
  isCharged = false
  readonly #now: () => number
  #limits: TubeLimits
  #window: Rate
  /** The bucket's token count at {@link #creditAt}, multiplied by `perMs` so that refills need no fractions. */
  #credit = Infinity
  #creditAt = 0
  #starts: RecentStarts = []

  /** Creates a limiter whose token bucket starts full. */
  constructor (limits: TubeLimits, { id, now, freed }: LimiterOptions) {
    this.#limits = limits
    this.#window = windowOf(limits)
    this.id = id
    this.#now = now
    this.freed = freed
  }

  get limits (): TubeLimits {
    return this.#limits
  }

  /** The time until the rate allows the next job, or 0 if it does now. */
  get waitMs (): number {
    const { rate, perMs, isStrict } = this.#limits
    if (isStrict === true) return nextStartMs(this.#starts, this.#window, this.#now())
    return rate === 0 ? 0 : Math.max(0, Math.ceil((perMs - this.#creditNow) / rate))
  }

  /** Applies new limits. The token bucket is not refilled, so setting the limits repeatedly gains no extra burst. */
  change (limits: TubeLimits): void {
    const { rate, perMs } = this.#limits
    this.#setCredit(rate === 0 || limits.rate === 0 ? Infinity : this.#creditNow * limits.perMs / perMs)
    if (limits.rate === 0) this.#starts = []
    this.#window = windowOf(limits)
    this.#limits = limits
  }

  /** Counts one job against the rate limit, in both the token bucket and the sliding window. */
  charge (): void {
    if (this.#limits.rate === 0) return
    this.#setCredit(Math.max(0, this.#creditNow - this.#limits.perMs))
    recordStarts(this.#starts, this.#window, this.#now(), 1)
    this.isCharged = true
  }

  /**
   * Called when a job's reservation is committed. The sliding window then counts the job as started now instead of at
   * `chargedAt`, so that a slow commit does not bring it too close to the jobs of the next period.
   */
  started (chargedAt: number): void {
    forgetStart(this.#starts, this.#window, chargedAt)
    recordStarts(this.#starts, this.#window, this.#now(), 1)
  }

  /** Undoes the charge of a job that no handler has got. A bucket that has had time to refill gets nothing back. */
  refund (chargedAt: number): void {
    const { rate, perMs, burst } = this.#limits
    if (rate === 0) return
    if ((this.#now() - chargedAt) * rate < (burst || rate) * perMs) this.#setCredit(this.#creditNow + perMs)
    forgetStart(this.#starts, this.#window, chargedAt)
    this.isCharged = true
  }

  /** Treats the rate limit as used up, because a new leader does not know how many jobs were just started. */
  drain (): void {
    this.#setCredit(0)
    if (this.#limits.isStrict === true) this.#starts = [[this.#now(), this.#limits.rate]]
  }

  /** Usage is saved by the later date and restored by the earlier, so that an unconfirmed jump refills nothing. */
  usage (dateMs: WallMs): string {
    const { rate, perMs } = this.#limits
    if (rate === 0) return noUsage
    const starts: RecentStarts = this.#starts.map(([at, count]) => [Math.ceil(at - this.#now()), count])
    // `dateMs` is rounded down, so add 1 ms. Otherwise the next leader would refill the token bucket too much.
    return JSON.stringify([dateMs + 1, this.#creditNow / perMs, starts] satisfies Usage)
  }

  /** Restores the token bucket and the sliding window from the state that an earlier leader stored (`usage`). */
  restore (usage: string, dateMs: DueMs): void {
    const [writtenMs, tokens, starts] = JSON.parse(usage) as Usage
    this.#credit = (tokens ?? Infinity) * this.#limits.perMs
    this.#creditAt = this.#now() - Math.max(0, dateMs - writtenMs)
    this.#starts = starts.map(([at, count]) => [this.#creditAt + at, count])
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
