/**
 * The format of a failed message in the retry topic and the dead-letter topic. It keeps its key, value and headers, and
 * gains headers that record its origin and its failures.
 *
 * | header `ringmq-dlq-…` | value |
 * |---|---|
 * | `topic`, `partition`, `offset`, `timestamp` | where and when the message was first sent |
 * | `group` | the consumer group that failed to process it |
 * | `attempts` | the number of failed attempts |
 * | `postponements` | how often a retrying consumer has postponed it; omitted if never |
 * | `error` | the last error with its causes, at most 1 KiB; a postponed message has none, and no `last-failure` |
 * | `first-failure`, `last-failure` | milliseconds since 1970; the first is omitted if it is unknown |
 *
 * These headers are trusted only in these two topics, so a copy of a dead letter that is sent to the original topic
 * starts again at its first attempt. The value of the `topic` header is never trusted. Otherwise anyone who may write
 * to these two topics could make a message appear to come from another topic that the group reads.
 */
import { systemClock } from '../../base/clock.ts'
import { programClock } from '../../base/host/program-time.ts'
import { isDelayHeader } from '../../protocol/domain/delay-headers.ts'
import type { PointInTime, ProduceMessage, RawMessage } from '../arguments.ts'
import { messageGivenUp, messageRetried } from '../tracing/diagnostics.ts'
import { errorText } from '../errors/error-text.ts'
import { RingMQError } from '../errors/error.ts'
import { lacksHeaders } from '../reader/fetched-messages.ts'
import type { ConsumedMessage } from '../consumer/consumed-message.ts'
import type { RawSend } from '../producer/message-to-send.ts'
import type { BrokerDate } from './broker-date.ts'
import type { RetryNames } from './retry-names.ts'

/** A message that any kind of consumer has read and failed to process. */
export interface FailedMessage extends ProduceMessage {
  readonly partition: number
  readonly offset: number | bigint
  /** When the message was sent, in milliseconds since 1970. */
  readonly timestamp?: number | undefined
  /** Every value of each header that occurs more than once, in the format that this SDK's consumers use. */
  readonly repeatedHeaders?: ConsumedMessage['repeatedHeaders']
}

/** Why and when a message failed. */
export interface FailureInfo {
  readonly errorMessage: string
  /** When the failure occurred; the current time by default. */
  readonly failureTime?: PointInTime | undefined
}

/** A message for a retrying consumer. On a retry it still has its original topic, partition, offset and timestamp. */
export interface RetriedMessage<Key = Buffer, Value = Buffer> extends ConsumedMessage<Key, Value> {
  /** The number of this attempt, starting at 1. */
  readonly attempt: number
  /** When the message first failed, or null if it has not failed. */
  readonly firstFailure: Date | null
}

/** A message that a consumer group has given up on. It holds the original message and the details of its failures. */
export interface DeadLetter<Key = Buffer, Value = Buffer> extends ConsumedMessage<Key, Value> {
  /** The message's position in the dead-letter topic, in the form `PARTITION-OFFSET`. */
  readonly id: string
  /** The number of failed attempts. */
  readonly attempts: number
  /** The error of the last attempt, or null if the letter was stored without one. */
  readonly error: string | null
  /** When the message first failed. It is null if a share group has retried it, which stores no such time. */
  readonly firstFailure: Date | null
  readonly lastFailure: Date | null
  /** The error and the bytes, if a deserializer has failed for this letter. `key` and `value` are then null. */
  readonly unreadable?: { readonly error: RingMQError, readonly key: Buffer | null, readonly value: Buffer | null }
}

export interface Failure {
  readonly message: RetriedMessage
  /** The retry and dead-letter topics for the message. */
  readonly names: RetryNames
  readonly error: unknown
  readonly atMs: number
  /** The same moment by the program's monotonic clock, if the failure may wait for long until it is stored. */
  readonly monotonicMs?: number
  /** How often the handler has postponed the message, this attempt included. */
  readonly postponements?: number
  /** The wait for the next attempt. Without one, the message becomes a dead letter. */
  readonly waitMs?: number | undefined
  /** If true, the message only waits: its attempt does not count, and has no error. */
  readonly isPostponed?: boolean
}

