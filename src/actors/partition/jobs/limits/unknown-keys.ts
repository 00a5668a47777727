/**
 * The allowance of the fairness keys that a leader does not know. An earlier leader may have started their jobs, so it
 * is used up at an election. From its first start on, it refills more slowly than that of a known key. A key without
 * jobs therefore soon catches up with it, and can be forgotten. At equal speeds, every key that had one job would stay
 * until its whole burst is back, and such keys could take all places.
 */
import { type KeyRate, opensAt } from '../../../../protocol/domain/key-rate.ts'

/** The share of the time that does not refill the allowance. */
const lostShare = 0.5

export class UnknownKeys {
  #wholeAt = -Infinity
  #slowFrom = 0

  set (wholeAt: number, rate: KeyRate | undefined, now: number): void {
    this.#wholeAt = wholeAt
    this.#slowFrom = rate === undefined ? now : Math.max(now, opensAt(wholeAt, rate))
  }

  /** Returns the `wholeAt` of a key that is created now. */
  wholeAt (now: number): number {
    return this.#wholeAt + lostShare * Math.max(0, now - this.#slowFrom)
  }

  /** Returns the time from which a key with this `wholeAt` gains nothing by being forgotten. */
  forgetAt (wholeAt: number): number {
    if (wholeAt <= this.#wholeAt) return -Infinity
    return Math.min(wholeAt, this.#slowFrom + (wholeAt - this.#wholeAt) / lostShare)
  }
}
