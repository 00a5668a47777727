/**
 * A message that fails, as it waits in the topic of retries and in the end among the dead letters: key, value and headers as they were, and
 * headers that say where it came from and what became of it.
 *
 * | header `ringmq-dlq-…` | value |
 * |---|---|
 * | `topic`, `partition`, `offset`, `timestamp` | where and when it was first sent |
 * | `group` | the consumers that failed |
 * | `attempts` | how often they did |
 * | `error` | of the last attempt, with its causes, at most 1 KiB |
 * | `first-failure`, `last-failure` | milliseconds since 1970 |
 *
 * Only what is read from these two topics is believed to have such headers: a copy of a dead letter that somebody sends to `orders` begins anew.
 */
import type { Moment, ProduceMessage, RawMessage } from '../arguments.ts'
import { messageGivenUp, messageRetried } from '../tracing/diagnostics.ts'
import { errorText } from '../errors/error-text.ts'
import type { ConsumedMessage } from '../consumer/consumed-message.ts'
import type { RetryNames } from './retry-names.ts'
import { type CheckedPolicy, retryDelayMs } from './retry-policy.ts'

/** A message that a consumer of any kind has read. */
export interface FailedMessage extends ProduceMessage {
  readonly partition: number
  readonly offset: number | bigint
  /** Milliseconds since 1970. */
  readonly timestamp?: number | undefined
  /** As this SDK's consumers give them. */
  readonly repeatedHeaders?: ConsumedMessage['repeatedHeaders']
}

/** Why and when a message failed. */
export interface FailureInfo {
  readonly errorMessage: string
  /** Now by default. */
  readonly failureTime?: Moment | undefined
}

/** A message as it was first sent, also when it is tried again. */
export interface RetriedMessage<Key = Buffer, Value = Buffer> extends ConsumedMessage<Key, Value> {
  /** 1 for the first attempt. */
  readonly attempt: number
  /** When it failed for the first time; null if it has not. */
  readonly firstFailure: Date | null
}

/** A message as it was first sent, with what became of it. */
export interface DeadLetter extends ConsumedMessage {
  /** `PARTITION-OFFSET` in the topic of the dead letters. */
  readonly id: string
  /** How often it failed. */
  readonly attempts: number
  /** The error of the last attempt; null if whoever put the letter there did not say. */
  readonly error: string | null
  readonly firstFailure: Date | null
  readonly lastFailure: Date | null
}

export interface Failure {
  readonly message: RetriedMessage
  /** Where it goes. */
  readonly names: RetryNames
  readonly error: unknown
  readonly atMs: number
  /** It is not to be tried again. */
  readonly isLast?: boolean
}

const prefix = 'ringmq-dlq-'
/** What a broker takes for orders in a topic with delays. Elsewhere these are headers like others, but their messages come here, too. */
const isOrder = (name: string): boolean => /^ringmq-(delay|deliver)/.test(name)
export const deliverAtHeader = 'ringmq-deliver-at'
/** The broker says with it when the retry was put there. */
const createdHeader = 'ringmq-created-at'
const errorBytesMax = 1024
/** Brokers delay no batch of more than 24 MiB, however well it compresses. */
const retryBytesMax = 23 * 2 ** 20

type Headers = ConsumedMessage['headers']
const without = <T>(headers: Readonly<Record<string, T>>, isLeftOut: (name: string) => boolean): Record<string, T> =>
  Object.fromEntries(Object.entries(headers).filter(([name]) => !isLeftOut(name)))
/** As a producer takes them: a list for each that is repeated. */
const allHeaders = ({ headers, repeatedHeaders }: ConsumedMessage): NonNullable<RawMessage['headers']> => ({
  ...headers,
  ...repeatedHeaders
})
const isOwn = (name: string): boolean => name.startsWith(prefix) || name === createdHeader
const textOf = (headers: Headers, name: string): string | undefined => headers[prefix + name]?.toString()
/** Undefined if there is none: anybody can write to a topic. */
function numberOf (headers: Headers, name: string): number | undefined {
  const text = textOf(headers, name)
  return text !== undefined && /^\d{1,15}$/.test(text) ? Number(text) : undefined
}

