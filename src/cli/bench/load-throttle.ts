/**
 * Schedules requests at an even rate, and says from when their latency counts.
 *
 * A sender that is behind schedule does not wait. As far as the broker has held it up, that time counts, so a slow
 * response shows in all requests that it delays (no coordinated omission). As far as its own timer was late, it does
 * not count, because a timer is often later than a broker takes to respond.
 */
import { setTimeout } from 'node:timers/promises'
import { systemClock } from '../../base/clock.ts'
import { cryptoRandom } from '../../base/prng.ts'
import type { ThreadCounts } from './counts.ts'

/** Waits until a request is due. Returns the monotonic time from which it counts, or undefined after a stop. */
type Turn = () => Promise<number | undefined>

interface Time {
  nowMs(): number
  sleep(ms: number): Promise<void>
}

const realTime: Time = { nowMs: () => systemClock.monotonicMs(), sleep: ms => setTimeout(ms) }
/** A waiting sender checks this often whether its thread has been told to stop. */
const checkIntervalMs = 250

export class LoadThrottle {
  readonly #counts: ThreadCounts
  readonly #time: Time
  readonly #everyMs: number
  #nextMs: number

  /** @param perSecond  the rate of all its senders together, or 0 for no pauses */
  constructor (perSecond: number, counts: ThreadCounts, time = realTime) {
    this.#counts = counts
    this.#time = time
    this.#everyMs = perSecond === 0 ? 0 : 1000 / perSecond
    // A random phase keeps several connections from starting at the same moment.
    this.#nextMs = time.nowMs() + this.#everyMs * cryptoRandom.next()
  }

  /** Adds a sender, which asks for its next turn as soon as it has the response to its last request. */
  sender (): Turn {
    const [counts, time] = [this.#counts, this.#time]
    if (this.#everyMs === 0) return async () => counts.isStopped ? undefined : time.nowMs()
    /** How much sooner the last request would have left with an exact timer. */
    let lateMs = 0
    return async () => {
      const dueMs = this.#nextMs
      this.#nextMs += this.#everyMs
      let nowMs = time.nowMs()
      const heldUpMs = Math.max(0, nowMs - lateMs - dueMs)
      for (; nowMs < dueMs && !counts.isStopped; nowMs = time.nowMs()) {
        await time.sleep(Math.min(dueMs - nowMs, checkIntervalMs))
      }
      lateMs = nowMs - heldUpMs - dueMs
      return counts.isStopped ? undefined : nowMs - heldUpMs
    }
  }
}
