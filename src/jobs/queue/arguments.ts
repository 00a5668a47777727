/**
 * The arguments of a queue's methods, and their validation. An invalid one throws a RingMQError, `INVALID_ARGUMENT`.
 */
import { jobBounds, jobDefaults } from '../../protocol/domain/job-bounds.ts'
import { fieldsFrom, type JobField, longestOf, optionNames } from '../../protocol/domain/job-fields.ts'
import { type Duration, durationMs, isBytes, optionsProblem, sizeBytes } from '../../client/arguments.ts'
import { checkedDelay, checkedDuration, invalidDuration, requireUnit } from '../../client/durations.ts'
import { invalidArgument, RingMQError, shown } from '../../client/errors/error.ts'
import type { Job } from '../job.ts'
import type { NewJob } from '../storage/storage.ts'

/** Options for putting a job. */
export interface PutOptions {
  /** An integer from 0 to 4294967295; 1024 by default. Jobs with lower values are reserved first. */
  readonly priority?: number | undefined
  /** The job cannot be reserved before this time has passed, or before this date; no delay by default. */
  readonly delay?: Duration | Date | undefined
  /**
   * Time to run: how long a worker may hold the job without touching it; `'60s'` by default. After that, other workers
   * can reserve the job.
   */
  readonly ttr?: Duration | undefined
  /**
   * An idempotency key of up to 255 bytes. While the topic has a job with this key, in any state, `put` stores no new
   * job and returns the id of the existing one.
   */
  readonly idempotencyKey?: string | undefined
  /**
   * A fairness key of up to 200 bytes, such as a tenant. Among jobs of equal priority, the key with the fewest running
   * jobs goes first, so one key's backlog does not hold up the others. `setLimits` can also limit each key.
   */
  readonly key?: string | undefined
  /**
   * How long the job's result is kept for `waitFor`, at most seven days. By default a completed job is forgotten at
   * once. The idempotency key stays taken for as long as the result is kept, unless the job is cancelled.
   */
  readonly keep?: Duration | undefined
  /**
   * How long the job may stay buried before it is cancelled, at most a year. By default it stays buried until it is
   * kicked. The value of a flow's root is the default for all jobs of the flow.
   */
  readonly keepFailed?: Duration | undefined
  /**
   * An id of up to 255 bytes for jobs of which only the last matters. The job replaces the topic's waiting job with
   * this id, so `delay` starts again. If a job with the id is running, the new one waits until that has ended.
   */
  readonly debounceId?: string | undefined
}

export const putOptionNames = [
  'priority',
  'delay',
  'ttr',
  'idempotencyKey',
  ...optionNames,
  'debounceId'
] as const satisfies ReadonlyArray<keyof PutOptions>

/** A job for `queue.putBatch`. */
export interface JobToPut extends PutOptions {
  readonly topic: string
  /** Text or bytes, at most 16 MiB. Use `JSON.stringify` for an object. */
  readonly body: string | Uint8Array
}

const topicLengthMax = 200
const textBytesMax = 255
const timingAdvice = "it belongs in a schedule's timing, beside every or cron"
/** Hints for the error message when a caller uses an option name from BullMQ or from the command line. */
const advice = new Map<string, string>([
  ['jobId', 'to give a job a name of your own, use idempotencyKey'],
  ['tube', 'the library calls a tube a topic'],
  ['attempts', 'a Task takes retries, and setLimits takes attemptsMax'],
  ['maxRetries', 'a Task takes retries'],
  ['retry', 'a Task takes retries and backOff'],
  ...['backoff', 'retryDelay', 'initialDelay'].map(name => [name, 'a Task takes backOff'] as const),
  ['removeOnComplete', 'a completed job is removed unless it was put with keep'],
  ['removeOnFail', 'keepFailed says how long a buried job stays'],
  ['debounce', 'debounceId with a delay keeps the last put'],
  ['deduplication', 'idempotencyKey keeps the first put, and debounceId the last'],
  ...['overlap', 'window', 'missed', 'timeZone'].map(name => [name, timingAdvice] as const),
  ...['limiter', 'max', 'duration'].map(name => [name, 'setLimits takes rate and per'] as const),
  ...['rate', 'per', 'burst', 'keyRate', 'keyPer', 'keyBurst', 'keyConcurrency'].map(name =>
    [name, `it limits all workers of a tube, so write queue.setLimits(topic, { ${name}: … })`] as const
  )
])

export const rejection = (problem: string): RingMQError => new RingMQError('INVALID_ARGUMENT', problem)

/** Turns an exception into a rejection, as `async` does, but keeps nothing in the heap while the call is pending. */
export function rejecting<T> (call: () => Promise<T>): Promise<T> {
  try {
    return call()
  } catch (error) {
    return Promise.reject(error)
  }
}

