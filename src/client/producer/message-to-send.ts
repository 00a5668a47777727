/** The messages that a producer accepts, their validation, and the results of sending them. */
import { suggestion } from '../../base/text/nearest.ts'
import { isError } from '../../base/host/realms.ts'
import { recogniseCopies } from '../../base/host/copies.ts'
import {
  allowedDuration,
  allowedMoment,
  type Bytes,
  type Duration,
  durationMs,
  messageProblem,
  momentMs,
  type ProduceMessage,
  type RawMessage
} from '../arguments.ts'
import { conditionNames, type Delay } from '../delayed/delay-conditions.ts'
import type { ImmediateCondition } from '../delayed/immediate-condition.ts'
import { invalidArgument, RingMQError } from '../errors/error.ts'
import type { groupTurn, Turn } from '../ordered/group-turns.ts'
import type { AnyPartitioner } from './producer-options.ts'

/**
 * A message to send. To forward a consumed message, pass it with another topic. It then gets a new partition and
 * timestamp.
 */
export interface MessageToSend<Key = Bytes, Value = Bytes> extends ProduceMessage<Key, Value> {
  /** Delays delivery to consumers by this duration, counted from the message's arrival at the broker. */
  readonly delay?: Duration | undefined
}

/** The key under which a {@link RawSend} holds its validated delay and delay options, which override `delay`. */
export const delivery = Symbol('delivery')

/** The key under which a {@link RawSend} without a delay holds what it cancels or releases. */
export const condition = Symbol('condition')

/** A serialized message for `send`. */
export type RawSend = MessageToSend & {
  readonly idempotencyKey?: string | undefined
  readonly [delivery]?: Delay
  readonly [condition]?: ImmediateCondition
  readonly [groupTurn]?: Turn
}

/** Where a message was stored. */
export interface SentMessage {
  readonly topic: string
  readonly partition: number
  /**
   * The message's position in the partition. It is -1 with `acks: 'none'`, because the broker sends no response, and
   * with a `delay`, because the message has no offset yet.
   */
  readonly offset: number
  /**
   * The id with which `client.delayedProducer()` can query or cancel the message. It is set only for a message with a
   * `delay` that was sent outside a transaction.
   */
  readonly id?: string
  /**
   * Whether the message's `cancelDelayed`, `cancel`, `release` or `replace` has found a delayed message. If it is true
   * after a cancellation, no consumer will get that message. It is absent if the brokers cannot tell, for example after
   * a retry, or because the condition acts only after a delay.
   */
  readonly matched?: boolean
}

/**
 * Some messages of a `sendBatch` call were not stored, or their outcome is unknown. The code is `OUTCOME_UNKNOWN` if
 * any failure has that code, and otherwise that of the first message that is not stored.
 */
export class SendBatchError extends RingMQError {
  override name = 'SendBatchError'
  /** The outcome of each message, in order: where it was stored, or its error. */
  readonly results: ReadonlyArray<SentMessage | Error>

  constructor (results: ReadonlyArray<SentMessage | Error>) {
    const failures = results.filter(result => isError(result)) as RingMQError[]
    const worst = worstOf(failures)
    super(worst.code, `${failures.length} of ${results.length} messages may not be stored: ${worst.message}`, {
      canRetry: failures.every(({ canRetry }) => canRetry),
      cause: worst
    })
    this.results = results
  }
}
recogniseCopies(SendBatchError, 'SendBatchError')

/** Returns the failure that stands for a whole batch. */
export const worstOf = <T extends { readonly code?: string | undefined }>(failures: readonly T[]): T =>
  failures.find(({ code }) => code === 'OUTCOME_UNKNOWN') ??
    failures.find(({ code }) => code !== 'STORED_NOT_CANCELLED') ?? failures[0]!

