/**
 * The limits of one tube as the leader applies them, with the token bucket and the sliding window of its rate. Only
 * one of them decides, but both count each job, so that changing the limits admits no further jobs. They run on the
 * monotonic clock, so setting the date neither frees nor stops the tube.
 */
import { nextStartMs, type Rate, type RecentStarts, recordStarts, windowOf } from '../../../base/rate-window.ts'
import type { TubeLimits } from '../messages.ts'

/** How long a new leader may hold a tube back for not knowing its usage. */
const drainMsMax = 1000

/** The stored usage, as JSON. The times of the starts count from `dateMs`, and `tokens` is null for a full bucket. */
type Usage = [dateMs: number, tokens: number | null, starts: RecentStarts]

/** Whether the rate is so slow that its usage must be stored. */
export const isSlow = ({ rate, perMs, isStrict }: TubeLimits): boolean =>
  rate > 0 && (isStrict === true ? perMs : perMs / rate) > drainMsMax

export const noUsage = JSON.stringify([0, null, []] satisfies Usage)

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
  /** Whether a job was charged since the usage was last written. */
  isCharged = false
  readonly #now: () => number
  #limits: TubeLimits
  #window: Rate
  /** The tokens times `perMs`, at the time {@link #creditAt}. In this unit, whole milliseconds add whole numbers. */
  #credit = Infinity
  #creditAt = 0
  #starts: RecentStarts = []

  /** The bucket starts full. */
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

  /** The bucket keeps its tokens, so that a program that sets its limits at each start gains no burst. */
  change (limits: TubeLimits): void {
    const { rate, perMs } = this.#limits
    this.#setCredit(rate === 0 || limits.rate === 0 ? Infinity : this.#creditNow * limits.perMs / perMs)
    if (limits.rate === 0) this.#starts = []
    this.#window = windowOf(limits)
    this.#limits = limits
  }

  /** Takes the token of one job. */
  charge (): void {
    if (this.#limits.rate === 0) return
    this.#setCredit(Math.max(0, this.#creditNow - this.#limits.perMs))
    recordStarts(this.#starts, this.#window, this.#now(), 1)
    this.isCharged = true
  }

  /**
   * Counts a charged job from now, when its reservation is committed. After a slow commit, workers would otherwise see
   * the next period's jobs too early.
   */
  started (chargedAt: number): void {
    if (this.#limits.isStrict !== true) return
    const charged = this.#starts.find(([at, count]) => at >= chargedAt && count > 0)
    if (charged !== undefined) charged[1]--
    recordStarts(this.#starts, this.#window, this.#now(), 1)
  }

  /** Uses the rate up. A new leader does not know what its predecessor has just spent. */
  drain (): void {
    this.#setCredit(0)
    if (this.#limits.isStrict === true) this.#starts = [[this.#now(), this.#limits.rate]]
  }

  usage (dateMs: number): string {
    const { rate, perMs } = this.#limits
    if (rate === 0) return noUsage
    const starts: RecentStarts = this.#starts.map(([at, count]) => [Math.ceil(at - this.#now()), count])
    // The date is rounded down, and the usage must not seem older than it is.
    return JSON.stringify([dateMs + 1, this.#creditNow / perMs, starts] satisfies Usage)
  }

  /** Continues from the {@link usage} of an earlier leader. */
  restore (usage: string, dateMs: number): void {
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
