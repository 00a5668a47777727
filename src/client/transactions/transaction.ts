/** What the work of a transaction is given. */
import type { Bytes, HeaderValue } from '../arguments.ts'
import type { MessageToSend, SentMessage } from '../producer/message-to-send.ts'

/** Where a consumer group goes on in a partition. */
export interface OffsetToCommit {
  readonly topic: string
  readonly partition: number
  /** The offset of the first message that is still to be read: one above that of the last one. */
  readonly offset: number | bigint
}

/** A consumer of a group that reads what a transaction works on. With `memberId` and `generation` offsets are refused if it has lost its partitions. */
export interface GroupMemberName {
  readonly group: string
  readonly memberId?: string | undefined
  readonly generation?: number | undefined
  /** The `group.instance.id` of a static member. */
  readonly instanceId?: string | undefined
}

/** An open transaction. What fails in it lets the whole of it fail, also if the work goes on. */
export interface Transaction<Key = Bytes, Value = Bytes> {
  /** Aborted when the transaction can no longer be committed, as its time is up: for work that takes long. */
  readonly signal: AbortSignal
  /**
   * Sends a message to any topic. Waiting for the answer is not necessary: the commit waits for it.
   *
   * @example tx.send({ topic: 'orders', key: 'anna', value: 'a lamp' })
   */
  send(message: MessageToSend<Key, Value, HeaderValue>): Promise<SentMessage>
  /**
   * Commits offsets of a consumer group with the transaction, so that what was read counts as read exactly if its results are sent.
   *
   * @example await tx.sendOffsets('billing', [{ topic: 'orders', partition: 0, offset: message.offset + 1 }])
   */
  sendOffsets(group: string | GroupMemberName, offsets: readonly OffsetToCommit[]): Promise<void>
}