/** The fields of a {@link ProduceMessage}, and of a {@link MessageToSend}. */
export const produceFields: readonly string[] = ['topic', 'value', 'key', 'headers', 'partition', 'timestamp']
export const sendFields: readonly string[] = [...produceFields, 'delay']
export const transactionFields: readonly string[] = [...sendFields, 'cancelDelayed']
/** The further fields of a message that was read, as by a consumer or from the dead letters. It may be sent on. */
const readFields = new Set([
  'offset',
  'attempt',
  'attempts',
  'id',
  'error',
  'firstFailure',
  'lastFailure',
  'unreadable'
])

/**
 * Returns an error if the message is invalid, and undefined otherwise.
 * @param fields  the fields that the calling method supports
 */
export function messageToSendProblem (
  message: RawSend,
  partitioner: AnyPartitioner,
  fields = sendFields
): RingMQError | undefined {
  const problem = messageProblem(message)
  if (problem !== undefined) return problem
  const { delay } = message
  if (delay !== undefined && fields.includes('delay') && durationMs(delay) === undefined) {
    return invalidArgument('delay', delay, allowedDuration)
  }
  for (const name in message) {
    // Checking the common names first keeps this loop cheap enough to run for every message.
    if (name === 'topic' || name === 'value' || name === 'key' || fields.includes(name)) continue
    if (name === 'repeatedHeaders' || (readFields.has(name) && 'offset' in message)) continue
    const value: unknown = message[name as keyof RawSend]
    if (value != null && typeof value !== 'function') return fieldProblem(name, fields)
  }
  if (isPassedOn(message, partitioner)) return undefined
  const { partition, timestamp } = message
  if (partition === undefined ? partitioner === 'manual' : !Number.isInteger(partition) || partition < 0) {
    return invalidArgument(
      'partition',
      partition,
      `the number of a partition${partitioner === 'manual' ? ", as the producer's partitioner is manual" : ''}`
    )
  }
  return timestamp === undefined || momentMs(timestamp) !== undefined
    ? undefined
    : invalidArgument('timestamp', timestamp, allowedMoment)
}

export function fieldProblem (name: string, fields: readonly string[]): RingMQError {
  if (name === 'idempotencyKey') {
    return new RingMQError(
      'INVALID_ARGUMENT',
      'an idempotencyKey would prevent no duplicate here: ringmq.dedup=id acts only for producer.send, without a ' +
        'delay and outside a transaction. To refuse a second delayed message while the first waits, use delayName'
    )
  }
  const isCondition = conditionNames.some(known => known === name) || name === 'cancelDelayed'
  const hint = isCondition
    ? `; ${conditionHint(name, fields)}`
    : suggestion(name, name === 'ownId' ? conditionNames : fields) || `; the fields are ${fields.join(', ')}`
  return new RingMQError('INVALID_ARGUMENT', `there is no field ${name} in this call${hint}`)
}

function conditionHint (name: string, fields: readonly string[]): string {
  if (fields === transactionFields) {
    return 'a transaction names a delayed message with delayName, and cancels one with cancelDelayed'
  }
  if (name === 'cancelDelayed') return 'it needs producer.send'
  const actsAlone = name === 'cancel' || name === 'release'
  return `it needs producer.send with ${actsAlone ? 'one name of 1 to 255 bytes' : 'a delay'}`
}

/**
 * Whether this is a consumed message that is being forwarded. Its partition and timestamp describe its source, and are
 * ignored.
 */
const isPassedOn = (message: RawMessage, partitioner: AnyPartitioner): boolean =>
  'offset' in message && partitioner !== 'manual'

/** Returns the partition that the program has chosen, or undefined if the producer should choose. */
export function namedPartition (message: RawMessage, partitioner: AnyPartitioner): number | undefined {
  return message.partition === undefined || isPassedOn(message, partitioner) ? undefined : message.partition
}

/** Returns the timestamp that the program has set, in milliseconds since 1970, or undefined for the current time. */
export function namedTimestamp (message: RawMessage, partitioner: AnyPartitioner): number | undefined {
  return message.timestamp === undefined || isPassedOn(message, partitioner) ? undefined : momentMs(message.timestamp)
}

export const noSuchPartition = ({ topic, partition }: RawMessage, count: number): RingMQError =>
  invalidArgument('partition', partition, `0 to ${count - 1} in topic ${topic}`)
