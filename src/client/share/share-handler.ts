/** The handler of a share consumer, and its arguments. */
import type { ConsumedMessage } from '../consumer/consumed-message.ts'

/** A message for a share consumer. A redriven dead letter has its original topic, partition, offset and timestamp. */
export interface SharedMessage<Key = Buffer, Value = Buffer> extends ConsumedMessage<Key, Value> {
  /** The number of this attempt, starting at 1. */
  readonly attempt: number
}

/** A {@link RetryContext} without `postpone`. A handler that stops early must throw, or its message is finished. */
export interface ShareContext {
  /**
   * Aborted when the handler should finish soon, because its `timeout` has passed, the consumer is stopping, or the
   * lock is lost. In the last two cases, an error uses up no retry, and the message is delivered again.
   */
  readonly signal: AbortSignal
  /**
   * Aborted when another handler may get the message: its lock could not be renewed, `close` timed out, or the handler
   * has ignored its `timeout`.
   */
  readonly abandoned: AbortSignal
}

/** Processes one message of a share group. */
export type ShareHandler<Key = Buffer, Value = Buffer> = (
  message: SharedMessage<Key, Value>,
  context: ShareContext
) => unknown
