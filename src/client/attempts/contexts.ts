/** The types of a handler's second argument. Programs construct them in tests, so new members get a new type. */
import type { Duration } from '../arguments.ts'
import type { WorkContext } from '../consumer/reading.ts'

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
export interface MessageContext extends RetryContext, AttemptContext {}

/** A {@link MessageContext} without `cutoff` and `postponements`. */
export interface RetryContext extends WorkContext {
  /**
   * Aborted when the handler should finish soon, because its `timeout` has passed, the consumer is stopping, or the
   * message moves to another consumer. In the last two cases, an error uses up no retry.
   * @prefer AttemptContext.cutoff
   */
  readonly signal: AbortSignal
  /**
   * Aborted when another handler may get the message, or when this one has ignored its `timeout`.
   * @prefer AttemptContext.cutoff
   */
  readonly abandoned: AbortSignal
  /**
   * Has the message delivered again after a delay or at a date, at most 30 days ahead, with the same `attempt`. It uses
   * up no retry. The handler should return afterwards, because the consumer keeps the message until then.
   */
  readonly postpone: (delay: Duration | Date) => Promise<void>
}

/**
 * A real worker always gives its handler the whole context, so programs omit this type argument. It lets a test's
 * stand-in for a consumer or task call handlers with a context that lacks some members.
 */
export interface StandIn<Context> {
  /** The least context that a stand-in must supply. */
  readonly context: Context
}
