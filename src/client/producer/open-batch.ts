/** The state of an unacknowledged batch, and the classification of its failures. */
import type { BatchBuilder } from './batch-builder.ts'
import { isShutOut } from '../errors/access-error.ts'
import { PartitionGoneError } from '../errors/partition-gone-error.ts'
import { RingMQError } from '../errors/error.ts'
import { BrokerError } from '../errors/broker-error.ts'
import { ClosedError, ConnectionError } from '../errors/connection-error.ts'
import { hasTimeToRetry, isRetriable } from '../deadlines.ts'
import type { QueuedBatch } from './accumulator.ts'

/** The base offset of a stored batch (-1 if unknown), or the two batches that it was split into. */
export type BatchResponse = number | Split

interface Split {
  readonly first: Promise<BatchResponse>
  /** The number of messages in the first batch. */
  readonly count: number
  readonly second: Promise<BatchResponse>
  /** The new index of each message, counted through both batches. It is set only if the split has reordered them. */
  readonly places?: readonly number[]
}

export class OpenBatch implements QueuedBatch<BatchBuilder, BatchResponse> {
  readonly batch: BatchBuilder
  result: BatchResponse | undefined
  /** Whether the batch is closed to further records. */
  isFull = false
  /** Whether the batch's linger time, during which it waits for more messages, is over. */
  isDue = false
  /** The encoded batch, or undefined until it has been given sequence numbers. */
  records: Buffer | undefined
  sequence = 0
  /** When to stop retrying the batch. Undefined while the batch still waits for more messages. */
  deadlineMs: number | undefined
  /** The error of the last attempt. */
  failure: unknown
  /** The record index at which to split the batch after a rejection, or undefined if splitting cannot help. */
  badRecord: number | undefined
  /** Whether a failed attempt may have stored the batch. */
  mayBeStored = false
  hasNewEpoch = false
  /** The promise for `response`, created on demand because most batches of a large send are never awaited. */
  #waiting: PromiseWithResolvers<BatchResponse> | undefined

  constructor (batch: BatchBuilder) {
    this.batch = batch
  }

  get response (): Promise<BatchResponse> {
    if (this.result !== undefined) return Promise.resolve(this.result)
    return (this.#waiting ??= Promise.withResolvers()).promise
  }

  resolve (result: BatchResponse): void {
    this.result = result
    this.#waiting?.resolve(result)
  }

  reject (error: unknown): void {
    // The messages of a fenced batch are routed again.
    if (!isFenced(error)) { for (const turn of this.batch.turns ?? []) turn.fail() }
    this.response.catch(() => {}) // the batch's callers handle the error
    this.#waiting?.reject(error)
  }
}

/** The retriable errors that a broker returns before it has written anything. */
const unstored: ReadonlySet<string> = new Set([
  'NOT_ENOUGH_REPLICAS',
  'LEADER_NOT_AVAILABLE',
  'UNKNOWN_TOPIC_OR_PARTITION',
  'UNKNOWN_TOPIC_ID',
  'THROTTLING_QUOTA_EXCEEDED'
])

/** Resolves when a batch, and all batches that it was split into, have succeeded or failed. */
export async function settled (response: Promise<BatchResponse>): Promise<void> {
  const reply = await response.catch(() => -1)
  if (typeof reply === 'object') await Promise.all([settled(reply.first), settled(reply.second)])
}

/**
 * Whether the failure is retriable and there is time for another attempt.
 * @param isNumbered  whether the batch has sequence numbers, which make it safe to send twice
 */
export function canRepeat ({ deadlineMs = Infinity }: OpenBatch, failure: unknown, isNumbered: boolean): boolean {
  if (failure instanceof PartitionGoneError) return false
  return isRetriable(failure) && (isNumbered || failure instanceof BrokerError) && hasTimeToRetry(deadlineMs)
}

/**
 * Whether a batch of ordered messages was rejected because its partition was chosen from an outdated slot table. Such a
 * batch is certainly not stored. Had an earlier attempt stored it, the partition would have reported a duplicate
 * instead, and an earlier attempt that arrives late is rejected too.
 */
export const isFenced = (failure: unknown): boolean =>
  failure instanceof BrokerError && failure.code === 'STALE_MEMBER_EPOCH'

/** Whether an attempt that failed with this error may have stored the batch. */
export function mayBeStored (failure: unknown): boolean {
  if (!(failure instanceof BrokerError)) return failure instanceof ConnectionError || failure instanceof ClosedError
  return failure.code === 'UNKNOWN_SERVER_ERROR' || (failure.canRetry && !unstored.has(failure.code))
}

export const unconfirmed = ({ topic, partition }: { topic: string, partition: number }, cause: unknown): RingMQError =>
  new RingMQError(
    'OUTCOME_UNKNOWN',
    `partition ${partition} of topic ${topic} did not confirm the message: it may or may not be stored` +
      (isShutOut(cause) || (cause instanceof BrokerError && cause.code === 'MESSAGE_TOO_LARGE')
        ? ` (${cause.message})`
        : ''),
    { cause }
  )
