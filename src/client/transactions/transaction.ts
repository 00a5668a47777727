/** The public types that a transaction's callback uses. */
import type { Bytes } from '../arguments.ts'
import type { DelayConditions } from '../delayed/delay-conditions.ts'
import type { CancelOption } from '../delayed/immediate-condition.ts'
import type { MessageToSend, SentMessage } from '../producer/message-to-send.ts'

/** An offset to commit for a consumer group. */
export interface OffsetToCommit {
  readonly topic: string
  readonly partition: number
  /** The offset of the next message to read, which is the last processed offset plus 1. */
  readonly offset: number | bigint
  /**
   * The topic's id from `admin.getTopicInfo`, looked up before the message was read. If the topic has been recreated
   * since then, the transaction fails with `UNKNOWN_TOPIC_ID`.
   */
  readonly topicId?: string | undefined
}

/**
 * The group member that read a transaction's input. If `memberId` and `generation` are given, the offsets are rejected
 * once the member has lost its partitions.
 */
export interface GroupMemberName {
  readonly group: string
  readonly memberId?: string | undefined
  readonly generation?: number | undefined
  /** The `group.instance.id` of a static member. */
  readonly instanceId?: string | undefined
}

/** A message for a transaction. Its delay and its cancellation take effect at the commit. */
export interface TransactionalMessage<Key = Bytes, Value = Bytes>
  extends MessageToSend<Key, Value>, Pick<DelayConditions, 'delayName'>, CancelOption
{
  /** If true, a message with a `delayName` takes the place of a waiting one with that name. */
  readonly replace?: boolean | undefined
}

/** An open transaction. If any operation in it fails, the whole transaction fails, even if the callback continues. */
export interface Transaction<Key = Bytes, Value = Bytes> {
  /** Aborted when the transaction can no longer commit, for example after a timeout. Use it to cancel long work. */
  readonly signal: AbortSignal
  /**
   * Sends a message to any topic. You need not await the result, because the commit waits for it.
   *
   * @example tx.send({ topic: 'orders', key: 'anna', value: 'a lamp' })
   */
  send(message: TransactionalMessage<Key, Value>): Promise<SentMessage>
  /**
   * Commits a consumer group's offsets as part of the transaction, so that the input counts as consumed if and only if
   * the output is committed.
   *
   * @example await tx.sendOffsets('billing', [{ topic: 'orders', partition: 0, offset: message.offset + 1 }])
   */
  sendOffsets(group: string | GroupMemberName, offsets: readonly OffsetToCommit[]): Promise<void>
}