/** The message as it was first sent, from one that was read from the topic of retries or from the dead letters. */
export function originalOf (message: ConsumedMessage): RetriedMessage {
  const { headers, key, value } = message
  const firstFailureMs = numberOf(headers, 'first-failure')
  const repeatedHeaders = without(message.repeatedHeaders ?? {}, isOwn)
  return {
    topic: textOf(headers, 'topic') ?? message.topic,
    partition: numberOf(headers, 'partition') ?? message.partition,
    offset: numberOf(headers, 'offset') ?? message.offset,
    timestamp: numberOf(headers, 'timestamp') ?? message.timestamp,
    key,
    value,
    headers: without(headers, isOwn),
    ...(Object.keys(repeatedHeaders).length === 0 ? {} : { repeatedHeaders }),
    attempt: (numberOf(headers, 'attempts') ?? 0) + 1,
    firstFailure: firstFailureMs === undefined ? null : new Date(firstFailureMs)
  }
}

/** From a message in the topic of the dead letters. */
export function letterOf (message: ConsumedMessage): DeadLetter {
  const { attempt, ...original } = originalOf(message)
  const lastFailureMs = numberOf(message.headers, 'last-failure')
  return {
    id: letterId(message),
    ...original,
    attempts: attempt - 1,
    error: textOf(message.headers, 'error') ?? null,
    lastFailure: lastFailureMs === undefined ? null : new Date(lastFailureMs)
  }
}

/** @param place  in the topic of the dead letters */
export const letterId = ({ partition, offset }: Pick<ConsumedMessage, 'partition' | 'offset'>): string =>
  `${partition}-${offset}`

/** When a message is tried again; undefined: it is a dead letter. */
function dueMsOf ({ message, atMs, isLast = false }: Failure, policy: CheckedPolicy): number | undefined {
  const isRetried = !isLast && message.attempt <= policy.maxRetries && bytesOf(message) <= retryBytesMax
  return isRetried ? atMs + retryDelayMs(policy, message.attempt) : undefined
}

/** The size of a message without compression, and a little more for the length of each header. */
export function bytesOf ({ key, value, headers = {} }: RawMessage): number {
  const fields = Object.entries(headers).flatMap(([name, values]) => [values].flat().flatMap(each => [name, each]))
  return [key, value, ...fields].reduce((sum: number, field) => sum + Buffer.byteLength(field ?? '') + 5, 0)
}

/** The message for the topic of retries, or after the last attempt for the dead letters. */
export function messageOf (failure: Failure, policy: CheckedPolicy): RawMessage {
  const { message, names: { group, retries, deadLetters }, error, atMs } = failure
  const { topic, partition, offset, timestamp, key, value, attempt, firstFailure } = message
  const dueMs = dueMsOf(failure, policy)
  return {
    topic: dueMs === undefined ? deadLetters : retries,
    key,
    value,
    headers: {
      ...without(allHeaders(message), name => name.startsWith(prefix) || isOrder(name)),
      ...named({
        topic,
        partition,
        offset,
        timestamp,
        group,
        attempts: attempt,
        error: errorText(error, errorBytesMax),
        'first-failure': firstFailure?.getTime() ?? atMs,
        'last-failure': atMs
      }),
      ...(dueMs === undefined ? {} : { [deliverAtHeader]: String(dueMs) })
    }
  }
}

/** Tells of a message that is tried again later, or is a dead letter now. */
export function publishFailure (failure: Failure, policy: CheckedPolicy): void {
  const dueMs = dueMsOf(failure, policy)
  const channel = dueMs === undefined ? messageGivenUp : messageRetried
  if (!channel.hasSubscribers) return
  const { message: { attempt, firstFailure, ...message }, names: { group }, error } = failure
  channel.publish({ group, message, attempts: attempt, error, due: dueMs === undefined ? null : new Date(dueMs) })
}

/** A dead letter for the topic of retries, where it is delivered at once and has all its attempts again. */
export function redrivenOf (letter: ConsumedMessage, { group, retries }: RetryNames): RawMessage {
  const original = originalOf(letter)
  const { topic, partition, offset, timestamp, key, value } = original
  return {
    topic: retries,
    key,
    value,
    headers: {
      ...without(allHeaders(original), isOrder),
      ...named({ topic, partition, offset, timestamp, group, attempts: 0 })
    }
  }
}

const named = (values: Readonly<Record<string, string | number>>): Record<string, string> =>
  Object.fromEntries(Object.entries(values).map(([name, value]) => [prefix + name, String(value)]))
