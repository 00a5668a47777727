/** Runs a handler for each job of a topic, for programs that do not want to reserve and finish jobs by hand. */
import { type BackOff, backOffMs, jitterFraction } from '../base/back-off.ts'
import { cryptoRandom } from '../base/prng.ts'
import type { Duration } from '../client/arguments.ts'
import { guarded } from '../client/callbacks.ts'
import { invalidArgument, RingMQError } from '../client/errors/error.ts'
import { EventLoopTurns } from '../client/consumer/event-loop-turns.ts'
import { Lifecycle } from '../client/lifecycle.ts'
import type { JobScheduleTiming } from '../client/schedule-timing.ts'
import { sleep } from '../client/timers.ts'
import { warnOnce } from '../client/warnings.ts'
import {
  checkedCount,
  checkedDuration,
  checkedTopic,
  checkOptions,
  type PutOptions,
  warnIfSeconds
} from './arguments.ts'
import { checkedContent, type Flow, type FlowChild, lastErrorOf, type ScheduledJob } from './feature-arguments.ts'
import { isolation } from './isolation.ts'
import type { Job } from './job.ts'
import { accessTo, JobQueue, type QueueAccess, type StopOptions } from './job-queue.ts'
import { type ChildStatus, type JobStatus, parsed, parsedStatus, type WaitForOptions } from './job-status.ts'
import { PermanentError } from './permanent-error.ts'
import { Reservation } from './reservation.ts'
import { currentHandler, giveBackMsMax, givenBack, reactMsMax, untilStopped, within } from './stopping.ts'
import type { Outcome } from './storage.ts'

/** Turns values into the bodies of jobs, and back. */
export interface Serializer<T> {
  /** Returns the body of the job for a value. */
  serialize(value: T): string | Uint8Array
  /** Returns the value that a job's body represents. */
  deserialize(body: Buffer): T
}

/** The context that a handler receives in addition to its value. */
export interface TaskRun {
  readonly job: Job
  /**
   * Aborted when the handler should end: it has timed out, the job is lost, or the timeout of a stop has expired. A
   * handler that ends with its work undone must throw, for example with `signal.throwIfAborted()`: returning after its
   * own timeout completes the job.
   */
  readonly signal: AbortSignal
  /**
   * Releases the job to run again after `delay`, for example at a rate limit. This does not count as a failure or use
   * up a retry. The handler should return afterwards.
   */
  readonly postpone: (delay: Duration) => Promise<void>
  /**
   * Reports how far the job has come, as any JSON value of up to 1 KiB. The latest value is sent in the background, at
   * most ten times a second. A value that cannot be sent does not fail the job; `onError` gets the first such error.
   */
  readonly progress: (progress: unknown) => void
  /**
   * Returns what has become of the job's children in a flow, in the order in which they were put. Their results are
   * parsed as JSON. A result that is not JSON comes as a string, or as a Buffer if it is not UTF-8.
   */
  readonly children: <Result = unknown>() => Promise<Array<ChildStatus<Result, unknown>>>
}

