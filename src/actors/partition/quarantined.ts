/**
 * Replaces a partition whose log is damaged. It rejects every request with a storage error, so that no corrupt data is
 * served.
 */
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import type { Actor, Outbox } from '../../runtime/actor.ts'
import { expectsReply, type PartitionRequest, rejection } from './messages.ts'

export class QuarantinedPartition implements Actor<PartitionRequest> {
  readonly #onClosed: () => void

  constructor (onClosed: () => void) {
    this.#onClosed = onClosed
  }

  async close (): Promise<void> {
    this.#onClosed()
  }

  receive (message: PartitionRequest, out: Outbox): void {
    if ('replyTo' in message && expectsReply(message)) {
      out.tell(message.replyTo, rejection(message, ErrorCode.KAFKA_STORAGE_ERROR))
    }
  }
}
