/** The public job queue. It validates arguments, manages waiting workers, and delegates the jobs to a storage. */
import { type Duration, unlessAborted } from '../client/arguments.ts'
import { invalidArgument, RingMQError } from '../client/errors/error.ts'
import { Lifecycle } from '../client/lifecycle.ts'
import type { JobScheduleTiming } from '../client/schedule-timing.ts'
import {
  checkedCount,
  checkedDuration,
  checkedPriority,
  checkedTopic,
  checkedTopics,
  checkOptions,
  type JobToPut,
  newJob,
  putOptionNames,
  type PutOptions
} from './arguments.ts'
import {
  checkedContent,
  checkedScheduleName,
  type Flow,
  lastErrorOf,
  type Limits,
  limitsOf,
  newFlow,
  newSchedule,
  type ScheduledJob,
  storedLimits
} from './feature-arguments.ts'
import { HeldJobs } from './held-jobs.ts'
import type { Job } from './job.ts'
import type { ChildStatus, JobStatus, WaitForOptions } from './job-status.ts'
import { MemoryStorage } from './memory/storage.ts'
import { ReleaseCounts } from './release-counts.ts'
import { StatusWaiters } from './status-waiters.ts'
import { giveBackMsMax, givenBack, reactMsMax, untilStopped, within } from './stopping.ts'
import type { JobCounts, JobState, JobStorage, NewJob, Outcome, SeenJob } from './storage.ts'
import { StorageCalls } from './storage-calls.ts'
import type { SeenSchedule } from './storage-features.ts'
import { checkSupport, withFeature } from './support.ts'
import { BusySweeps } from './sweeps.ts'
import { blockedError, wrongStateError } from './unmoved-jobs.ts'
import { WaitingWorkers } from './waiting-workers.ts'

/** Options of `new JobQueue()`. */
export interface JobQueueOptions {
  /** Where the jobs are stored; in this process's memory by default. A storage belongs to one queue. */
  readonly storage?: JobStorage | undefined
}

/** Options of `queue.reserve`. */
export interface ReserveOptions {
  /** How long to wait for a job. By default there is no limit; with 0, the call does not wait. */
  readonly timeout?: Duration | undefined
  /** Ends the wait. A job that comes at the same moment is still returned. */
  readonly signal?: AbortSignal | undefined
}

/** Options of `queue.release`. */
export interface ReleaseOptions {
  /** The job's new priority. By default the job keeps its current one. */
  readonly priority?: number | undefined
  /** The job cannot be reserved again before this time has passed; no delay by default. */
  readonly delay?: Duration | undefined
  /**
   * Refunds the attempt, so that the release does not count as a failure. The default is true after the timeout of a
   * stop, and when a task's handler releases its job. Handlers still see such attempts in `job.attempts`.
   */
  readonly postpone?: boolean | undefined
  /** Why the attempt has failed: a text or an Error. Its first 256 bytes become the job's `lastError`. */
  readonly error?: unknown
}

/** Options of `queue.touch`. */
export interface TouchOptions {
  /** Text or bytes of up to 1 KiB, which `status` and `waitFor` show until the reservation ends. */
  readonly progress?: string | Uint8Array | undefined
}

/** Options of `queue.stop` and `task.stop`. */
export interface StopOptions {
  /** How long workers may take to finish their jobs. The default is `'10s'` for a queue, and no limit for a task. */
  readonly timeout?: Duration | undefined
}

/** The internals of a queue that a task needs in addition to the public methods. */
export interface QueueAccess {
  readonly held: HeldJobs
  readonly releases: ReleaseCounts
  /** Aborted when the queue begins to stop. */
  readonly draining: AbortSignal
  /** Settles only when no claim is in flight for this call, even after an abort. */
  readonly reserve: (topic: string, signal: AbortSignal) => Promise<Job | undefined>
  readonly touch: (job: Job, progress: Buffer | undefined) => Promise<void>
  /** @throws RingMQError  NOT_SUPPORTED; MESSAGE_TOO_LARGE */
  readonly checkedProgress: (progress: string | Uint8Array) => Buffer
  readonly finish: (job: Job, outcome: Outcome) => Promise<void>
}