/** Options of `new Task()`. `T` is the type of its values, and `Result` what its handler returns. */
export interface TaskOptions<T, Result = unknown> {
  /** The topic of the task's jobs in the queue. */
  readonly topic: string
  /**
   * Processes one job. The job is complete when the handler returns. It is retried later if the handler throws, or
   * buried at once for a {@link PermanentError}. A crash or the timeout of a stop can also repeat a job, so the handler
   * must be safe to run twice.
   *
   * If the job was put with `keep` or is a child in a flow, the return value is stored as JSON of at most 64 KiB. If
   * that fails, `onError` is called, and the job completes with `isResultDropped`.
   */
  readonly handler: (value: T, run: TaskRun) => Result | PromiseLike<Result>
  /** Converts values to job bodies and back; JSON by default. */
  readonly serializer?: Serializer<T> | undefined
  /** How many jobs are processed at the same time; 1 by default. */
  readonly concurrency?: number | undefined
  /** How often a job is tried again after its handler has thrown, before it is buried; 3 by default. */
  readonly retries?: number | undefined
  /**
   * How often a job is tried again after its worker has vanished or let the TTR run out, before it is buried. By
   * default as often as `retries`, and at least 3 times.
   */
  readonly crashRetries?: number | undefined
  /**
   * How long a job waits after its first failure; `'1s'` by default. The delay doubles with each further failure, up to
   * an hour. Jitter adds up to a quarter.
   */
  readonly backOff?: Duration | undefined
  /** How long a handler may run; `'1h'` by default. It may take longer than the job's TTR, which is extended. */
  readonly timeout?: Duration | undefined
  /** Called with each error, and with the job if there is one. By default, errors are printed. */
  readonly onError?: ((error: unknown, job: Job | undefined) => void) | undefined
}

const optionNames = [
  'topic',
  'handler',
  'serializer',
  'concurrency',
  'retries',
  'crashRetries',
  'backOff',
  'timeout',
  'onError'
] as const satisfies ReadonlyArray<keyof TaskOptions<unknown>>
const defaultRetries = 3
const backOffMsMax = 3_600_000
/** The back-off between attempts to reserve while the storage is failing. */
const outageBackOff: BackOff = { firstMs: 500, msMax: 5000 }
/** The delay for a suspect (see isolation.ts) that arrives during another suspect's long run, or during a rest. */
const suspectDelayMs = 5000
/** Some programs use the timeout as a time budget, so returning after it must still complete the job. */
const returnedLate = "a task's handler has returned after its timeout, which completes its job; " +
  'to have the job retried, throw, for example with signal.throwIfAborted()'

/**
 * A kind of job, with the handler that processes it.
 *
 * @example
 * const emails = new Task<{ to: string }>(queue, {
 *   topic: 'emails',
 *   handler: async ({ to }, { signal }) => await send(to, signal)
 * })
 * emails.start()
 * await emails.put({ to: 'anna@example.com' }, { delay: '5m' })
 */
export class Task<T, Result = unknown> {
  readonly #queue: JobQueue
  readonly #access: QueueAccess
  readonly #topic: string
  readonly #handler: TaskOptions<T>['handler']
  readonly #serializer: Serializer<T>
  readonly #concurrency: number
  readonly #retries: number
  readonly #crashRetries: number
  readonly #backOff: BackOff
  readonly #timeoutMs: number
  readonly #onError: NonNullable<TaskOptions<T>['onError']>
  readonly #lifecycle = new Lifecycle({ drain: async () => await this.#workers, release: () => this.#release() })
  /** Aborted when this task or its queue stops. */
  readonly #stopping: AbortSignal
  /** Aborted with `#stopping`, and also when a suspect must run alone. */
  #reserving = AbortSignal.abort()
  readonly #reservations = new Set<Reservation>()
  readonly #turns = new EventLoopTurns()
  #workers: Promise<void> | undefined

  /** @throws RingMQError  INVALID_ARGUMENT */
  constructor (queue: JobQueue, options: TaskOptions<T, Result>) {
    if (!(queue instanceof JobQueue)) throw invalidArgument('queue', queue, 'a JobQueue')
    checkOptions(options, optionNames)
    const { topic, handler, serializer = json, concurrency = 1, retries = defaultRetries, onError = print } = options ??
      {}
    if (typeof handler !== 'function') throw invalidArgument('handler', handler, 'a function')
    if (typeof onError !== 'function') throw invalidArgument('onError', onError, 'a function')
    this.#queue = queue
    this.#access = accessTo(queue)
    this.#stopping = AbortSignal.any([this.#lifecycle.draining, this.#access.draining])
    this.#topic = checkedTopic(topic)
    this.#handler = handler
    this.#serializer = serializer as Serializer<T>
    this.#concurrency = checkedCount('concurrency', concurrency, 1000)
    this.#retries = checkedRetries('retries', retries)
    this.#crashRetries = checkedRetries('crashRetries', options.crashRetries ?? Math.max(retries, defaultRetries))
    // Jitter only shortens a delay, and a job must wait for at least `backOff`, such as the window of a rate limit.
    const firstMs = (checkedDuration('backOff', options.backOff, 0) ?? 1000) / (1 - jitterFraction)
    this.#backOff = { firstMs, msMax: backOffMsMax }
    this.#timeoutMs = checkedDuration('timeout', options.timeout, 1) ?? 3_600_000
    warnIfSeconds('timeout', options.timeout)
    this.#onError = onError
  }

