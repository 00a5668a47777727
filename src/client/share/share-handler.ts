/** The handler of a share consumer, and its arguments. */
import type { MessageContext } from '../attempts/contexts.ts'
import type { ConsumedMessage } from '../consumer/consumed-message.ts'

/** A message for a share consumer. A redriven dead letter has its original topic, partition, offset and timestamp. */
export interface SharedMessage<Key = Buffer, Value = Buffer> extends ConsumedMessage<Key, Value> {
  /** The number of this attempt, starting at 1. */
  readonly attempt: number
}

/** Processes one message of a share group. */
export type ShareHandler<Key = Buffer, Value = Buffer> = (
  message: SharedMessage<Key, Value>,
  context: MessageContext
) => unknown
