/**
 * Schedules requests at an even rate. A sender that is behind schedule does not wait, so a slow response shows in the
 * latency of all requests that it delays (no coordinated omission).
 */
import { setTimeout } from 'node:timers/promises'
import { systemClock } from '../../base/clock.ts'
import { cryptoRandom } from '../../base/prng.ts'
import type { ThreadCounts } from './counts.ts'

/** A waiting sender checks this often whether its thread has been told to stop. */
const checkIntervalMs = 250

export class Pace {
  readonly #counts: ThreadCounts
  readonly #everyMs: number
  #nextMs = systemClock.monotonicMs()

  /** @param perSecond  the rate, or 0 for no pauses */
  constructor (perSecond: number, counts: ThreadCounts) {
    this.#counts = counts
    this.#everyMs = perSecond === 0 ? 0 : 1000 / perSecond
    // A random phase keeps several senders from starting at the same moment.
    this.#nextMs += this.#everyMs * cryptoRandom.next()
  }

  /** Waits until the next request is due. Returns that time (monotonic), or undefined if the run has stopped. */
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