  /** Puts a job for this value. @returns its id */
  async put (value: T, options: PutOptions = {}): Promise<number> {
    return await this.#queue.put(this.#topic, this.#serializer.serialize(value), options)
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
  async putFlow (value: T, options: Omit<Flow, 'topic' | 'body'>): Promise<number> {
    return await this.#queue.putFlow(this.#jobOf(value, options))
  }

  /** Describes a job for this value, as one of the `children` of a flow. It puts nothing. */
  child (value: T, options: Omit<FlowChild, 'topic' | 'body'> = {}): FlowChild {
    return this.#jobOf(value, options)
  }

  /**
   * Creates or replaces a schedule that puts a job for this value, as `queue.setSchedule` does.
   *
   * @example await reports.setSchedule('nightly', { format: 'pdf' }, { cron: '0 3 * * *', timeZone: 'Europe/Berlin' })
   */
  async setSchedule (
    name: string,
    value: T,
    timing: JobScheduleTiming,
    options: Omit<ScheduledJob, 'topic' | 'body'> = {}
  ): Promise<void> {
    await this.#queue.setSchedule(name, this.#jobOf(value, options), timing)
  }

  /**
   * Waits for a job as `queue.waitFor` does, and returns the result as the handler has returned it, by way of JSON.
   *
   * @example const { state, result } = await resize.waitFor(await resize.put('cat.png', { keep: '1m' }))
   */
  async waitFor (id: number, options: WaitForOptions<unknown> = {}): Promise<JobStatus<Result, unknown>> {
    const { onProgress } = options
    const parsing = typeof onProgress === 'function' && {
      onProgress: (progress: Buffer) => onProgress(parsed(progress))
    }
    return parsedStatus(await this.#queue.waitFor(id, { ...options, ...parsing }))
  }

  /**
   * Starts processing jobs, until the task or its queue is stopped. Programs that only put jobs need not call it.
   *
   * @throws RingMQError  CLOSED if the task was stopped
   */
  start (): void {
    if (this.#lifecycle.state !== 'running') {
      throw new RingMQError('CLOSED', 'the task was stopped: create a new task to continue')
    }
    this.#workers ??= this.#runWorkers()
  }

  /**
   * Stops reserving jobs, and resolves when the running handlers are done. Without a `timeout`, it waits as long as
   * they take. When the timeout expires, their signals are aborted and their jobs are released without using up an
   * attempt. Inside a handler of this task, the call only begins the stop.
   */
  async stop (options: StopOptions = {}): Promise<void> {
    checkOptions(options, ['timeout'])
    await untilStopped(this, this.#lifecycle.close(checkedDuration('timeout', options.timeout, 0)))
  }

  async [Symbol.asyncDispose] (): Promise<void> {
    await this.stop()
  }

  #jobOf<Options extends object> (value: T, options: Options): Options & Pick<FlowChild, 'topic' | 'body'> {
    return { ...options, topic: this.#topic, body: this.#serializer.serialize(value) }
  }

  async #runWorkers (): Promise<void> {
    const { cut } = this.#queue
    const onCut = (): void => this.#cut(cut.reason)
    cut.addEventListener('abort', onCut)
    await Promise.all(Array.from({ length: this.#concurrency }, async () => await this.#work()))
    cut.removeEventListener('abort', onCut)
  }

  async #release (): Promise<void> {
    this.#cut(new RingMQError('CLOSED', 'the task is stopping'))
    if (this.#workers !== undefined) await within(reactMsMax + giveBackMsMax, this.#workers)
  }

  #cut (reason: unknown): void {
    for (const reservation of this.#reservations) reservation.cut(reason)
  }

  async #work (): Promise<void> {
    for (let failures = 0; !this.#stopping.aborted;) {
      try {
        if (isolation.closed.aborted) await isolation.opened(this.#stopping)
        else await this.#takeJob()
        failures = 0
      } catch (error) {
        this.#report(error, undefined)
        await sleep(backOffMs(outageBackOff, ++failures, cryptoRandom), this.#stopping)
      }
    }
  }

  /** @throws any error of `reserve` */
  async #takeJob (): Promise<void> {
    if (this.#reserving.aborted) this.#reserving = AbortSignal.any([this.#stopping, isolation.closed])
    const signal = this.#reserving
    const worker = isolation.enter()
    try {
      const job = await this.#access.reserve(this.#topic, signal)
      if (job !== undefined) await this.#process(job, worker)
    } catch (error) {
      if (!signal.aborted) throw error
    } finally {
      isolation.leave(worker)
    }
  }

  async #process (job: Job, worker: symbol): Promise<void> {
    // Avoid `using`, because an older Node.js must be able to parse this file to report the required version.
    const reservation = new Reservation(this.#access, job)
    this.#reservations.add(reservation)
    try {
      await this.#dispatch(reservation, worker)
    } catch (error) {
      // The job comes back by itself when its TTR is over.
      this.#report(error, job)
    } finally {
      this.#reservations.delete(reservation)
      reservation.close()
    }
  }

  /** Decides whether the job runs now, runs alone, or does not run. */
  async #dispatch (reservation: Reservation, worker: symbol): Promise<void> {
    const { job } = reservation
    const { id, attempts, crashes = 0 } = job
    // The second limit is for crashes that were not counted: by a storage that cannot, or by an older program.
    if (crashes > this.#crashRetries || attempts - 1 - crashes > this.#retries + this.#crashRetries) {
      this.#report(neverFinished(id, attempts - 1), job)
      await reservation.finish({ to: 'buried' })
    } else if (isolation.closed.aborted) {
      await reservation.finish(givenBack)
    } else if (crashes === 0) {
      await this.#run(reservation)
    } else if (!isolation.admitsSuspect) {
      await reservation.finish({ to: 'ready', delayMs: suspectDelayMs, postpone: true })
    } else {
      await isolation.alone(worker, this.#stopping, async () => await this.#run(reservation))
    }
  }

  async #run (reservation: Reservation): Promise<void> {
    while (this.#turns.isDue()) await this.#turns.next()
    const isTooLate = this.#stopping.aborted || reservation.signal.aborted
    await reservation.finish(isTooLate ? givenBack : await this.#handle(reservation))
  }

  /** Calls the handler, and returns the job's outcome. */
  async #handle (reservation: Reservation): Promise<Outcome> {
    const { job: stored, signal } = reservation
    const job = { ...stored, attempts: stored.attempts + this.#access.releases.of(stored.id) }
    const run: TaskRun = {
      job,
      signal,
      postpone: delay => this.#postpone(job, delay),
      progress: progress => reservation.report(progress, error => this.#report(error, job)),
      children: () => this.#children(job)
    }
    const handler = { owners: [this, this.#queue], isRunning: true }
    const call = (): unknown => this.#handler(this.#valueOf(job), run)
    try {
      const result = await reservation.run(() => currentHandler.run(handler, call), this.#timeoutMs)
      if (signal.aborted && !reservation.hasOutcome) {
        // The handler may have returned with its work undone. A stop costs no attempt, so the job simply runs again.
        if (reservation.isCut) throw signal.reason
        if ((signal.reason as RingMQError).code === 'TIMEOUT') warnOnce(returnedLate)
      }
      // Other jobs' results are not even serialized: handlers may return anything, such as a connection.
      return job.keepsResult === true ? this.#completion(job, result) : { to: 'deleted' }
    } catch (error) {
      if (reservation.isCut && this.#onError === print) printCut(job)
      else this.#report(error, job)
      if (reservation.isCut) return givenBack
      const failures = stored.attempts - (stored.crashes ?? 0)
      const text = lastErrorOf(error)
      if (failures <= this.#retries && !(error instanceof PermanentError)) {
        return { to: 'ready', delayMs: backOffMs(this.#backOff, failures, cryptoRandom), error: text }
      }
      if (reservation.hasHung) this.#report(neverFinished(job.id, job.attempts), job)
      return { to: 'buried', error: text }
    } finally {
      handler.isRunning = false
    }
  }

  /** The handler has done its work, so a result that cannot be stored must not make the job run again. */
  #completion (job: Job, result: unknown): Outcome {
    try {
      return { to: 'deleted', result: checkedContent('result', JSON.stringify(result) ?? '') }
    } catch (cause) {
      const message = `job ${job.id} is complete, but its result is dropped: ${lastErrorOf(cause)}`
      this.#report(new RingMQError('RESULT_DROPPED', message, { cause }), job)
      return { to: 'deleted', isResultDropped: true }
    }
  }

  async #children<ChildResult> (job: Job): Promise<Array<ChildStatus<ChildResult, unknown>>> {
    const children = await this.#queue.children(job.id)
    return children.map(child => ({ ...parsedStatus<ChildResult>(child), id: child.id, topic: child.topic }))
  }

  #valueOf ({ id, topic, body }: Job): T {
    try {
      return this.#serializer.deserialize(body)
    } catch (cause) {
      if (this.#serializer !== json) throw cause
      const message = `job ${id} of ${topic} is not JSON; put JSON, or give the task a \`serializer\` option`
      throw new RingMQError('DESERIALIZER_FAILED', message, { cause })
    }
  }

  /**
   * A handler need not await the result: an invalid delay throws at once, and the reservation retries a failed request.
   */
  #postpone (job: Job, delay: Duration): Promise<void> {
    const delayMs = checkedDuration('delay', delay, 0) ?? 0
    warnIfSeconds('postpone', delay)
    const postponing = this.#access.finish(job, { to: 'ready', delayMs, postpone: true })
    postponing.catch(() => {})
    return postponing
  }

  /** Calls `onError`. An error from `onError` itself is printed, because it must not end the worker or the process. */
  #report (error: unknown, job: Job | undefined): void {
    guarded(this.#onError, failure => print(failure, job))(error, job)
  }
}

const neverFinished = (id: number, attempts: number): RingMQError =>
  new RingMQError('TOO_MANY_ATTEMPTS', `job ${id} was started ${attempts} times, and never finished`)

const checkedRetries = (name: string, count: unknown): number => count === 0 ? 0 : checkedCount(name, count, 1000)

/** JSON has no text for `undefined`, the value of a `Task<void>`. Its body is empty. */
const json: Serializer<unknown> = {
  serialize: value => value === undefined ? '' : JSON.stringify(value),
  deserialize: body => body.length === 0 ? undefined : JSON.parse(String(body))
}

function print (error: unknown, job: Job | undefined): void {
  if (job !== undefined) console.error(`job ${job.id} of ${job.topic}, attempt ${job.attempts}:`, error)
  // An outage repeats its error for every retry, and the stack adds nothing.
  else console.error('jobs:', error instanceof RingMQError && error.canRetry ? `${error.message}; retrying` : error)
}

function printCut ({ id, topic }: Job): void {
  console.error(`job ${id} of ${topic} was interrupted by the timeout of a stop, and will run again`)
}
