/** A handler's last argument. */
import type { Duration } from '../arguments.ts'
import { RingMQError } from '../errors/error.ts'

/** What every handler of a consumer or a task gets. */
export interface WorkContext {
  /**
   * The signal to pass to everything that the handler awaits. It is aborted at the handler's `timeout`, when `close`
   * has timed out, and when the job or message is lost or cancelled. A graceful stop or a rebalance leaves it alone.
   * A handler that ends after it was aborted has not finished its work, whether it returns or throws.
   */
  readonly cutoff: AbortSignal
}

/** What a handler gets in a task, a share consumer and a retrying consumer alike. */
export interface AttemptContext extends WorkContext {
  /** How often handlers have postponed this job or message so far. */
  readonly postponements: number
}

/** The context that a retrying consumer or a share consumer passes to its handler. */
export interface MessageContext extends AttemptContext {
  /**
   * Has the message delivered again after a delay or at a date, at most 30 days ahead, with the same `attempt`. It uses
   * up no retry. The handler should return afterwards, because the consumer keeps the message until then. In a share
   * consumer, it throws `INVALID_ARGUMENT` if the topic's retention could delete the message first. Without a delay,
   * the wait doubles with each postponement, as it does with each failure.
   */
  readonly postpone: (delay?: Duration | Date) => Promise<void>
}

/**
 * Stops the worker whose handler has read a signal that it does not get. Undefined would go unnoticed, because
 * `fetch(url, { signal })` accepts it. A mere error would use up the retries of every message.
 */
export function refuseSignal (name: string, stopWorker: (error: RingMQError) => void): never {
  const message = `a handler's context has no ${name}; use cutoff, as in fetch(url, { signal: cutoff })`
  const error = new RingMQError('INVALID_ARGUMENT', message)
  stopWorker(error)
  throw error
}

/** Makes a context of these members. Its traps are not enumerable, so that a program can copy it. */
export const workContext = <Context extends WorkContext>(
  members: Context,
  stopWorker: (error: RingMQError) => void
): Context =>
  Object.defineProperties(members, {
    signal: { get: () => refuseSignal('signal', stopWorker) },
    abandoned: { get: () => refuseSignal('abandoned', stopWorker) }
  })
