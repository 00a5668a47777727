/** Runs a handler for each job of a topic, for programs that do not want to reserve and finish jobs by hand. */
import { recogniseCopies } from '../../base/host/copies.ts'
import { isPlainObject, isUint8Array } from '../../base/host/realms.ts'
import { refuseSurplusArguments } from '../../client/surplus-arguments.ts'
import { RingMQError, shown } from '../../client/errors/error.ts'
import type { JobScheduleTiming } from '../../client/schedule-timing.ts'
import { warnOnce } from '../../client/warnings.ts'
import {
  checkedDuration,
  checkOptions,
  mapBatch,
  putOptionNames,
  type PutOptions,
  rejecting,
  rejection
} from '../queue/arguments.ts'
import { resultFormats } from './child-results.ts'
import type { EmptyOptions } from '../queue/emptying.ts'
import type { Flow, FlowChild, ScheduledJob } from '../queue/feature-arguments.ts'
import { cancelById, findJob } from '../queue/by-id.ts'
import { changes } from '../queue/relations.ts'
import { coreOf, type JobQueue } from '../job-queue.ts'
import { type JobStatus, parsed, parsedStatus, type TaskStatus, type WaitForOptions } from '../job-status.ts'
import { type DefaultJobOptions, withDefaults } from './job-defaults.ts'
import type { Json } from './json.ts'
import { warnIfJsonChanges } from './json-changes.ts'
import type { StopOptions } from '../queue/queue-options.ts'
import type { AddedJob } from '../storage/storage-control.ts'
import type { TaskEvents } from './task-events.ts'
import { json, type Serializer, type TaskOptions, taskSettings, type ValueToPut } from './task-options.ts'
import { TaskWorkers } from './task-workers.ts'

const batchJobNames = ['value', ...putOptionNames]

/**
 * A kind of job, with the handler that processes it. A process that only puts jobs leaves the handler out.
 * TypeScript infers the types from the handler. It infers none once you write a type argument, so the results of a
 * `new Task<Order>` are `unknown`. `Read` is the type of a stored result. If you write the type arguments of a task
 * with a `resultSerializer`, include it.
 *
 * @example
 * const emails = new Task(queue, {
 *   topic: 'emails',
 *   handler: async ({ to }: { to: string }, { cutoff }) => await send(to, cutoff)
 * })
 * emails.start()
 * await emails.put({ to: 'anna@example.com' }, { delay: '5m' })
 */
export class Task<T, Result = unknown, Progress = unknown, Read = Json<Result>> {
  readonly #topic: string
  readonly #queue: JobQueue
  readonly #serializer: Serializer<T>
  readonly #defaults: DefaultJobOptions | undefined
  readonly #workers: TaskWorkers

  /** @throws RingMQError  INVALID_ARGUMENT */
  constructor (queue: JobQueue, options: TaskOptions<T, Result, Progress, Read>) {
    const core = coreOf(queue)
    const settings = taskSettings(options as TaskOptions<unknown>)
    this.#topic = settings.topic
    this.#queue = queue
    this.#serializer = settings.serializer as Serializer<T>
    this.#defaults = settings.jobDefaults
    this.#workers = new TaskWorkers(core, { ...settings, handler: settings.handler?.bind(this) })
    resultFormats.set(this, settings.resultFormat)
  }

