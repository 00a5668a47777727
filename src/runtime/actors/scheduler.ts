/** Hides the event loop from the actor system behind an interface, so that a simulator can replace the loop. */
import { systemClock, type Clock } from '../../base/clock.ts'
import { realTimers } from '../../base/host/real-timers.ts'

export interface Scheduler {
  readonly clock: Clock
  /** Calls back once, after the callbacks of the sockets and files that are ready now. */
  afterTurn(callback: () => void): void
  /** Calls back once after at least `delayMs`. Returns a function that cancels the call. */
  later(delayMs: number, callback: () => void): () => void
}

/**
 * The longest delay passed to `setTimeout`, which fires immediately if its delay overflows. A timer with a longer delay
 * therefore fires early, and its caller checks the deadline and sets the timer again.
 */
const delayMsMax = 1_000_000_000

export const nodeScheduler: Scheduler = {
  clock: systemClock,
  afterTurn: callback => {
    realTimers.setImmediate(callback)
  },
  later: (delayMs, callback) => {
    const timer = realTimers.setTimeout(callback, Math.min(Math.max(0, Math.ceil(delayMs)), delayMsMax))
    return () => realTimers.clearTimeout(timer)
  }
}

const timeoutSteps = 10

/**
 * Like {@link Scheduler.later}, for a timeout that declares a thread broken. The delay is split into ten consecutive
 * timers, so a pause of the whole process, such as `docker pause`, uses up only one of them however long it lasts.
 */
export function afterRunningFor (delayMs: number, callback: () => void, scheduler = nodeScheduler): () => void {
  let cancel: () => void
  const wait = (steps: number): void => {
    cancel = scheduler.later(delayMs / timeoutSteps, steps === 1 ? callback : () => wait(steps - 1))
  }
  wait(timeoutSteps)
  return () => cancel()
}