const prefix = 'ringmq-dlq-'
/** The header in which the broker records when a retry was stored. */
const createdHeader = 'ringmq-created-at'
const errorBytesMax = 1024
/**
 * A failed message above this size becomes a dead letter without retries. A retry is a delayed message, and brokers do
 * not delay a batch of more than 24 MiB, however well it compresses.
 */
const retryBytesMax = 23 * 2 ** 20

type Headers = ConsumedMessage['headers']
const without = <T>(headers: Readonly<Record<string, T>>, isLeftOut: (name: string) => boolean): Record<string, T> =>
  Object.fromEntries(Object.entries(headers).filter(([name]) => !isLeftOut(name)))
/** Returns the headers in the form that a producer accepts, with a list for each repeated header. */
function allHeaders ({ headers, repeatedHeaders }: ConsumedMessage): NonNullable<RawMessage['headers']> {
  if (!lacksHeaders(headers)) return { ...headers, ...repeatedHeaders }
  throw new RingMQError('MESSAGE_TOO_LARGE', 'the console cannot copy a message with so many headers; use the CLI')
}
const isFailureHeader = (name: string): boolean => name.startsWith(prefix) || name === createdHeader
/** Any client can write to the topic, so a header may be far longer than those that the SDK writes. */
const textOf = (headers: Headers, name: string): string | undefined =>
  headers[prefix + name]?.toString('utf8', 0, 16 * errorBytesMax)
/**
 * Parses a numeric header. It returns undefined if the header is missing or malformed, since any client can write to
 * the topic.
 */
function numberOf (headers: Headers, name: string, form = /^\d{1,15}$/): number | undefined {
  const text = textOf(headers, name)
  return text !== undefined && form.test(text) ? Number(text) : undefined
}

/** Reconstructs the original message from a record of the retry topic or the dead-letter topic. */
export function originalOf (message: ConsumedMessage, names: RetryNames): RetriedMessage {
  const { headers, key, value } = message
  const firstFailureMs = numberOf(headers, 'first-failure')
  const repeatedHeaders = without(message.repeatedHeaders ?? {}, isFailureHeader)
  return {
    topic: textOf(headers, 'topic') === undefined ? message.topic : names.topic,
    partition: numberOf(headers, 'partition') ?? message.partition,
    offset: numberOf(headers, 'offset') ?? message.offset,
    // An imported message may have its time in nanoseconds.
    timestamp: numberOf(headers, 'timestamp', /^\d{1,19}$/) ?? message.timestamp,
    key,
    value,
    headers: without(headers, isFailureHeader),
    ...(Object.keys(repeatedHeaders).length === 0 ? {} : { repeatedHeaders }),
    attempt: (numberOf(headers, 'attempts') ?? 0) + 1,
    firstFailure: firstFailureMs === undefined ? null : new Date(firstFailureMs)
  }
}

/** @param retry  a record of the retry topic */
export const postponementsOf = (retry: ConsumedMessage): number => numberOf(retry.headers, 'postponements') ?? 0

export function letterOf (message: ConsumedMessage, names: RetryNames): DeadLetter {
  const { attempt, ...original } = originalOf(message, names)
  const lastFailureMs = numberOf(message.headers, 'last-failure')
  return {
    id: letterId(message),
    ...original,
    attempts: attempt - 1,
    error: textOf(message.headers, 'error') ?? null,
    lastFailure: lastFailureMs === undefined ? null : new Date(lastFailureMs)
  }
}

/** Returns a letter's id from its position in the dead-letter topic. */
const letterId = ({ partition, offset }: Pick<ConsumedMessage, 'partition' | 'offset'>): string =>
  `${partition}-${offset}`

/** Returns the wait, or undefined if the message is too large to wait in the retry topic. */
export const ifStorable = (message: RetriedMessage, waitMs: number | undefined): number | undefined =>
  bytesOf(message) <= retryBytesMax ? waitMs : undefined

