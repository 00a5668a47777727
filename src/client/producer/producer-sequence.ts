/**
 * The producer id, epoch and sequence numbers of the batches for one partition. They let the partition store a retried
 * batch only once, and reject a batch that follows a gap.
 *
 * | outcome of a batch | what the writer does |
 * |---|---|
 * | stored | continues after its sequence numbers |
 * | response lost | retries it with the same numbers |
 * | rejected at the first attempt | gives its numbers to the next batch |
 * | producer unknown ({@link isForgotten}) | restarts at 0 with a new epoch or producer id |
 * | still unknown at the deadline, or rejected on a retry | also restarts, because its numbers may have been used |
 */
import type { Codec } from '../../protocol/record/compression.ts'
import type { ProducerIdentity } from '../cluster/cluster.ts'
import { BrokerError } from '../errors/broker-error.ts'
import type { BatchBuilder } from './batch-builder.ts'

const epochMax = 32_767
/** Sequence numbers wrap to 0 here. */
const sequenceEnd = 2 ** 31

export class ProducerSequence {
  /** The producer id and epoch. While this is undefined, batches carry no sequence numbers. */
  producer: ProducerIdentity | undefined
  /** The sequence number of the next batch's first record. It is set back to reuse a rejected batch's numbers. */
  next = 0

  constructor (producer?: ProducerIdentity) {
    this.producer = producer
  }

  /** Encodes a batch with the next sequence numbers. It does not use them up: call {@link advance} for that. */
  stamp (batch: BatchBuilder, codec: Codec, isTransactional = false): Buffer {
    return batch.finish(codec, this.producer, this.next, isTransactional)
  }

  advance (count: number, baseSequence = this.next): void {
    this.next = (baseSequence + count) % sequenceEnd
  }

  /** Restarts at 0 in the next epoch, so late batches are rejected. After the last epoch, drops the producer id. */
  bumpEpoch (): void {
    if (this.producer === undefined) return
    const { producerId, epoch } = this.producer
    this.producer = epoch === epochMax ? undefined : { producerId, epoch: epoch + 1 }
    this.next = 0
  }
}

const forgotten: ReadonlySet<string> = new Set([
  'OUT_OF_ORDER_SEQUENCE_NUMBER',
  'UNKNOWN_PRODUCER_ID',
  'INVALID_PRODUCER_EPOCH'
])

/** Whether the error means that the partition's state for this producer is missing or does not match. */
export const isForgotten = (error: unknown): boolean => error instanceof BrokerError && forgotten.has(error.code)

/** Whether the broker rejected the batch permanently. An earlier attempt may still have stored it. */
export const isRejected = (error: unknown): boolean => error instanceof BrokerError && !error.canRetry
