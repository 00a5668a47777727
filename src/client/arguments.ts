/** The argument types that the client's methods share, and their validation. */
import { suggestion } from '../base/text/nearest.ts'
import { parseDurationWithUnit, parseSize, timeMsMin } from '../base/text/units.ts'
import { isDate, isMap, isUint8Array } from '../base/host/realms.ts'
import { invalidArgument, RingMQError } from './errors/error.ts'

/** Text, which is sent as UTF-8, or bytes. */
export type Bytes = string | Uint8Array

/** The value of a header. A list repeats the header, once for each element. */
export type HeaderValue = Bytes | null | ReadonlyArray<Bytes | null>

/** A message to send. */
export interface ProduceMessage<Key = Bytes, Value = Bytes> {
  readonly topic: string
  /** Text, bytes or null. Use `JSON.stringify` to send an object. */
  readonly value: Value | null
  /** Messages with the same key go to the same partition. */
  readonly key?: Key | null | undefined
  /** Header values by name, such as `{ source: 'web' }`. */
  readonly headers?: Readonly<Record<string, HeaderValue>> | undefined
  /** The partition to send to; by default the producer chooses one. */
  readonly partition?: number | undefined
  /** The message's timestamp; the current time by default. */
  readonly timestamp?: PointInTime | undefined
}

/** A serialized message. */
export type RawMessage = ProduceMessage

/** Milliseconds, or text such as `'90s'`, `'1h 30m'`, `'30 minutes'` or `'PT1H'`. */
export type Duration = number | `${number}${DurationUnit}` | `${number}${string}${DurationUnit}` | `P${string}`

/** The unit at the end of a duration. */
export type DurationUnit =
  'ms' |
  's' |
  'm' |
  'h' |
  'd' |
  'w' |
  `${'millisecond' | 'second' | 'sec' | 'minute' | 'min' | 'hour' | 'hr' | 'day' | 'week'}${'' | 's'}`

/** A number of bytes, or text such as `'1MB'` or `'64KiB'`. */
export type Size = number | `${number}${string}B`

/** A date, or milliseconds since 1970. */
export type PointInTime = Date | number

/** Options of calls that wait for a response. */
export interface CallOptions {
  /**
   * Aborts the call. A broker may still carry out a request that was already sent. Consumers first let their running
   * handlers finish.
   */
  readonly signal?: AbortSignal | undefined
}

export const allowedDuration = "milliseconds, or a text such as '500ms', '90s', '15m', '2h' or '40d'"

/**
 * A cache of parsed durations. Every delayed message has a duration and programs use few distinct ones, so parsing each
 * would waste a fifth of the cost of sending.
 */
const parsedDurations = new Map<string, number>()
const parsedDurationsMax = 100

/** Returns whole milliseconds, or undefined if the value is not a valid {@link Duration}. */
export function durationMs (duration: Duration): number | undefined {
  if (typeof duration !== 'string') return wholeMs(parseDurationWithUnit(duration))
  const known = parsedDurations.get(duration)
  if (known !== undefined) return known
  const ms = wholeMs(parseDurationWithUnit(duration))
  if (ms === undefined) return undefined
  if (parsedDurations.size === parsedDurationsMax) parsedDurations.clear()
  parsedDurations.set(duration, ms)
  return ms
}

const wholeMs = (ms: number | undefined): number | undefined => Number.isSafeInteger(ms) ? ms : undefined

/** Returns whole bytes, or undefined if the value is not a valid {@link Size}. */
export function sizeBytes (size: unknown): number | undefined {
  const bytes = typeof size === 'string' ? parseSize(size) : size
  return Number.isSafeInteger(bytes) ? bytes as number : undefined
}

export const allowedMoment = 'a valid Date, or whole milliseconds since 1970, not seconds'

const momentMsMax = 8.64e15

/** Returns milliseconds since 1970, or undefined if the value is not a valid {@link PointInTime}. */
export function momentMs (moment: PointInTime): number | undefined {
  const ms = typeof moment === 'object' && isDate(moment) ? moment.getTime() : moment
  return Number.isInteger(ms) && (ms === 0 || ms >= timeMsMin) && ms <= momentMsMax ? ms : undefined
}

export function requireMoment (name: string, moment: PointInTime): number {
  const ms = momentMs(moment)
  if (ms === undefined) throw invalidArgument(name, moment, allowedMoment)
  return ms
}

/** @throws RingMQError  INVALID_ARGUMENT */
export function requireTopic (topic: unknown): void {
  const problem = topicProblem(topic)
  if (problem !== undefined) throw problem
}

/** @throws RingMQError  INVALID_ARGUMENT */
export function requireGroup (group: unknown): void {
  if (typeof group !== 'string' || group === '') throw invalidArgument('group', group, 'the name of a group')
}

