/** A batch that a partition has not answered for yet, and what its failures mean. */
import type { BatchBuilder } from './batch-builder.ts'
import { BrokerError } from '../errors/broker-error.ts'
import { ClosedError, ConnectionError } from '../errors/connection-error.ts'
import { hasTimeToRetry, isRetriable } from '../deadlines.ts'
import type { QueuedBatch } from './accumulator.ts'

/** Where the first message of a batch is, -1 if nobody says; or the two batches that it became. */
export type BatchResponse = number | Split

interface Split {
  readonly first: Promise<BatchResponse>
  /** Messages in the first one. */
  readonly count: number
  readonly second: Promise<BatchResponse>
}

export interface OpenBatch extends QueuedBatch<BatchBuilder, BatchResponse> {
  readonly resolve: (response: BatchResponse) => void
  readonly reject: (error: unknown) => void
  /** It takes no more records. */
  isFull: boolean
  /** It has waited long enough for more. */
  isDue: boolean
  /** As it is sent; undefined: without numbers yet. */
  records: Buffer | undefined
  sequence: number
  /** From then on it is not sent again. Undefined: it is still lingering. */
  deadlineMs: number | undefined
  /** Of the last attempt. */
  failure: unknown
  /** The place of a message because of which the broker refused all. */
  badRecord: number | undefined
  /** An attempt failed that may have stored it. */
  mayBeStored: boolean
  hasNewEpoch: boolean
}

/** Refusals that may end, and that come before anything is written. */
const unstored: ReadonlySet<string> = new Set([
  'NOT_ENOUGH_REPLICAS',
  'LEADER_NOT_AVAILABLE',
  'UNKNOWN_TOPIC_OR_PARTITION'
])

export function openBatch (batch: BatchBuilder): OpenBatch {
  const { promise: response, resolve, reject } = Promise.withResolvers<BatchResponse>()
  response.catch(() => {}) // its callers hear of it
  return {
    batch,
    response,
    resolve,
    reject,
    isFull: false,
    isDue: false,
    records: undefined,
    sequence: 0,
    deadlineMs: undefined,
    failure: undefined,
    badRecord: undefined,
    mayBeStored: false,
    hasNewEpoch: false
  }
}

/** Resolves when a batch is answered for with all that it was split into, whatever the answer. */
export async function settled (response: Promise<BatchResponse>): Promise<void> {
  const reply = await response.catch(() => -1)
  if (typeof reply === 'object') await Promise.all([settled(reply.first), settled(reply.second)])
}

/** Whether there is hope, and time, for another attempt. @param isNumbered  it may come twice */
export function canRepeat ({ deadlineMs = Infinity }: OpenBatch, failure: unknown, isNumbered: boolean): boolean {
  return isRetriable(failure) && (isNumbered || failure instanceof BrokerError) && hasTimeToRetry(deadlineMs)
}

/** Whether an attempt that failed so may have stored the batch. */
export function mayBeStored (failure: unknown): boolean {
  if (!(failure instanceof BrokerError)) return failure instanceof ConnectionError || failure instanceof ClosedError
  return failure.code === 'UNKNOWN_SERVER_ERROR' || (failure.canRetry && !unstored.has(failure.code))
}