const accesses = new WeakMap<JobQueue, QueueAccess>()
export const accessTo = (queue: JobQueue): QueueAccess => accesses.get(queue)!

const batchJobNames = ['topic', 'body', ...putOptionNames]
const batchJobsMax = 10_000
const returnedJobsMax = 1000
const defaultStopMs = 10_000
const states: readonly JobState[] = ['delayed', 'ready', 'reserved', 'buried']
const deleted: Outcome = { to: 'deleted' }
const noJobs: JobCounts = { delayed: 0, ready: 0, reserved: 0, buried: 0 }
/** Queues cannot share a storage: stopping one queue would close the connection or file for the others. */
const storagesInUse = new WeakSet<JobStorage>()

/**
 * A job queue. Each job is reserved by one worker at a time, and becomes ready again if the worker does not finish it
 * within its time to run (TTR). Every failure is a {@link RingMQError}.
 *
 * @example
 * await using queue = await new JobQueue().start()
 * await queue.put('orders', 'order 17', { delay: '5s', ttr: '30s' })
 * const job = await queue.reserve('orders', { timeout: '10s' })
 * if (job !== undefined) {
 *   console.log(String(job.body))
 *   await queue.delete(job)
 * }
 */
export class JobQueue {
  readonly #storage: JobStorage
  readonly #calls = new StorageCalls()
  readonly #held = new HeldJobs()
  readonly #releases = new ReleaseCounts()
  readonly #workers: WaitingWorkers
  readonly #waiters: StatusWaiters
  readonly #cutting = new AbortController()
  readonly #lifecycle = new Lifecycle({ drain: () => this.#drain(), release: () => this.#release() })
  /** Set when the stop has ended its work in flight: the storage gets no further calls. */
  #isClosed = false
  #started: Promise<void> | undefined
  #isStarted = false
  /** Whether this queue has set limits, so that the end of any reservation may admit another job. */
  #hasLimits = false