  /** Puts a job for this value. @returns its id */
  put (value: T, options: PutOptions = {}): Promise<number> {
    return rejecting(() => this.#queue.put(this.#topic, this.#bodyOf(value), withDefaults(options, this.#defaults)))
  }

  /** Puts a job for this value. `isNew` is false if a job with the same idempotency key already exists. */
  add (value: T, options: PutOptions = {}): Promise<AddedJob> {
    return rejecting(() => this.#queue.add(this.#topic, this.#bodyOf(value), withDefaults(options, this.#defaults)))
  }

  /**
   * Puts up to 10,000 jobs at once, each with its own options. If one of them is invalid, none is stored.
   *
   * @returns their ids, in the same order
   *
   * @example await resize.putBatch([{ value: 'cat.png' }, { value: 'dog.png', priority: 1 }])
   */
  putBatch (jobs: ReadonlyArray<ValueToPut<T>>): Promise<number[]> {
    const convert = (job: ValueToPut<T>): FlowChild => {
      if (!('value' in Object(job))) {
        const given = isPlainObject(job) ? `{ ${Object.keys(job).slice(0, 5).join(', ')} }` : shown(job)
        throw rejection(`${given} has no value; allowed: an object such as { value, delay }`)
      }
      checkOptions(job, batchJobNames)
      const { value, ...options } = job
      return this.#jobOf(value, options)
    }
    return rejecting(() => this.#queue.putBatch(mapBatch(jobs, convert)))
  }

  /**
   * Puts a flow whose root is a job for this value.
   *
   * @returns the id of the root
   *
   * @example
   * const children = photos.map(photo => resize.child(photo))
   * const id = await zip.putFlow('holiday', { keep: '1h', children })
   */
  putFlow (value: T, options: Omit<Flow, 'topic' | 'body'>): Promise<number> {
    return rejecting(() => this.#queue.putFlow(this.#jobOf(value, options)))
  }

  /** Puts a flow. `isNew` is false if a job with the root's idempotency key already exists. */
  addFlow (value: T, options: Omit<Flow, 'topic' | 'body'>): Promise<AddedJob> {
    return rejecting(() => this.#queue.addFlow(this.#jobOf(value, options)))
  }

  /** Returns a description of a job for this value, to list in a flow's `children`. Nothing is stored yet. */
  child (value: T, options: Omit<FlowChild, 'topic' | 'body'> = {}): FlowChild {
    return this.#jobOf(value, options)
  }

  /**
   * Creates or replaces a schedule that puts a job for this value. It works like `queue.setSchedule`.
   *
   * @example await reports.setSchedule('nightly', { format: 'pdf' }, { cron: '0 3 * * *', timeZone: 'Europe/Berlin' })
   */
  async setSchedule (
    name: string,
    value: T,
    timing: JobScheduleTiming,
    options: Omit<ScheduledJob, 'topic' | 'body'> = {}
  ): Promise<void> {
    await this.#queue.setSchedule(name, this.#jobOf(value, options, { ...this.#defaults, delay: undefined }), timing)
  }

  /**
   * Cancels a job of this task by its id or idempotency key. It works like `queue.cancel`.
   *
   * @returns false if the job has finished already
   * @throws RingMQError  NOT_FOUND, also for an unfinished job of another topic
   */
  async cancel (job: number | { readonly idempotencyKey: string }): Promise<boolean> {
    if (typeof job === 'object') return await this.#queue.cancel({ ...job, topic: this.#topic })
    const core = coreOf(this.#queue)
    return await core.call(async storage => {
      // Check the topic: the id may be that of any topic's job, and often comes unchecked from a web request.
      const { topic = this.#topic } = await findJob(storage, job) ?? {}
      if (topic !== this.#topic) throw new RingMQError('NOT_FOUND', `job ${job} is no job of ${shown(this.#topic)}`)
      return await cancelById(core, job)
    }, changes.job(job))
  }

  /**
   * Cancels this task's jobs that are not running. It works like `queue.empty`.
   *
   * @returns the number of removed jobs
   *
   * @example await emails.empty({ state: 'buried' })
   */
  async empty (options: EmptyOptions = {}): Promise<number> {
    return await this.#queue.empty(this.#topic, options)
  }

  /** Returns the state of a job, with the handler's result or progress deserialized. */
  async status (id: number): Promise<TaskStatus<Result, Progress, Read>> {
    return this.#parsed(id, await this.#queue.status(id))
  }

  /**
   * Waits for a job as `queue.waitFor` does, and returns its status with the handler's result deserialized.
   *
   * @example const { state, result } = await resize.waitFor(await resize.put('cat.png', { keep: '1m' }))
   */
  async waitFor (
    id: number,
    options: WaitForOptions<Json<Progress>> = {}
  ): Promise<TaskStatus<Result, Progress, Read>> {
    const { onProgress: report } = options
    const onProgress = typeof report === 'function'
      ? (bytes: Buffer) => report(parsed(bytes) as Json<Progress>)
      : report
    return this.#parsed(id, await this.#queue.waitFor(id, { ...options, onProgress }))
  }

  /**
   * Calls the listener whenever this task object has completed a job, or one of its attempts has failed. Jobs that
   * other processes run cause no event here. The task does not wait for a listener. If one throws or rejects,
   * `onError` gets the error `LISTENER_FAILED`, and the job's outcome stands.
   *
   * @example resize.on('failed', ({ job, error, willRetry }) => console.log(job.id, error, willRetry))
   */
  on<Name extends keyof TaskEvents> (event: Name, listener: (event: TaskEvents<T, Result>[Name]) => unknown): this {
    this.#workers.listeners.add(event, listener)
    return this
  }

  /** Removes a listener that was added with {@link on}. */
  off<Name extends keyof TaskEvents> (event: Name, listener: (event: TaskEvents<T, Result>[Name]) => unknown): this {
    this.#workers.listeners.remove(event, listener)
    return this
  }

  /**
   * Starts processing jobs, until the task or its queue is closed. Programs that only put jobs need not call it.
   *
   * @throws RingMQError  CLOSED if the task was closed; INVALID_ARGUMENT if it has no handler
   */
  start (): void {
    this.#workers.start()
  }

  /**
   * Stops reserving jobs, and resolves when the running handlers are done. Without a `timeout`, it waits as long as
   * they take. When the timeout expires, their `cutoff` is aborted and their jobs are released without using up an
   * attempt. Inside a handler of this task, the call only begins to close it.
   */
  async close (options: StopOptions = {}): Promise<void> {
    checkOptions(options, ['timeout'])
    await this.#workers.stop(checkedDuration('timeout', options.timeout, 0))
  }

  async [Symbol.asyncDispose] (): Promise<void> {
    await this.close()
  }

  #bodyOf (value: T): string | Uint8Array {
    const body = this.#serializer.serialize(value)
    if (this.#serializer === json) warnIfJsonChanges(this.#topic, 'value', value)
    return body
  }

  #jobOf<Options extends object> (
    value: T,
    options: Options,
    defaults = this.#defaults
  ): Options & Pick<FlowChild, 'topic' | 'body'> {
    const body = this.#bodyOf(value)
    // Bytes are copied, because a serializer may reuse its buffer for the next job of a batch or flow.
    return {
      ...withDefaults(options, defaults),
      topic: this.#topic,
      body: isUint8Array(body) ? Buffer.from(body) : body
    }
  }

  #parsed (id: number, { result: bytes, ...status }: JobStatus): TaskStatus<Result, Progress, Read> {
    if (status.isResultDropped === true) {
      warnOnce(`job ${id} is done, but its result could not be stored; isResultDropped says so`, 'dropped result')
    }
    const hasResult = status.state === 'done' && status.isResultDropped !== true
    const result = hasResult ? resultFormats.get(this)!.read(id, bytes) : undefined
    return { ...parsedStatus(status), ...result !== undefined && { result } } as TaskStatus<Result, Progress, Read>
  }
}
recogniseCopies(Task, 'Task')
refuseSurplusArguments(Task, ['put', 'add', 'child', 'setSchedule', 'empty', 'waitFor', 'close'])
