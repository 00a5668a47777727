/**
 * Yields to the event loop between handlers. Handlers without I/O follow each other as microtasks, so a backlog would
 * starve timers, sockets and signals, and with them heartbeats and commits.
 *
 * ```js
 * while (turns.isDue()) await turns.next()
 * ```
 */
import { systemClock } from '../../base/clock.ts'
import { realTimers } from '../../base/host/real-timers.ts'

const sliceMs = 10
/**
 * After this many consecutive fast handler calls, `isDue` skips reading the clock for the same number of calls. That
 * pays off, because reading the clock adds a tenth to the time of a fast handler.
 */
const fastCalls = 16
const fastMs = 0.1

export class EventLoopTurns {
  #sliceEndMs = systemClock.monotonicMs() + sliceMs
  #checkedAtMs = 0
  #fastChecks = 0
  #uncheckedCalls = 0
  #turn: Promise<void> | undefined

  /** Returns true if the caller must await {@link next} before it calls another handler. */
  isDue (): boolean {
    if (this.#uncheckedCalls > 0) {
      this.#uncheckedCalls--
      return false
    }
    const nowMs = systemClock.monotonicMs()
    if (nowMs >= this.#sliceEndMs) {
      this.#fastChecks = 0
      return true
    }
    this.#fastChecks = nowMs - this.#checkedAtMs < fastMs ? this.#fastChecks + 1 : 0
    if (this.#fastChecks >= fastCalls) this.#uncheckedCalls = fastCalls
    this.#checkedAtMs = nowMs
    return false
  }

  /** Resolves in the next turn of the event loop, which starts a new time slice. Concurrent callers share one wait. */
  next (): Promise<void> {
    return (this.#turn ??= new Promise(resolve => realTimers.setImmediate(() => {
      this.#turn = undefined
      this.#sliceEndMs = systemClock.monotonicMs() + sliceMs
      resolve()
    })))
  }
}