  /** @throws RingMQError  INVALID_ARGUMENT */
  constructor (options: JobQueueOptions = {}) {
    if ('claim' in Object(options)) {
      throw invalidArgument('options', options, 'an object with the storage: new JobQueue({ storage })')
    }
    checkOptions(options, ['storage'])
    this.#storage = options.storage ?? new MemoryStorage()
    if (typeof this.#storage.claim !== 'function') {
      throw invalidArgument('storage', options.storage, 'a storage, such as new SQLiteStorage({ path })')
    }
    const sweeps = new BusySweeps(this.#storage, this.#held, this.#lifecycle.draining)
    const hold = (job: Job): void => {
      this.#held.hold(job)
      sweeps.start()
    }
    this.#workers = new WaitingWorkers(this.#storage, hold, job => this.#releaseJob(job))
    this.#waiters = new StatusWaiters(this.#storage)
    accesses.set(this, {
      held: this.#held,
      releases: this.#releases,
      draining: this.#lifecycle.draining,
      reserve: async (topic, signal) => {
        this.#checkOpen()
        return (await this.#workers.wait([topic], 1, { signal, awaitsClaim: true }))[0]
      },
      touch: async (job, progress) => await this.touch(job, { progress }),
      checkedProgress: progress => this.#checkedProgress(progress),
      finish: async (job, outcome) => await this.#finish(job, outcome)
    })
  }

  /**
   * Opens the storage.
   *
   * @returns the queue itself
   * @throws RingMQError  CLOSED if the queue was stopped; any error of the storage
   */
  async start (): Promise<this> {
    this.#checkNotStopped()
    this.#started ??= this.#open()
    try {
      await this.#started
    } catch (error) {
      this.#started = undefined
      throw error
    }
    return this
  }

  /**
   * Stops the queue. No more jobs are reserved, and waiting calls of `reserve` return undefined. The stop waits until
   * workers have finished their jobs and earlier calls have their responses; meanwhile, workers can still put jobs.
   * When the timeout expires, the stop aborts {@link cut}, releases the jobs of handlers without using up an attempt,
   * and fails the remaining calls with `CLOSED`. Other unreleased jobs become ready again after their TTR.
   *
   * If several calls give timeouts, the earliest applies. Inside a handler of one of the queue's tasks, the call only
   * begins the stop.
   */
  async stop (options: StopOptions = {}): Promise<void> {
    checkOptions(options, ['timeout'])
    // The default of a later call, such as that of `await using`, must not shorten the stop.
    const defaultMs = this.#lifecycle.state === 'running' ? defaultStopMs : Infinity
    await untilStopped(this, this.#lifecycle.close(checkedDuration('timeout', options.timeout, 0) ?? defaultMs))
  }

  async [Symbol.asyncDispose] (): Promise<void> {
    await this.stop()
  }

  /** Aborted when the timeout of a stop expires. Workers that still hold a job should release it at once. */
  get cut (): AbortSignal {
    return this.#cutting.signal
  }

  /** Whether this queue still considers the job reserved and unfinished. Its TTR may have expired nevertheless. */
  holds (job: Job): boolean {
    return this.#held.of(job) !== undefined
  }

  /**
   * Puts a job.
   *
   * @returns its id
   *
   * @example const id = await queue.put('emails', JSON.stringify({ to: 'anna@example.com' }), { delay: '5m' })
   */
  async put (topic: string, body: string | Uint8Array, options: PutOptions = {}): Promise<number> {
    checkOptions(options, putOptionNames)
    const [id] = await this.#put([{ ...options, topic, body }])
    return id!
  }

  /**
   * Puts up to 10,000 jobs at once, which is much quicker than one by one.
   *
   * @returns their ids, in the same order
   *
   * @example await queue.putBatch([{ topic: 'emails', body: 'anna' }, { topic: 'emails', body: 'ben', priority: 1 }])
   */
  async putBatch (jobs: readonly JobToPut[]): Promise<number[]> {
    if (!Array.isArray(jobs) || jobs.length > batchJobsMax) {
      throw invalidArgument('jobs', jobs, `a list of at most ${batchJobsMax} jobs`)
    }
    for (const job of jobs) checkOptions(job, batchJobNames)
    return jobs.length === 0 ? [] : await this.#put(jobs)
  }

  /**
   * Puts a tree of jobs atomically. Each job runs after its children have finished, and can read their results with
   * {@link children}. If the root's `uniqueId` is taken, nothing is put. Deleting an unreserved job by its id cancels
   * the flow.
   *
   * @returns the id of the root
   * @throws RingMQError  NOT_SUPPORTED
   *
   * @example
   * const children = photos.map(body => ({ topic: 'resize', body }))
   * const id = await queue.putFlow({ topic: 'zip', body: 'holiday', keep: '1h', children })
   */
  async putFlow (flow: Flow): Promise<number> {
    const { jobs, onChildFailure } = newFlow(flow)
    const storage = withFeature(this.#storage, 'flows')
    return await this.#add(jobs, async () => await storage.putFlow(jobs, onChildFailure))
  }

  /**
   * Waits for a job of these topics and reserves it until its TTR expires. The job with the lowest priority value goes
   * first, then the oldest.
   *
   * @returns the job, or undefined if the timeout expires or the queue stops
   * @throws RingMQError  UNAVAILABLE if the storage cannot tell whether it has a job
   *
   * @example const job = await queue.reserve(['emails', 'photos'], { timeout: '10s' })
   */
  async reserve (topics: string | readonly string[], options: ReserveOptions = {}): Promise<Job | undefined> {
    return (await this.reserveBatch(topics, 1, options))[0]
  }

  /**
   * Waits like {@link reserve}, and returns up to `count` jobs (at most 1,000) as soon as any are ready.
   *
   * @returns an empty array if the timeout expires or the queue stops
   */
  async reserveBatch (topics: string | readonly string[], count: number, options: ReserveOptions = {}): Promise<Job[]> {
    checkOptions(options, ['timeout', 'signal'])
    const names = checkedTopics(topics)
    checkedCount('count', count, returnedJobsMax)
    const timeoutMs = checkedDuration('timeout', options.timeout, 0)
    this.#checkOpen()
    return await this.#workers.wait(names, count, { timeoutMs, signal: options.signal })
  }

  /**
   * Deletes a reserved job. Given an id, it deletes a job that this queue holds or that is not reserved. The former
   * completes the job, and the latter cancels it.
   *
   * @throws RingMQError  NOT_RESERVED if the TTR has expired, so that another worker may have the job; NOT_FOUND
   */
  async delete (job: Job | number): Promise<void> {
    if (typeof job !== 'number') return await this.#finish(job, deleted)
    const held = this.#held.byId(job)?.job
    await this.#call(async () => {
      if (held === undefined || !await this.#store(held, deleted)) await this.#moveWaiting(job, states, deleted)
    })
  }

  /**
   * Ends a reserved job as {@link delete} does, with a result of at most 64 KiB. The result is stored if the job was
   * put with `keep`, or is a child in a flow.
   *
   * @throws RingMQError  NOT_RESERVED; MESSAGE_TOO_LARGE, and the job stays reserved
   */
  async complete (job: Job, result: string | Uint8Array = ''): Promise<void> {
    const bytes = checkedContent('result', result)
    checkJob(job)
    await this.#finish(job, job.keepsResult === true ? { to: 'deleted', result: bytes } : deleted)
  }

  /**
   * Deletes up to 10,000 reserved jobs at once.
   *
   * @returns the jobs that were not deleted because their TTR had expired; usually none
   */
  async deleteBatch (jobs: readonly Job[]): Promise<Job[]> {
    if (!Array.isArray(jobs) || jobs.length > batchJobsMax) {
      throw invalidArgument('jobs', jobs, `a list of at most ${batchJobsMax} jobs`)
    }
    for (const job of jobs) checkJob(job)
    const areDone = await this.#call(async () => await Promise.all(jobs.map(job => this.#store(job, deleted))))
    return jobs.filter((_, index) => areDone[index] === false)
  }

  /**
   * Returns a reserved job to the queue, to be done later or by another worker.
   *
   * @throws RingMQError  NOT_RESERVED
   *
   * @example await queue.release(job, { delay: '1m' })
   */
  async release (job: Job, options: ReleaseOptions = {}): Promise<void> {
    checkOptions(options, ['priority', 'delay', 'postpone', 'error'])
    checkJob(job)
    const { postpone = this.cut.aborted || this.#held.of(job)?.hasHandler === true } = options
    if (typeof postpone !== 'boolean') throw invalidArgument('postpone', postpone, 'true or false')
    const delayMs = checkedDuration('delay', options.delay, 0) ?? 0
    const priority = checkedPriority(options.priority)
    if (postpone && options.postpone === undefined) this.#releases.add(job.id)
    await this.#finish(job, { to: 'ready', priority, delayMs, postpone, error: errorOf(options) })
  }

  /** Puts a reserved job aside until it is kicked. @throws RingMQError  NOT_RESERVED */
  async bury (job: Job, options: Pick<ReleaseOptions, 'priority' | 'error'> = {}): Promise<void> {
    checkOptions(options, ['priority', 'error'])
    await this.#finish(job, { to: 'buried', priority: checkedPriority(options.priority), error: errorOf(options) })
  }

  /** Restarts the TTR of a reserved job, and may report its progress. @throws RingMQError  NOT_RESERVED */
  async touch (job: Job, options: TouchOptions = {}): Promise<void> {
    checkOptions(options, ['progress'])
    checkJob(job)
    const progress = options.progress === undefined ? undefined : this.#checkedProgress(options.progress)
    const before = this.#held.of(job)
    if (!await this.#call(async () => await this.#storage.extend(job, job.token, progress))) throw this.#lost(job)
    // The job may have been finished while this call waited.
    if (this.#held.of(job) === before) this.#held.hold(job)
  }

  /** Makes one buried or delayed job ready, by its id. @throws RingMQError  NOT_FOUND */
  async kick (id: number): Promise<void> {
    await this.#call(async () => await this.#moveWaiting(id, ['buried', 'delayed'], { to: 'ready', delayMs: 0 }))
  }

  /** Makes up to `count` buried jobs of a topic ready, oldest first. @returns the number of kicked jobs */
  async kickBuried (topic: string, count: number): Promise<number> {
    checkedTopic(topic)
    checkedCount('count', count, batchJobsMax)
    return await this.#call(async () => {
      let kicked = 0
      for (let more = -1; more !== 0 && kicked < count; kicked += more) {
        more = await this.#kickSome(topic, count - kicked)
      }
      return kicked
    })
  }

  /** Kicks as many jobs as the storage returns in one call. */
  async #kickSome (topic: string, count: number): Promise<number> {
    const jobs = await this.#storage.first(topic, 'buried', count)
    const kicked = await Promise.all(jobs.map(job => this.#storage.finish(job, undefined, { to: 'ready', delayMs: 0 })))
    this.#workers.wake()
    return kicked.filter(isKicked => isKicked).length
  }

  /** Returns a job without reserving it; undefined if there is none with this id. */
  async peek (id: number): Promise<SeenJob | undefined> {
    return await this.#call(async () => await this.#find(id))
  }

  async #find (id: number): Promise<SeenJob | undefined> {
    checkedCount('id', id, Number.MAX_SAFE_INTEGER)
    const job = await this.#storage.find(id)
    if (job === undefined || job.state === 'ready' || job.state === 'buried' || job.remainingMs > 0) return job
    await this.#storage.sweep([job.topic])
    return await this.#storage.find(id)
  }

  /**
   * Returns the job of a topic that would leave this state first, or undefined if no job is in the state.
   *
   * @example const job = await queue.peekNext('emails', 'buried')
   */
  async peekNext (topic: string, state: JobState = 'ready'): Promise<SeenJob | undefined> {
    return (await this.peekBatch(topic, state, 1))[0]
  }

  /**
   * Returns up to `count` jobs (at most 1,000) in the order of {@link peekNext}. Of large jobs it may return fewer.
   *
   * @example for (const { id, lastError } of await queue.peekBatch('emails', 'buried', 100)) console.log(id, lastError)
   */
  async peekBatch (topic: string, state: JobState, count: number): Promise<SeenJob[]> {
    checkedTopic(topic)
    checkedCount('count', count, returnedJobsMax)
    if (!states.includes(state)) throw invalidArgument('state', state, states.join(', '))
    return await this.#call(async () => {
      await this.#storage.sweep([topic])
      return await this.#storage.first(topic, state, count)
    })
  }

  /**
   * Returns how many jobs of a topic are in each state.
   *
   * @example const { ready, buried } = await queue.stats('emails')
   */
  async stats (topic: string): Promise<JobCounts> {
    checkedTopic(topic)
    return await this.#call(async () => {
      await this.#storage.sweep([topic])
      return (await this.#storage.counts(topic)).get(topic) ?? noJobs
    })
  }

  /** Returns the counts of {@link stats} for every topic that has jobs. */
  async allStats (): Promise<Map<string, JobCounts>> {
    return await this.#call(async () => {
      await this.#storage.sweep([...(await this.#storage.counts()).keys()])
      return await this.#storage.counts()
    })
  }

  /**
   * Returns what has become of a job. A completed job is `unknown` unless it was put with `keep`.
   *
   * @throws RingMQError  NOT_SUPPORTED
   */
  async status (id: number): Promise<JobStatus> {
    checkedCount('id', id, Number.MAX_SAFE_INTEGER)
    return await this.#call(async () => await withFeature(this.#storage, 'results').status(id))
  }

  /**
   * Waits until a job is no longer `pending` or the timeout expires, and returns its {@link status}. Put the job with
   * `keep`, or it ends as `unknown`. The wait outlasts outages of the storage.
   *
   * @throws RingMQError  NOT_SUPPORTED; CLOSED if the queue stops first; UNAVAILABLE if the timeout ends in an outage
   *
   * @example const { state, result } = await queue.waitFor(await queue.put('resize', 'cat.png', { keep: '1m' }))
   */
  async waitFor (id: number, options: WaitForOptions = {}): Promise<JobStatus> {
    this.#checkAccepting()
    return await this.#waiters.wait(id, options)
  }

  /**
   * Returns the statuses of an unfinished job's children, in the order in which they were put.
   *
   * @throws RingMQError  NOT_SUPPORTED
   */
  async children (id: number): Promise<ChildStatus[]> {
    checkedCount('id', id, Number.MAX_SAFE_INTEGER)
    return await this.#call(async () => await withFeature(this.#storage, 'flows').children(id))
  }

  /**
   * Replaces the limits of a topic, for all processes that share the storage. `{}` removes them.
   *
   * @throws RingMQError  NOT_SUPPORTED
   *
   * @example await queue.setLimits('emails', { keyConcurrency: 2, rate: 100, per: '1s' })
   */
  async setLimits (topic: string, limits: Limits): Promise<void> {
    checkedTopic(topic)
    const checked = storedLimits(limits)
    await this.#call(async () => await withFeature(this.#storage, 'limits').setLimits(topic, checked))
    this.#hasLimits = true
    this.#workers.wake()
  }

  /** Returns the limits of a topic, with `per` in milliseconds. @throws RingMQError  NOT_SUPPORTED */
  async limits (topic: string): Promise<Limits> {
    checkedTopic(topic)
    return limitsOf(await this.#call(async () => await withFeature(this.#storage, 'limits').limits(topic)))
  }

  /**
   * Creates or replaces a schedule, which puts the job once at each tick. Every process may call it at its start: an
   * unchanged timing keeps its next tick. Brokers tick by themselves, and other storages while a worker waits for a job
   * of the topic or holds one.
   *
   * @throws RingMQError  NOT_SUPPORTED
   *
   * @example
   * await queue.setSchedule('report', { topic: 'reports', body: '' }, { cron: '0 9 * * *', timeZone: 'Europe/Berlin' })
   */
  async setSchedule (name: string, job: ScheduledJob, timing: JobScheduleTiming): Promise<void> {
    const schedule = newSchedule(name, job, timing)
    const storage = withFeature(this.#storage, 'schedules')
    await this.#add([schedule.job], async () => await storage.setSchedule(schedule))
  }

  /** Deletes a schedule. The jobs that it has put stay. @returns false if there was none with this name */
  async deleteSchedule (name: string): Promise<boolean> {
    checkedScheduleName(name)
    return await this.#call(async () => await withFeature(this.#storage, 'schedules').deleteSchedule(name))
  }

  /** Returns all schedules, by name. */
  async listSchedules (): Promise<SeenSchedule[]> {
    const schedules = await this.#call(async () => await withFeature(this.#storage, 'schedules').listSchedules())
    return schedules.sort((a, b) => a.name < b.name ? -1 : 1)
  }

  #put (jobs: readonly JobToPut[]): Promise<number[]> {
    const checked = jobs.map(newJob)
    return this.#add(checked, async () => await this.#storage.put(checked))
  }

  /** Makes a request that stores these jobs. */
  async #add<T> (jobs: ReadonlyArray<Pick<NewJob, 'body' | 'key' | 'keepMs'>>, request: () => Promise<T>): Promise<T> {
    for (const job of jobs) checkSupport(this.#storage, job)
    const response = await this.#call(request, jobs.reduce((sum, job) => sum + job.body.length, 0))
    this.#workers.wake()
    return response
  }

  #checkedProgress (progress: string | Uint8Array): Buffer {
    withFeature(this.#storage, 'results')
    return checkedContent('progress', progress)
  }

  async #finish (job: Job, outcome: Outcome): Promise<void> {
    checkJob(job)
    if (!await this.#tryFinish(job, outcome)) throw this.#lost(job)
  }

  async #tryFinish (job: Job, outcome: Outcome): Promise<boolean> {
    return await this.#call(async () => await this.#store(job, outcome))
  }

  /** Ends a reservation in the storage. Returns false if it had already ended. */
  async #store (job: Job, outcome: Outcome): Promise<boolean> {
    const hold = this.#held.of(job)
    if (hold !== undefined) hold.outcome = outcome
    const isDone = await this.#storage.finish(job, job.token, outcome)
    this.#held.drop(job)
    // The end of a child may unblock its parent.
    if (outcome.to === 'ready' || job.keepsResult === true || this.#hasLimits) this.#workers.wake()
    if (outcome.to !== 'ready') this.#releases.forget(job.id)
    this.#waiters.wake(job.id)
    return isDone
  }

  /** Releases a job that has no worker any more. If that fails, the job becomes ready again after its TTR. */
  #releaseJob (job: Job, outcome = givenBack): void {
    this.#tryFinish(job, outcome).catch(() => this.#held.drop(job))
  }

  async #moveWaiting (id: number, from: readonly JobState[], outcome: Outcome): Promise<void> {
    const job = await this.#find(id)
    const canMove = job !== undefined && job.state !== 'reserved' && from.includes(job.state)
    if (!canMove || !await this.#storage.finish(job, undefined, outcome)) {
      const isBlocked = job?.isBlocked === true && outcome.to !== 'deleted'
      throw isBlocked ? await blockedError(this.#storage, id) : wrongStateError(id, job, from)
    }
    this.#workers.wake()
    this.#waiters.wake(id)
  }

  #lost (job: Job): RingMQError {
    this.#held.drop(job)
    return new RingMQError(
      'NOT_RESERVED',
      `job ${job.id} is no longer reserved: it was finished already, or its TTR of ${job.ttrMs} ms expired`
    )
  }

  async #call<T> (request: () => Promise<T>, bytes = 0): Promise<T> {
    this.#checkAccepting()
    return await this.#calls.run(request, bytes)
  }

  /** During a stop, calls are accepted for as long as workers have jobs, because they may be part of that work. */
  #checkAccepting (): void {
    if (this.#isClosed || this.#held.isIdle) this.#checkOpen()
  }

  async #open (): Promise<void> {
    if (storagesInUse.has(this.#storage)) {
      throw new RingMQError('INVALID_ARGUMENT', 'another queue uses this storage: create a new one for each queue')
    }
    storagesInUse.add(this.#storage)
    try {
      await this.#storage.open()
    } catch (error) {
      storagesInUse.delete(this.#storage)
      throw error
    }
    this.#isStarted = true
    // The queue was stopped while the storage was opening, and the stop did not wait.
    if (this.#isClosed) await this.#closeStorage()
  }

  #checkOpen (): void {
    this.#checkNotStopped()
    if (!this.#isStarted) throw new RingMQError('NOT_STARTED', 'the queue is not started: await queue.start() first')
  }

  #checkNotStopped (): void {
    if (this.#lifecycle.state !== 'running') throw new RingMQError('CLOSED', 'the queue was stopped')
  }

  async #drain (): Promise<void> {
    const ending = this.#workers.endAll()
    await this.#started?.catch(() => {})
    await ending
    do await Promise.all([this.#held.idle(), this.#calls.idle()])
    while (!this.#held.isIdle || !this.#calls.isIdle)
  }

  async #release (): Promise<void> {
    this.#cutting.abort(new RingMQError('CLOSED', 'the queue is stopping'))
    if (!this.#held.isIdle) {
      await within(reactMsMax, this.#held.idle())
      // A job that was reserved without a task stays reserved, because its worker may continue, even in another
      // process.
      for (const { job, hasHandler, outcome } of this.#held.all()) {
        if (hasHandler || outcome !== undefined) this.#releaseJob(job, outcome)
      }
    }
    // A claim that is still in flight may return jobs, which are released too.
    await within(giveBackMsMax, this.#workers.endAll().then(async () => await this.#calls.idle()))
    this.#isClosed = true
    this.#waiters.close(this.cut.reason)
    for (const { job } of this.#held.all()) this.#held.drop(job)
    this.#calls.abandon(
      new RingMQError('CLOSED', 'the queue stopped with the call in flight: it may have had its effect')
    )
    if (!this.#isStarted) return
    const { expired } = this.#lifecycle
    const closing = this.#closeStorage()
    closing.catch(() => {})
    await unlessAborted(expired, async () => await closing).catch(async error => {
      if (!expired.aborted) throw error
      await within(reactMsMax, closing)
    })
  }

  async #closeStorage (): Promise<void> {
    await this.#storage.close().finally(() => storagesInUse.delete(this.#storage))
  }
}

const errorOf = ({ error }: Pick<ReleaseOptions, 'error'>): string | undefined =>
  error === undefined ? undefined : lastErrorOf(error)

function checkJob (job: Job): void {
  if (typeof job !== 'object' || job === null || typeof job.token !== 'string') {
    throw invalidArgument('job', job, 'a job that reserve returned')
  }
}
