/** What programs give to the calls of a queue, and what is allowed. Each function throws a RingMQError, `INVALID_ARGUMENT`. */
import { allowedDuration, type Duration, durationMs, optionsProblem, sizeBytes } from '../client/arguments.ts'
import { invalidArgument } from '../client/errors/error.ts'
import { warnOnce } from '../client/warnings.ts'
import type { NewJob } from './storage.ts'

/** Options of a job that is put. */
export interface PutOptions {
  /** The smallest goes first: whole numbers from 0 to 4294967295, by default 1024. */
  readonly priority?: number | undefined
  /** The job is not given out before this time has passed; none by default. */
  readonly delay?: Duration | undefined
  /** Time to run: how long a worker may have the job without a sign of life; `'60s'` by default. Then others get it. */
  readonly ttr?: Duration | undefined
  /** An id of your own, up to 255 bytes: while a job with it is in the topic, in whatever state, no other one is put, and `put` returns that one's id. */
  readonly uniqueId?: string | undefined
}

/** A job for `queue.putBatch`. */
export interface JobToPut extends PutOptions {
  readonly topic: string
  /** Text or bytes, at most 16 MiB; `JSON.stringify` makes text of an object. */
  readonly body: string | Uint8Array
}

const defaultPriority = 1024
const priorityMax = 2 ** 32 - 1
const defaultTtrMs = 60_000
/** Ten years: longer ones are mistakes. */
const durationMsMax = 3650 * 86_400_000
const topicLengthMax = 200
const bodyBytesMax = 16 * 1024 ** 2
const uniqueIdBytesMax = 255

export function newJob ({ topic, body, priority, delay, ttr, uniqueId }: JobToPut): NewJob {
  if (typeof body !== 'string' && !(body instanceof Uint8Array)) {
    throw invalidArgument('body', body, 'text or a Uint8Array; JSON.stringify makes text of an object')
  }
  const bytes = typeof body === 'string'
    ? Buffer.from(body)
    : Buffer.from(body.buffer, body.byteOffset, body.byteLength)
  if (bytes.length > bodyBytesMax) {
    throw invalidArgument('body', `${bytes.length} bytes`, `at most ${bodyBytesMax} bytes`)
  }
  if (typeof ttr === 'number' && ttr >= 1 && ttr < 1000) {
    warnOnce(`ttr: ${ttr} means milliseconds; write '${ttr}s' for seconds, or '${ttr}ms' if that is meant`, 'bare ttr')
  }
  return {
    topic: checkedTopic(topic),
    body: bytes,
    priority: checkedPriority(priority) ?? defaultPriority,
    delayMs: checkedDuration('delay', delay, 0) ?? 0,
    ttrMs: checkedDuration('ttr', ttr, 1) ?? defaultTtrMs,
    uniqueId: checkedUniqueId(uniqueId)
  }
}

export function checkedTopic (topic: unknown): string {
  if (typeof topic === 'string' && topic !== '' && topic.length <= topicLengthMax && topic.isWellFormed()) return topic
  throw invalidArgument('topic', topic, `a text of 1 to ${topicLengthMax} characters`)
}

function checkedUniqueId (id: unknown): string | undefined {
  if (
    id === undefined ||
    (typeof id === 'string' && id !== '' && id.isWellFormed() && Buffer.byteLength(id) <= uniqueIdBytesMax)
  ) return id
  throw invalidArgument('uniqueId', id, `a text of 1 to ${uniqueIdBytesMax} bytes`)
}

export function checkedTopics (topics: unknown): readonly string[] {
  const list = typeof topics === 'string' ? [topics] : topics
  if (!Array.isArray(list) || list.length === 0 || list.length > 1000) {
    throw invalidArgument('topics', topics, 'a topic, or a list of 1 to 1000 of them')
  }
  return [...new Set(list.map(checkedTopic))].sort()
}

export function checkedPriority (priority: unknown): number | undefined {
  if (
    priority === undefined ||
    (Number.isInteger(priority) && (priority as number) >= 0 && (priority as number) <= priorityMax)
  ) return priority as number | undefined
  throw invalidArgument('priority', priority, `whole numbers from 0 to ${priorityMax}`)
}

export function checkedDuration (name: string, duration: Duration | undefined, msMin: number): number | undefined {
  if (duration === undefined) return undefined
  const ms = durationMs(duration)
  if (ms === undefined || ms < msMin || ms > durationMsMax) {
    throw invalidArgument(name, duration, `${allowedDuration}, from ${msMin} ms to 3650d`)
  }
  return ms
}

/** The option `timeout` of a storage, in milliseconds. */
export const checkedTimeout = (timeout: Duration | undefined): number =>
  checkedDuration('timeout', timeout, 1) ?? 10_000

export function checkedCount (name: string, count: unknown, max: number): number {
  if (Number.isInteger(count) && (count as number) >= 1 && (count as number) <= max) return count as number
  throw invalidArgument(name, count, `whole numbers from 1 to ${max}`)
}

export function checkedBytes (bytesMax: unknown): number {
  const bytes = sizeBytes(bytesMax)
  if (bytes !== undefined && bytes > 0) return bytes
  throw invalidArgument('bytesMax', bytesMax, "a number of bytes above 0, or a text such as '1GB'")
}

/** A misspelt option would have no effect. */
export function checkOptions (options: object | undefined, names: readonly string[]): void {
  if (options !== undefined && (typeof options !== 'object' || options === null)) {
    throw invalidArgument('options', options, `an object with ${names.join(', ')}`)
  }
  const problem = optionsProblem(options, names)
  if (problem !== undefined) throw problem
}
