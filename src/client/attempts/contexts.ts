/** The types of a handler's second argument. */
import type { Duration } from '../arguments.ts'

/** What a handler gets in a task, a share consumer and a retrying consumer alike. */
export interface AttemptContext {
  /**
   * The signal to pass to everything that the handler awaits. It is aborted at the handler's `timeout`, when `close`
   * has timed out, and when the job or message is lost or cancelled. A graceful stop or a rebalance leaves it alone.
   */
  readonly cutoff: AbortSignal
  /** How often handlers have postponed this job or message so far. */
  readonly postponements: number
}

/** The context that a retrying consumer or a share consumer passes to its handler. */
export interface MessageContext extends AttemptContext {
  /**
   * Has the message delivered again after a delay or at a date, at most 30 days ahead, with the same `attempt`. It uses
   * up no retry. The handler should return afterwards, because the consumer keeps the message until then. In a share
   * consumer, it throws `INVALID_ARGUMENT` if the topic's retention could delete the message first.
   */
  readonly postpone: (delay: Duration | Date) => Promise<void>
}
