/**
 * The times during which the broker served with an estimated date. That date lacked the downtime, so what it stamped
 * looks older than it is. Retention counts the age of such things from the moment at which the true date arrived.
 *
 * ```
 *  last run      estimated dates        never shown        true dates
 *  ------------|=================. . . . . . . . . . . . |------------>
 *            fromMs                                   untilMs
 * ```
 *
 * Only the last eight gaps are kept, and a broker that was down during a whole gap does not know of it.
 */
import { clockToleranceMs } from '../../base/timing/dates.ts'

/** `untilMs` is Infinity until the true date arrives. */
export type DateGap = readonly [fromMs: number, untilMs: number]

export const dateGapsMax = 8

export class DateGaps {
  /** Oldest first. Each change replaces the list. */
  all: readonly DateGap[]

  constructor (stored: readonly DateGap[]) {
    this.all = stored
  }

  get #isOpen (): boolean {
    return this.all.at(-1)?.[1] === Infinity
  }

  /** The estimated date at which the open gap was opened, or Infinity if none is open. */
  get openedMs (): number {
    return this.#isOpen ? this.all.at(-1)![0] + clockToleranceMs : Infinity
  }

  /** The gap begins a little earlier, because the brokers' estimates differ at first. */
  open (estimatedMs: number): void {
    if (!this.#isOpen) this.all = [...this.all.slice(1 - dateGapsMax), [estimatedMs - clockToleranceMs, Infinity]]
  }

  close (estimatedMs: number, trueMs: number): void {
    if (!this.#isOpen) return
    const wasEarly = trueMs - estimatedMs > clockToleranceMs
    this.all = wasEarly ? this.all.with(-1, [this.all.at(-1)![0], trueMs]) : this.all.slice(0, -1)
  }

  /** A gap that a wrong date in the future has closed would stop retention until that date. */
  endBy (trueMs: number): void {
    if ((this.all.at(-1)?.[1] ?? 0) <= trueMs + clockToleranceMs) return
    const begun = this.all.filter(([fromMs]) => fromMs < trueMs)
    this.all = begun.map(([fromMs, untilMs]) => [fromMs, Math.min(untilMs, trueMs)])
  }

  share (words: Float64Array): void {
    const dates = this.all.filter(([, untilMs]) => untilMs !== Infinity).flat()
    for (let at = 0; at < words.length; at++) words[at] = dates[at] ?? 0
  }
}

/** Returns how far `dateMs` lies after the beginning of its gap, or 0. @param words  see {@link DateGaps.share} */
export function depthInGap (words: Float64Array, dateMs: number): number {
  for (let at = 0; at < words.length && words[at + 1] !== 0; at += 2) {
    if (words[at]! < dateMs && dateMs < words[at + 1]!) return Math.ceil(dateMs - words[at]!)
  }
  return 0
}
