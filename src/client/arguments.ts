/** What programs give to the calls of a client, and how wrong values are told. */
import { suggestion } from '../base/text/nearest.ts'
import { durationWarning, parseDuration, parseSize, timeMsMin } from '../base/text/units.ts'
import { invalidArgument, RingMQError } from './errors/error.ts'
import { warnOnce } from './warnings.ts'

/** Text, which is sent as UTF-8, or bytes. */
export type Bytes = string | Uint8Array

/** The value of a header. A list repeats the header, once for each element. */
export type HeaderValue = Bytes | null | ReadonlyArray<Bytes | null>

/** A message to send. Producers also take one whose `Header` is {@link HeaderValue}, with lists. */
export interface ProduceMessage<Key = Bytes, Value = Bytes, Header extends HeaderValue = Bytes | null> {
  readonly topic: string
  /** Text, bytes or null; `JSON.stringify` makes text of an object. */
  readonly value: Value | null
  /** Messages with the same key go to the same partition. */
  readonly key?: Key | null | undefined
  /** Values by name, such as `{ source: 'web' }`. */
  readonly headers?: Readonly<Record<string, Header>> | undefined
  /** The number of the partition; by default the producer chooses it. */
  readonly partition?: number | undefined
  /** The time of the message; now by default. */
  readonly timestamp?: Moment | undefined
}

/** A serialized message, whose headers may have lists. */
export type RawMessage = ProduceMessage<Bytes, Bytes, HeaderValue>

/** Milliseconds, or text such as `'90s'`, `'1h 30m'`, `'30 minutes'` or `'PT1H'`. */
export type Duration = number | `${number}${DurationUnit}` | `${number}${string}${DurationUnit}` | `P${string}`

/** The last word of a duration. */
export type DurationUnit =
  'ms' |
  's' |
  'm' |
  'h' |
  'd' |
  'w' |
  `${'millisecond' | 'second' | 'sec' | 'minute' | 'min' | 'hour' | 'hr' | 'day' | 'week'}${'' | 's'}`

/** Bytes, or text such as `'1MB'` or `'64KiB'`. */
export type Size = number | `${number}${string}B`

/** A date, or milliseconds since 1970. */
export type Moment = Date | number

/** Options of calls that wait for an answer. */
export interface CallOptions {
  /** Ends the call. A broker may still do what it was asked; consumers first finish the work under way. */
  readonly signal?: AbortSignal | undefined
}

export const allowedDuration = "milliseconds, or a text such as '500ms', '90s', '15m', '2h' or '40d'"

/** Each delayed message has a duration, and programs use few: parsing each would be a fifth of the cost of sending. */
const parsedDurations = new Map<string, number>()
const parsedDurationsMax = 100

/** Undefined if it is none. */
export function durationMs (duration: Duration): number | undefined {
  if (typeof duration !== 'string') return wholeMs(parseDuration(duration))
  const known = parsedDurations.get(duration)
  if (known !== undefined) return known
  const ms = /[a-z]$/i.test(duration) ? wholeMs(parseDuration(duration)) : undefined
  if (ms === undefined) return undefined
  const warning = durationWarning(duration)
  if (warning !== undefined) warnOnce(warning)
  if (parsedDurations.size === parsedDurationsMax) parsedDurations.clear()
  parsedDurations.set(duration, ms)
  return ms
}

const wholeMs = (ms: number | undefined): number | undefined => Number.isSafeInteger(ms) ? ms : undefined

/** Returns whole bytes, or undefined if the value is no {@link Size}. */
export function sizeBytes (size: unknown): number | undefined {
  const bytes = typeof size === 'string' ? parseSize(size) : size
  return Number.isSafeInteger(bytes) ? bytes as number : undefined
}

export const allowedMoment = 'a valid Date, or whole milliseconds since 1970, not seconds'

const momentMsMax = 8.64e15

/** Milliseconds since 1970; undefined if it is no moment. */
export function momentMs (moment: Moment): number | undefined {
  const ms = moment instanceof Date ? moment.getTime() : moment
  return Number.isInteger(ms) && (ms === 0 || ms >= timeMsMin) && ms <= momentMsMax ? ms : undefined
}

export function requireMoment (name: string, moment: Moment): number {
  const ms = momentMs(moment)
  if (ms === undefined) throw invalidArgument(name, moment, allowedMoment)
  return ms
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

/** Undefined: all names are known. A misspelt option would have no effect. */
export function optionsProblem (options: object | undefined, names: readonly string[]): RingMQError | undefined {
  for (const name in options) {
    if (!names.includes(name)) {
      return new RingMQError('INVALID_ARGUMENT', `there is no option ${name}${suggestion(name, names)}`)
    }
  }
  return undefined
}

/** Undefined: nothing is wrong with it. */
export function messageProblem (message: RawMessage): RingMQError | undefined {
  const { topic, value, key, headers } = message ?? {}
  if (value !== null && !isBytes(value)) {
    return topicProblem(topic) ??
      invalidArgument('value', value, 'text, a Uint8Array or null; JSON.stringify makes text of an object')
  }
  if (key !== undefined && key !== null && !isBytes(key)) return invalidArgument('key', key, 'text or a Uint8Array')
  return topicProblem(topic) ?? (headers === undefined ? undefined : headersProblem(headers))
}

function headersProblem (headers: NonNullable<RawMessage['headers']>): RingMQError | undefined {
  if (typeof headers !== 'object' || headers === null) {
    return invalidArgument('headers', headers, 'an object with the value of each header')
  }
  if (headers instanceof Map) warnOnce('headers in a Map are not sent: pass Object.fromEntries(headers)')
  for (const name of Object.keys(headers)) {
    const value = headers[name]
    if (isHeader(value) || (Array.isArray(value) && value.every(isHeader))) continue
    return invalidArgument(`headers.${name}`, value, 'text, a Uint8Array or null, or a list of those')
  }
  return undefined
}

const isHeader = (value: unknown): boolean => value === null || isBytes(value)
const isBytes = (value: unknown): boolean => typeof value === 'string' || value instanceof Uint8Array

export function topicProblem (topic: unknown): RingMQError | undefined {
  return typeof topic === 'string' && topic !== '' ? undefined : invalidArgument('topic', topic, 'the name of a topic')
}

/** Rejects with the signal's reason as soon as that is aborted; what was begun goes on. */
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