const dueMsOf = ({ atMs, waitMs }: Failure): number | undefined => waitMs === undefined ? undefined : atMs + waitMs

/** Returns the uncompressed size of a message, plus an allowance for each length field. */
export function bytesOf ({ key, value, headers = {} }: RawMessage): number {
  const fields = Object.entries(headers).flatMap(([name, values]) => [values].flat().flatMap(each => [name, each]))
  return [key, value, ...fields].reduce((sum: number, field) => sum + Buffer.byteLength(field ?? '') + 5, 0)
}

/** Builds the record for the retry topic, or for the dead-letter topic after the last attempt. */
export function messageOf (failure: Failure, { aheadMs, hasTestClock }: BrokerDate): RawSend {
  const { message, names: { group, retries, deadLetters }, error, atMs, isPostponed = false } = failure
  const { topic, partition, offset, timestamp, key, value, attempt, firstFailure } = message
  const { waitMs, postponements = 0 } = failure
  const firstFailureMs = firstFailure?.getTime() ?? (attempt > 1 || isPostponed ? undefined : atMs)
  return {
    topic: waitMs === undefined ? deadLetters : retries,
    ...aheadMs !== 0 && { timestamp: Math.floor(systemClock.wallMs() + aheadMs) },
    key,
    value,
    headers: {
      ...without(allHeaders(message), name => name.startsWith(prefix) || isDelayHeader(name)),
      ...named({
        topic,
        partition,
        offset,
        timestamp,
        group,
        attempts: isPostponed ? attempt - 1 : attempt,
        ...postponements > 0 && { postponements },
        ...!isPostponed && { error: errorText(error, errorBytesMax) },
        ...firstFailureMs !== undefined && { 'first-failure': firstFailureMs },
        ...!isPostponed && { 'last-failure': atMs }
      }),
      ...waitMs !== undefined && delayHeaderOf(failure, waitMs, hasTestClock)
    }
  }
}

/** Names the rest of the wait, which the broker turns into a date by its own clock. */
function delayHeaderOf (failure: Failure, waitMs: number, hasTestClock: boolean): Record<string, string> {
  const { atMs, monotonicMs, isPostponed = false } = failure
  // A test may advance the clock before the retry is stored. Postponements have no limit, and would spin with a date.
  if (hasTestClock && !isPostponed) return { 'ringmq-deliver-at': String(atMs + waitMs) }
  const passedMs = monotonicMs === undefined ? systemClock.wallMs() - atMs : programClock.monotonicMs() - monotonicMs
  return { 'ringmq-delay-ms': String(Math.max(0, Math.ceil(waitMs - passedMs))) }
}

/** Publishes the diagnostics event for a message that will be retried or has become a dead letter. */
export function publishFailure (failure: Failure): void {
  const dueMs = dueMsOf(failure)
  const channel = dueMs === undefined ? messageGivenUp : messageRetried
  if (!channel.hasSubscribers || failure.isPostponed === true) return
  const { message: { attempt, firstFailure, ...message }, names: { group }, error } = failure
  channel.publish({ group, message, attempts: attempt, error, due: dueMs === undefined ? null : new Date(dueMs) })
}

/**
 * Builds the record that redrives a dead letter. It goes to the retry topic without a delay, with its attempts reset.
 */
export function redrivenOf (letter: ConsumedMessage, names: RetryNames): RawMessage {
  const [{ group, retries }, original] = [names, originalOf(letter, names)]
  const { topic, partition, offset, timestamp, key, value } = original
  return {
    topic: retries,
    key,
    value,
    headers: {
      ...without(allHeaders(original), isDelayHeader),
      ...named({ topic, partition, offset, timestamp, group, attempts: 0 })
    }
  }
}

const named = (values: Readonly<Record<string, string | number>>): Record<string, string> =>
  Object.fromEntries(Object.entries(values).map(([name, value]) => [prefix + name, String(value)]))