/** @throws RingMQError  INVALID_ARGUMENT */
export function requireTopics (topics: unknown): void {
  if (
    !Array.isArray(topics) || topics.length === 0 || topics.some(topic => typeof topic !== 'string' || topic === '')
  ) throw invalidArgument('topics', topics, "a list of names, such as ['orders']")
}

/** @throws RingMQError  INVALID_ARGUMENT */
export function requireObject (name: string, value: unknown, example: string): void {
  if (typeof value !== 'object' || value === null) throw invalidArgument(name, value, `an object such as ${example}`)
}

/**
 * Returns an error for the first unknown option, if any. A misspelt option would otherwise be silently ignored.
 * @param advice maps option names of other libraries to a hint on what to use instead. If it is given, an error that
 *   has no hint lists all valid `names`.
 */
export function optionsProblem (
  options: object | undefined,
  names: readonly string[],
  advice?: ReadonlyMap<string, string>
): RingMQError | undefined {
  if (typeof options === 'boolean' || isMap(options)) return invalidArgument('options', options, 'an object')
  for (const name in options) {
    if (names.includes(name)) continue
    const hint = advice?.has(name) === true ? `; ${advice.get(name)}` : suggestion(name, names)
    const list = hint === '' && advice !== undefined ? `; the options are ${names.join(', ')}` : ''
    return new RingMQError('INVALID_ARGUMENT', `there is no option ${name}${hint}${list}`)
  }
  return undefined
}

/** Throws the error of {@link optionsProblem}, if there is one. */
export function requireKnownOptions (
  options: object | undefined,
  names: readonly string[],
  advice?: ReadonlyMap<string, string>
): void {
  const problem = optionsProblem(options, names, advice)
  if (problem !== undefined) throw problem
}

/** Checks the fields of a message's position. A consumed message or a blocked key may stand for its position. */
export function requirePositionFields (position: object, more: readonly string[] = []): void {
  if (!('key' in position || 'waiting' in position)) {
    requireKnownOptions(position, ['topic', 'partition', 'offset', ...more])
  }
}

/** Converts a Map, in which `Object.entries` and a spread find nothing. Anything else is returned as it is. */
export const fromMap = <T>(value: T): T => isMap(value) ? Object.fromEntries(value) as T : value

/** Returns the message, or a copy if its headers are in a Map. */
export function withPlainHeaders<Message> (message: Message): Message {
  const headers = (message as RawMessage | undefined)?.headers
  // The first test is the cheaper one.
  return isIterable(headers) && isMap(headers) ? { ...message, headers: fromMap(headers) } : message
}

const isIterable = (value: unknown): boolean =>
  (value as Iterable<unknown> | undefined)?.[Symbol.iterator] !== undefined

const sendForms = 'write send({ topic, value }) for one message, or sendBatch([{ topic, value }, …]) for several'

export function messageProblem (message: RawMessage): RingMQError | undefined {
  const { topic, value, key, headers } = message ?? {}
  if (value !== null && !isBytes(value)) {
    if (value === undefined && 'messages' in Object(message)) {
      return new RingMQError('INVALID_ARGUMENT', `there is no field messages; ${sendForms}`)
    }
    return topicProblem(topic) ??
      invalidArgument('value', value, 'text, a Uint8Array or null; use JSON.stringify or serializers to send an object')
  }
  if (key !== undefined && key !== null && !isBytes(key)) return invalidArgument('key', key, 'text or a Uint8Array')
  return topicProblem(topic) ?? (headers === undefined ? undefined : headersProblem(headers))
}

function headersProblem (headers: NonNullable<RawMessage['headers']>): RingMQError | undefined {
  if (typeof headers !== 'object' || headers === null || isIterable(headers)) {
    return invalidArgument('headers', headers, 'an object or a Map with the value of each header')
  }
  for (const name of Object.keys(headers)) {
    const value = headers[name]
    if (isHeader(value) || (Array.isArray(value) && value.every(isHeader))) continue
    return invalidArgument(`headers.${name}`, value, 'text, a Uint8Array or null, or a list of those')
  }
  return undefined
}

const isHeader = (value: unknown): boolean => value === null || isBytes(value)
export const isBytes = (value: unknown): value is Bytes => typeof value === 'string' || isUint8Array(value)

export function topicProblem (topic: unknown): RingMQError | undefined {
  return typeof topic === 'string' && topic !== '' ? undefined : invalidArgument('topic', topic, 'the name of a topic')
}

/** Rejects with the signal's reason as soon as the signal is aborted. The operation itself keeps running. */
export async function unlessAborted<T> (signal: AbortSignal | undefined, begin: () => Promise<T>): Promise<T> {
  if (signal === undefined) return await begin()
  signal.throwIfAborted()
  const { promise: aborted, reject } = Promise.withResolvers<never>()
  const abort = (): void => reject(signal.reason)
  signal.addEventListener('abort', abort, { once: true })
  try {
    return await Promise.race([begin(), aborted])
  } finally {
    signal.removeEventListener('abort', abort)
  }
}
