/** Lets the handler of a retrying consumer or a share consumer put its message off without using up a retry. */
import { programClock } from '../../base/host/program-time.ts'
import { consumerWaitDaysMax } from '../../domain/dead-letters.ts'
import type { Duration } from '../arguments.ts'
import type { WorkContext } from '../consumer/reading.ts'
import { checkedDelay, warnIfSeconds } from '../durations.ts'
import { warnOnce } from '../warnings.ts'

/** The context that a retrying consumer or a share consumer passes to its handler. */
export interface RetryContext extends WorkContext {
  /**
   * Aborted when the handler should finish soon, because its `timeout` has passed, the consumer is stopping, or the
   * message moves to another consumer. In the last two cases, an error uses up no retry.
   */
  readonly signal: AbortSignal
  /** Aborted when another handler may get the message, or when this one has ignored its `timeout`. */
  readonly abandoned: AbortSignal
  /**
   * Has the message delivered again after a delay or at a date, at most 30 days ahead, with the same `attempt`. It uses
   * up no retry. The handler should return afterwards, because the consumer keeps the message until then.
   */
  readonly postpone: (delay: Duration | Date) => Promise<void>
}

/**
 * A real consumer always gives its handler a `RetryContext`, so calls omit this type argument. It lets a test's
 * stand-in for a consumer call handlers with a context that lacks `postpone`.
 */
export interface StandIn<Context> {
  /** The least context that a stand-in must supply. */
  readonly context: Context
}

/** It takes effect only when the handler has ended, or the key's next attempt could run beside it. */
export class Postponement {
  #dueMs: number | undefined
  #hasEnded = false

  /** As in a task, an invalid delay throws synchronously, and the first call counts. */
  readonly postpone = (delay: Duration | Date): Promise<void> => {
    const delayMs = checkedDelay(delay, consumerWaitDaysMax)
    warnIfSeconds('postpone', delay)
    if (this.#hasEnded) warnOnce('postpone has no effect after its handler has ended; await the work that calls it')
    else this.#dueMs ??= programClock.monotonicMs() + delayMs
    return Promise.resolve()
  }

  /** Notes that the handler has ended, and returns the rest of the wait if it has asked for one. */
  end (): number | undefined {
    this.#hasEnded = true
    return this.#dueMs === undefined ? undefined : Math.max(0, Math.ceil(this.#dueMs - programClock.monotonicMs()))
  }
}