export function newJob (given: JobToPut): NewJob {
  const { topic, body, priority, delay, ttr, debounceId } = given
  const bytes = checkedBuffer('body', body)
  if (bytes.length > jobBounds.bodyBytesMax) {
    throw invalidArgument('body', `${bytes.length} bytes`, `at most ${jobBounds.bodyBytesMax} bytes`)
  }
  requireUnit('ttr', ttr)
  const job = {
    topic: checkedTopic(topic),
    body: bytes,
    priority: checkedPriority(priority) ?? jobDefaults.priority,
    delayMs: checkedDelay(delay),
    ttrMs: checkedDuration('ttr', ttr, 1) ?? jobDefaults.ttrMs,
    uniqueId: checkedText('idempotencyKey', given.idempotencyKey)
  }
  if (debounceId === undefined && optionNames.every(name => given[name] === undefined)) return job
  if (debounceId !== undefined && job.uniqueId !== undefined) {
    throw rejection('idempotencyKey keeps the first put and debounceId the last: choose one of them')
  }
  return {
    ...job,
    ...fieldsFrom(option => checkedOption(option, given[option.name])),
    debounceId: checkedText('debounceId', debounceId, jobBounds.debounceIdBytesMax)
  }
}

/** Returns a copy, because the caller may reuse its buffer before the storage has written it. */
export function checkedBuffer (name: string, content: unknown): Buffer {
  if (isBytes(content)) return Buffer.from(content)
  throw invalidArgument(name, content, 'text or a Uint8Array; JSON.stringify makes text of an object')
}

function checkedOption (option: JobField, given: string | Duration | undefined): string | number | undefined {
  const { name, kind, min, max } = option
  if (kind === 'text') return checkedText(name, given, max)
  if (given === undefined) return undefined
  const ms = durationMs(given as Duration)
  if (ms === undefined || ms < min || ms > max) {
    throw invalidDuration(name, given, `${min === 0 ? 'up' : `from ${min} ms`} to ${longestOf(option)}`)
  }
  requireUnit(name, given as Duration, 'keep')
  return ms
}

export const checkedId = (id: unknown): number => checkedCount('id', id, Number.MAX_SAFE_INTEGER)

export function checkedTopic (topic: unknown): string {
  if (typeof topic === 'string' && topic !== '' && topic.length <= topicLengthMax && topic.isWellFormed()) return topic
  throw invalidArgument('topic', topic, `a text of 1 to ${topicLengthMax} characters`)
}

export function checkedText (name: string, text: unknown, bytesMax = textBytesMax): string | undefined {
  if (
    text === undefined ||
    (typeof text === 'string' && text !== '' && text.isWellFormed() && Buffer.byteLength(text) <= bytesMax)
  ) return text
  throw invalidArgument(name, text, `a text of 1 to ${bytesMax} bytes`)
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
    (Number.isInteger(priority) && (priority as number) >= 0 && (priority as number) <= jobBounds.priorityMax)
  ) return priority as number | undefined
  throw invalidArgument('priority', priority, `whole numbers from 0 to ${jobBounds.priorityMax}`)
}

export { checkedDelay, checkedDuration, requireUnit }

export const checkedTimeout = (timeout: Duration | undefined): number =>
  checkedDuration('timeout', timeout, 1) ?? 10_000

export function checkedCount (name: string, count: unknown, max: number): number {
  if (Number.isInteger(count) && (count as number) >= 1 && (count as number) <= max) return count as number
  throw invalidArgument(name, count, `whole numbers from 1 to ${max}${typeof count === 'string' ? ', not text' : ''}`)
}

export function checkedBytes (bytesMax: unknown): number {
  const bytes = sizeBytes(bytesMax)
  if (bytes !== undefined && bytes > 0) return bytes
  throw invalidArgument('bytesMax', bytesMax, "a number of bytes above 0, or a text such as '1GB'")
}

export const batchJobsMax = 10_000

export function checkBatch (jobs: unknown): void {
  if (Array.isArray(jobs) && jobs.length <= batchJobsMax) return
  const allowed = `a list of at most ${batchJobsMax} jobs`
  if (Array.isArray(jobs)) throw rejection(`jobs: ${jobs.length} jobs are too many; allowed: ${allowed}`)
  throw invalidArgument('jobs', jobs, allowed)
}

/** Converts each job of a batch. If that fails, the error names the job's index. */
export function mapBatch<From, To> (jobs: readonly From[], convert: (job: From) => To): To[] {
  checkBatch(jobs)
  return Array.from(jobs, (job, index) => {
    try {
      return convert(job)
    } catch (cause) {
      const problem = (cause as Error | undefined)?.message ?? shown(cause)
      throw new RingMQError('INVALID_ARGUMENT', `jobs[${index}]: ${problem}`, { cause })
    }
  })
}

/** Rejects unknown options, because a misspelt option would silently have no effect. */
export function checkOptions (options: object | undefined, names: readonly string[]): void {
  if (options !== undefined && (typeof options !== 'object' || options === null)) {
    throw invalidArgument('options', options, `an object with ${names.join(', ')}`)
  }
  const problem = optionsProblem(options, names, advice)
  if (problem !== undefined) throw problem
}

/** Returns a copy, because the call uses the job's id and token after an `await`. */
export function checkedJob (job: Job): Job {
  checkJob(job)
  return { ...job }
}

export function checkJob (job: Job): void {
  if (typeof job !== 'object' || job === null || typeof job.token !== 'string') {
    throw invalidArgument('job', job, 'a job that reserve returned')
  }
}
