/** The interface through which the actor system reaches the event loop, so that a simulator can replace the loop. */
import { systemClock, type Clock } from '../base/clock.ts'

export interface Scheduler {
  readonly clock: Clock
  /** Calls back once, after the callbacks of the sockets and files that are ready now. */
  afterTurn(callback: () => void): void
  /** Calls back once after at least `delayMs`. Returns a function that cancels the call. */
  later(delayMs: number, callback: () => void): () => void
}

/**
 * Longer delays would overflow Node's timers and fire at once. Callers check their deadline and set the timer again.
 */
const delayMsMax = 1_000_000_000

export const nodeScheduler: Scheduler = {
  clock: systemClock,
  afterTurn: callback => {
    setImmediate(callback)
  },
  later: (delayMs, callback) => {
    const timer = setTimeout(callback, Math.min(Math.ceil(delayMs), delayMsMax))
    return () => clearTimeout(timer)
  }
}
