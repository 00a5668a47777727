/**
 * The producer id, epoch and sequence numbers of the batches for one partition. With them the partition stores a
 * retried batch only once, and rejects a batch that follows a gap.
 *
 * | outcome of a batch | what the writer does |
 * |---|---|
 * | stored | goes on behind its sequence numbers |
 * | response lost | retries it with the same numbers |
 * | rejected at the first attempt | gives its numbers to the next batch |
 * | producer unknown ({@link isForgotten}) | restarts at 0 with another epoch or producer id |
 * | still unknown at the deadline, or rejected on a retry | the same, because its numbers may be taken |
 */
import type { Codec } from '../../record/compression.ts'
import type { ProducerIdentity } from '../cluster/cluster.ts'
import { BrokerError } from '../errors/broker-error.ts'
import type { BatchBuilder } from './batch-builder.ts'

const epochMax = 32_767
/** Sequence numbers wrap to 0 here. */
const sequenceEnd = 2 ** 31

export class ProducerSequence {
  /** Undefined: batches carry no sequence numbers. */
  producer: ProducerIdentity | undefined
  /** The base sequence of the next batch. A writer sets it back to use numbers again. */
  next = 0

  constructor (producer?: ProducerIdentity) {
    this.producer = producer
  }

  /** Finishes a batch with the next sequence numbers. They stay free until {@link advance}. */
  stamp (batch: BatchBuilder, codec: Codec, isTransactional = false): Buffer {
    return batch.finish(codec, this.producer, this.next, isTransactional)
  }

  /** Moves behind a batch of `count` records. */
  advance (count: number, baseSequence = this.next): void {
    this.next = (baseSequence + count) % sequenceEnd
  }

  /** Restarts at 0 in the next epoch, which fences late batches. After the last epoch a new producer id is needed. */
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

/** Whether the partition does not know what this producer sent before. */
export const isForgotten = (error: unknown): boolean => error instanceof BrokerError && forgotten.has(error.code)

/** Whether the broker rejected the batch for good. An earlier attempt may still have stored it. */
export const isRejected = (error: unknown): boolean => error instanceof BrokerError && !error.canRetry
