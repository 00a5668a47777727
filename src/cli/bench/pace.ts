/** Spreads requests evenly over time. Who is late does not wait, so a slow answer shows in the latency of all requests behind it. */
import { setTimeout } from 'node:timers/promises'
import { systemClock } from '../../base/clock.ts'
import { cryptoRandom } from '../../base/prng.ts'
import type { ThreadCounts } from './counts.ts'

/** A thread that is told to stop ends within about this time. */
const checkIntervalMs = 250

export class Pace {
  readonly #counts: ThreadCounts
  readonly #everyMs: number
  #nextMs = systemClock.monotonicMs()

  /** @param perSecond  0: without pauses */
  constructor (perSecond: number, counts: ThreadCounts) {
    this.#counts = counts
    this.#everyMs = perSecond === 0 ? 0 : 1000 / perSecond
    // Several of them do not begin at once.
    this.#nextMs += this.#everyMs * cryptoRandom.next()
  }

  /** Waits for the next turn. @returns when it was due, on the monotonic clock; undefined: there are no more */
  async turn (): Promise<number | undefined> {
    if (this.#everyMs === 0) return this.#counts.isStopped ? undefined : systemClock.monotonicMs()
    const dueMs = this.#nextMs
    this.#nextMs += this.#everyMs
    for (let leftMs = 1; leftMs > 0 && !this.#counts.isStopped;) {
      leftMs = dueMs - systemClock.monotonicMs()
      if (leftMs > 0) await setTimeout(Math.min(leftMs, checkIntervalMs))
    }
    return this.#counts.isStopped ? undefined : dueMs
  }
}
