/**
 * The arguments of a queue's methods, and their validation. An invalid one throws a RingMQError, `INVALID_ARGUMENT`.
 */
import { jobBounds, jobDefaults } from '../../protocol/domain/job-bounds.ts'
import { fieldsFrom, type JobField, longestOf, optionNames } from '../../protocol/domain/job-fields.ts'
import { type Duration, durationMs, isBytes, optionsProblem, sizeBytes } from '../../client/arguments.ts'
import { checkedRetries } from '../../client/attempts/retry-rules.ts'
import { checkedDelay, checkedDuration, invalidDuration, requireUnit } from '../../client/durations.ts'
import { invalidArgument, RingMQError, shown } from '../../client/errors/error.ts'
import type { Job } from '../job.ts'
import { keyHasOtherValue, type NewJob } from '../storage/new-job.ts'
import { advice } from './option-advice.ts'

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
   * job. It returns the id of the existing one, or fails with `IDEMPOTENCY_KEY_USED` if that has another value. The key
   * needs `keep`, which says how long it stays taken after the job's end.
   */
  readonly idempotencyKey?: string | undefined
  /**
   * A fairness key of up to 200 bytes, such as a tenant. Among jobs of equal priority, the key with the fewest running
   * jobs goes first, so one key's backlog does not hold up the others. `setLimits` can also limit each key.
   */
  readonly key?: string | undefined
  /**
   * How long the job's record and result are kept after its end, at most 30 days. By default, and with 0, it is
   * forgotten at once. The idempotency key stays taken for as long, unless the job is cancelled or deleted.
   */
  readonly keep?: Duration | undefined
  /**
   * How long the job may stay buried before it is cancelled, from 0 to a year. By default it stays buried until it
   * is kicked. The value of a flow's root is the default for all jobs of the flow.
   */
  readonly keepFailed?: Duration | undefined
  /**
   * An id of up to 255 bytes for jobs of which only the last matters. The job replaces the topic's waiting or buried
   * job with this id. It keeps that job's place, but `delay` starts again. If a job with the id is running, the new one
   * waits until that has ended.
   */
  readonly debounceId?: string | undefined
  /** How often this job is tried again after a failure, in place of its worker's `retries`. Only brokers store it. */
  readonly retries?: number | undefined
  /**
   * How long this job waits after its first failure, in place of its worker's `backOff`. The wait doubles with each
   * further failure. Only brokers store it.
   */
  readonly backOff?: Duration | undefined
}

/** The option of all calls that put jobs. */
export interface TransactionOption {
  /**
   * The program's own connection to the file of a `SQLiteStorage`. The jobs are stored in its open transaction, and so
   * commit or roll back with it. The call stores them before it returns, and throws its errors at once, so that it
   * also works in a synchronous transaction.
   */
  readonly transaction?: object | undefined
}

export const putOptionNames = [
  'priority',
  'delay',
  'ttr',
  'idempotencyKey',
  ...optionNames,
  'debounceId',
  'retries',
  'backOff'
] as const satisfies ReadonlyArray<keyof PutOptions>
export const putCallNames: readonly string[] = [...putOptionNames, 'transaction']

/** A job for `queue.putBatch`. */
export interface JobToPut extends PutOptions {
  readonly topic: string
  /** Text or bytes, at most 16 MiB. Use `JSON.stringify` for an object. */
  readonly body: string | Uint8Array
}

const topicLengthMax = 200
const textBytesMax = 255

export const rejection = (problem: string): RingMQError => new RingMQError('INVALID_ARGUMENT', problem)

/**
 * Turns an exception into a rejection, as `async` does, but keeps nothing in the heap while the call is pending. Within
 * a transaction it throws, because a synchronous one would commit before it saw the rejection.
 */
export function rejecting<T> (options: TransactionOption | undefined, call: () => Promise<T>): Promise<T> {
  try {
    return call()
  } catch (error) {
    if (options?.transaction !== undefined) throw error
    return Promise.reject(error)
  }
}

/** @param mustMatch  whether a used idempotency key with another value is an error */
export function newJob (given: JobToPut, mustMatch = false): NewJob {
  const { topic, body, priority, delay, ttr, debounceId, retries, backOff } = given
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
  const isPlain = job.uniqueId === undefined && debounceId === undefined && retries === undefined
  if (isPlain && backOff === undefined && optionNames.every(name => given[name] === undefined)) return job
  if (debounceId !== undefined && job.uniqueId !== undefined) {
    throw rejection('idempotencyKey keeps the first put and debounceId the last: choose one of them')
  }
  if (job.uniqueId !== undefined && given.keep === undefined) {
    throw rejection(
      "idempotencyKey needs keep, which says how long the key stays taken after the job's end: " +
        "keep: '1d' runs the job once in that time, and keep: 0 allows the next job as soon as this one has ended"
    )
  }
  return {
    ...job,
    ...fieldsFrom(option => checkedOption(option, given[option.name])),
    debounceId: checkedText('debounceId', debounceId, jobBounds.debounceIdBytesMax),
    ...mustMatch && job.uniqueId !== undefined && { mustMatch },
    ...retries !== undefined && { retries: checkedRetries('retries', retries) },
    ...backOff !== undefined && { backOffMs: checkedWait(backOff) }
  }
}

function checkedWait (backOff: Duration): number {
  if (typeof backOff !== 'function' && typeof backOff !== 'object') return checkedDuration('backOff', backOff, 0)!
  throw invalidArgument('backOff', backOff, "a first delay that doubles, such as '1s'; only a Task takes a function")
}

/** Checks what no single job of a batch shows. */
export function checkTogether (jobs: readonly NewJob[]): void {
  const bodies = new Map<string, Buffer>()
  let bytes = 0
  for (const job of jobs) {
    bytes += job.body.length
    if (job.uniqueId === undefined) continue
    const name = JSON.stringify([job.topic, job.uniqueId])
    if (bodies.get(name)?.equals(job.body) === false) throw keyHasOtherValue(job)
    bodies.set(name, job.body)
  }
  if (bytes <= jobBounds.flowBytesMax) return
  throw rejection(`jobs: the bodies of a batch exceed ${jobBounds.flowBytesMax / 2 ** 20} MiB; split it`)
}

/** Returns a copy, because the caller may reuse its buffer before the storage has written it. */
export function checkedBuffer (name: string, content: unknown): Buffer {
  if (isBytes(content)) return Buffer.from(content)
  throw invalidArgument(name, content, 'text or a Uint8Array; JSON.stringify makes text of an object')
}

function checkedOption (option: JobField, given: string | Duration | undefined): string | number | undefined {
  const { name, kind, max } = option
  if (kind === 'text') return checkedText(name, given, max)
  if (given === undefined) return undefined
  const ms = durationMs(given as Duration)
  if (ms === undefined || ms < 0 || ms > max) throw invalidDuration(name, given, `up to ${longestOf(option)}`)
  requireUnit(name, given as Duration, 'keep')
  // Storages take 0 for a job without the option, which stays buried for ever.
  return name === 'keepFailed' ? Math.max(1, ms) : ms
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
