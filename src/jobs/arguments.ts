/**
 * The arguments of a queue's methods, and their validation. An invalid one throws a RingMQError, `INVALID_ARGUMENT`.
 */
import { allowedDuration, type Duration, durationMs, optionsProblem, sizeBytes } from '../client/arguments.ts'
import { invalidArgument } from '../client/errors/error.ts'
import { warnOnce } from '../client/warnings.ts'
import type { NewJob } from './storage.ts'

/** Options for putting a job. */
export interface PutOptions {
  /** An integer from 0 to 4294967295; 1024 by default. Jobs with lower values are reserved first. */
  readonly priority?: number | undefined
  /** The job cannot be reserved before this time has passed; no delay by default. */
  readonly delay?: Duration | undefined
  /**
   * Time to run: how long a worker may hold the job without touching it; `'60s'` by default. After that, other workers
   * can reserve the job.
   */
  readonly ttr?: Duration | undefined
  /**
   * An idempotency key of up to 255 bytes. While the topic has a job with this key, in any state, `put` stores no new
   * job and returns the id of the existing one.
   */
  readonly uniqueId?: string | undefined
}

/** A job for `queue.putBatch`. */
export interface JobToPut extends PutOptions {
  readonly topic: string
  /** Text or bytes, at most 16 MiB. Use `JSON.stringify` for an object. */
  readonly body: string | Uint8Array
}

const defaultPriority = 1024
const priorityMax = 2 ** 32 - 1
const defaultTtrMs = 60_000
/** Ten years. A longer duration is assumed to be a mistake. */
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

/** Returns the `timeout` option of a storage, in milliseconds. */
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

/** Rejects unknown options, because a misspelt option would silently have no effect. */
export function checkOptions (options: object | undefined, names: readonly string[]): void {
  if (options !== undefined && (typeof options !== 'object' || options === null)) {
    throw invalidArgument('options', options, `an object with ${names.join(', ')}`)
  }
  const problem = optionsProblem(options, names)
  if (problem !== undefined) throw problem
}
