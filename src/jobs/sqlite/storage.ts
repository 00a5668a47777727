/** Stores jobs in a SQLite file, for any number of processes on one machine. */
import type { Clock } from '../../base/clock.ts'
import { recogniseCopies } from '../../base/host/copies.ts'
import { programClock } from '../../base/host/program-time.ts'
import { expandHome } from '../../config/home-path.ts'
import type { Duration, Size } from '../../client/arguments.ts'
import { invalidArgument, RingMQError } from '../../client/errors/error.ts'
import { checkedBytes, checkedTimeout, checkOptions } from '../queue/arguments.ts'
import { noteSweepFailure } from '../queue/sweeps.ts'
import { expiredOutcome } from '../storage/fair-claim.ts'
import { cancel, checkKeys, childrenOf, inTopic, isFinished, settle, statusOf } from '../storage/flow-rules.ts'
import type { SQLiteDriver } from './connection.ts'
import { SQLiteControl } from './control.ts'
import { SQLiteFile } from './file.ts'
import { SQLiteJobs } from './jobs.ts'
import { SQLiteLimits } from './limits.ts'
import { SQLiteNodes } from './nodes.ts'
import { LocalSchedules } from '../schedules/local-schedules.ts'
import { SQLiteSchedules } from './schedules.ts'
import {
  type JobCounts,
  type JobKey,
  type JobState,
  type JobStorage,
  type NewJob,
  type Outcome,
  type JobInfo,
  type StoredJob,
  type StoredRecord,
  sweepJobsMax
} from '../storage/storage.ts'
import type { AddedJob, Cancellation, JobSearch, SearchPage, StoredSchedule } from '../storage/storage-control.ts'
import type {
  ChildFailurePolicy,
  NewFlowJob,
  NewSchedule,
  JobScheduleInfo,
  StoredChild,
  StoredLimits,
  StoredStatus
} from '../storage/storage-features.ts'

/** Options of `new SQLiteStorage()`. */
export interface SQLiteStorageOptions {
  /** The database file, which is created if it does not exist. It must be on a local disk. */
  readonly path: string
  /**
   * The class with which the application opens the same file: `Database` of better-sqlite3 or libsql, or `DatabaseSync`
   * of node:sqlite. The storage opens its own connection with it. Without it, a file with other tables is refused.
   */
  readonly driver?: SQLiteDriver | undefined
  /**
   * With `always`, the default, acknowledged calls survive a power loss. With `os`, they survive only a crash of the
   * process, but are faster.
   */
  readonly flush?: 'always' | 'os' | undefined
  /**
   * The size limit for the data in the file; 16 GiB by default. Further jobs are rejected with `QUEUE_FULL`, while all
   * other calls keep working. Kept results take at most a quarter of it.
   */
  readonly bytesMax?: Size | undefined
  /** How long a call waits while another process writes, before it fails with `UNAVAILABLE`; `'10s'` by default. */
  readonly timeout?: Duration | undefined
  /** A clock for tests that control time; the system clock by default. */
  readonly clock?: Clock | undefined
}

const defaultBytesMax = 16 * 1024 ** 3

/** Stores jobs in a SQLite file, for any number of processes on one machine. */
export class SQLiteStorage implements JobStorage {
  readonly isShared = true
  /** @internal */
  readonly marksStarts = true
  /** @internal */
  readonly hasKeyLimits = true
  /** @internal */
  readonly claimsWithOutcomes = true
  readonly #bytesMax: number
  readonly #file: SQLiteFile
  readonly #jobs: SQLiteJobs
  readonly #limits: SQLiteLimits
  readonly #nodes: SQLiteNodes
  readonly #control: SQLiteControl
  readonly #schedules: LocalSchedules

  /** @throws RingMQError  INVALID_ARGUMENT */
  constructor (options: SQLiteStorageOptions) {
    checkOptions(options, ['path', 'driver', 'flush', 'bytesMax', 'timeout', 'clock'])
    const { path, driver, flush = 'always', bytesMax = defaultBytesMax, clock = programClock } = options ?? {}
    if (typeof path !== 'string' || path === '') throw invalidArgument('path', path, 'the name of a file')
    if (flush !== 'always' && flush !== 'os') throw invalidArgument('flush', flush, "'always' or 'os'")
    // The package sqlite3 is asynchronous. Only its connections have the method `each`.
    if (driver !== undefined && (typeof driver?.prototype?.prepare !== 'function' || 'each' in driver.prototype)) {
      const allowed = 'the class Database of better-sqlite3 or libsql, or DatabaseSync of node:sqlite'
      throw invalidArgument('driver', driver, `${allowed}; with another driver, keep the jobs in a file of their own`)
    }
    this.#bytesMax = checkedBytes(bytesMax)
    this.#file = new SQLiteFile(expandHome(path), { driver, flush, timeoutMs: checkedTimeout(options.timeout) })
    this.#jobs = new SQLiteJobs(this.#file, clock, this.#bytesMax)
    this.#limits = new SQLiteLimits(this.#file, this.#jobs)
    this.#nodes = new SQLiteNodes(this.#file, this.#jobs, this.#limits, this.#bytesMax)
    this.#control = new SQLiteControl(this.#file, this.#jobs, this.#nodes)
    this.#schedules = new LocalSchedules(
      new SQLiteSchedules(this.#file, this.#jobs, this.#nodes, () => this.#checkCapacity())
    )
  }

  async open (): Promise<void> {
    await this.#file.open()
  }

  async close (): Promise<void> {
    this.#file.close()
  }

  async put (jobs: readonly NewJob[]): Promise<number[]> {
    return (await this.add(jobs)).map(({ id }) => id)
  }

  async add (jobs: readonly NewJob[]): Promise<AddedJob[]> {
    return await this.#transact(() => this.#add(jobs))
  }

  /** @internal */
  addWithin (connection: object, jobs: readonly NewFlowJob[], onChildFailure?: ChildFailurePolicy): AddedJob[] {
    return this.#file.within(connection, () => {
      // Deadlines are corrected only on our own connection, because the application may roll back.
      this.#jobs.readClock()
      return onChildFailure === undefined ? this.#add(jobs) : [this.#addFlow(jobs, onChildFailure)]
    })
  }

  async claim (wanted: readonly string[], count: number, token: string): Promise<StoredJob[]> {
    return await this.#transact(() => {
      const topics = wanted.filter(topic => !this.#control.isPaused(topic))
      return topics.some(topic => this.#limits.applyTo(topic))
        ? this.#limits.claim(topics, count, token)
        : this.#jobs.claim(topics, count, token)
    })
  }

  /** The sweep shares the transaction too, so that a due job with a better priority goes first. @internal */
  claimAfter (topic: string, count: number, token: string): Promise<StoredJob[]> {
    this.sweep([topic]).catch(noteSweepFailure)
    return this.claim([topic], count, token)
  }

  async finish (job: JobKey, token: string | undefined, outcome: Outcome, onCancelled?: () => void): Promise<boolean> {
    try {
      // A transaction may be rolled back and repeated, so only its result counts.
      const { isDone, isCancelled } = await this.#transact(() => {
        let isCancelled = false
        const isDone = this.#nodes.settle(job.id, token, outcome, () => (isCancelled = true))
        return { isDone, isCancelled }
      })
      if (isCancelled) onCancelled?.()
      return isDone
    } catch (error) {
      if ((error as RingMQError).code !== 'QUEUE_FULL') throw error
      // The disk is full. Retry without the result or the stack trace, so that the job does not have to run again.
      if (outcome.to === 'deleted' && outcome.result?.length) {
        return await this.finish(job, token, { to: 'deleted', isResultDropped: true })
      }
      if (outcome.to === 'deleted' || outcome.stack === undefined) throw error
      return await this.finish(job, token, { ...outcome, stack: undefined }, onCancelled)
    }
  }

  async extend ({ id }: JobKey, token: string, progress?: Buffer): Promise<boolean> {
    return await this.#transact(() => this.#jobs.extend(id, token, progress))
  }

  /** Handles expired deadlines in every topic, whatever `topics` lists, because one SQL statement covers all topics. */
  async sweep (topics: readonly string[] = []): Promise<number> {
    return await this.#transact(() => {
      const count = this.#jobs.sweep()
      for (const id of this.#jobs.overdue(sweepJobsMax - count)) this.#passDeadline(id)
      this.#control.unblockSuccessors()
      return Math.min(
        this.#control.expireBuried(),
        this.#nodes.endHolds(),
        this.#nodes.removeExpired() ? 0 : Infinity,
        this.#schedules.tick(),
        this.#limits.sweepKeys(),
        this.#limits.nextTokenMs(topics),
        this.#jobs.nextDeadlineMs()
      )
    })
  }

  async find (id: number): Promise<StoredRecord | undefined> {
    return await this.#transact(() => this.#jobs.find(id))
  }

  async first (topic: string, state: JobState, count: number): Promise<JobInfo[]> {
    return await this.#transact(() => this.#jobs.first(topic, state, count))
  }

  async counts (topic?: string, key?: string): Promise<Map<string, JobCounts>> {
    return await this.#transact(() => this.#jobs.counts(topic, key))
  }

  async status (id: number, _waiting?: AbortSignal, topic?: string): Promise<StoredStatus> {
    return await this.#transact(() => statusOf(this.#nodes, inTopic(this.#nodes.node(id), topic)))
  }

  async forget (job: JobKey): Promise<boolean> {
    return await this.#transact(() => this.#nodes.forget(job))
  }

  async putFlow (jobs: readonly NewFlowJob[], onChildFailure: ChildFailurePolicy): Promise<number> {
    return (await this.addFlow(jobs, onChildFailure)).id
  }

  async addFlow (jobs: readonly NewFlowJob[], onChildFailure: ChildFailurePolicy): Promise<AddedJob> {
    return await this.#transact(() => this.#addFlow(jobs, onChildFailure))
  }

  async children (id: number): Promise<StoredChild[]> {
    return await this.#transact(() => childrenOf(this.#nodes, this.#nodes.node(id)))
  }

  async cancel (id: number): Promise<Cancellation> {
    return await this.#transact(() => cancel(this.#nodes, this.#nodes.node(id)))
  }

  async findId (topic: string, uniqueId: string): Promise<number | undefined> {
    return await this.#transact(() => this.#nodes.findUnique({ topic, uniqueId }))
  }

  async setPaused (topic: string, isPaused: boolean): Promise<void> {
    await this.#transact(() => this.#control.setPaused(topic, isPaused))
  }

  async isPaused (topic: string): Promise<boolean> {
    return await this.#transact(() => this.#control.isPaused(topic))
  }

  async search (topic: string, search: JobSearch): Promise<SearchPage> {
    return await this.#transact(() => this.#jobs.search(topic, search))
  }

  async setLimits (topic: string, limits: StoredLimits): Promise<void> {
    await this.#transact(() => this.#limits.set(topic, limits))
  }

  async limits (topic: string): Promise<StoredLimits> {
    return await this.#transact(() => ({ ...this.#limits.of(topic).limits }))
  }

  async setSchedule (schedule: NewSchedule): Promise<void> {
    await this.#transact(() => {
      const { name, job, flow } = schedule
      for (const { topic, key } of [job, ...flow?.descendants ?? []]) this.#file.checkNames(name, topic, key)
      this.#schedules.set(schedule)
    })
  }

  async deleteSchedule (name: string, topic?: string): Promise<boolean> {
    return await this.#transact(() => this.#schedules.delete(name, topic))
  }

  async findSchedule (name: string, topic?: string): Promise<StoredSchedule | undefined> {
    return await this.#transact(() => this.#schedules.find(name, topic))
  }

  async setSchedulePaused (name: string, topic: string | undefined, isPaused: boolean): Promise<boolean> {
    return await this.#transact(() => this.#schedules.setPaused(name, topic, isPaused))
  }

  async triggerSchedule (name: string, topic?: string): Promise<number | undefined> {
    return await this.#transact(() => this.#schedules.trigger(name, topic))
  }

  async listSchedules (): Promise<JobScheduleInfo[]> {
    return await this.#transact(() => this.#schedules.list())
  }

  #transact<T> (run: () => T): Promise<T> {
    return this.#file.transact(() => {
      this.#jobs.readClock()
      this.#jobs.correctDeadlines()
      return run()
    })
  }

  #add (jobs: readonly NewJob[]): AddedJob[] {
    this.#checkNew(jobs)
    return jobs.map(job => {
      const known = this.#nodes.findUnique(job)
      return { id: known ?? this.#nodes.insert(job), isNew: known === undefined }
    })
  }

  #addFlow (jobs: readonly NewFlowJob[], onChildFailure: ChildFailurePolicy): AddedJob {
    this.#checkNew(jobs)
    const known = this.#nodes.findUnique(jobs.at(-1)!)
    return { id: known ?? this.#nodes.insertFlow(jobs, onChildFailure), isNew: known === undefined }
  }

  #checkNew (jobs: readonly NewJob[]): void {
    this.#checkCapacity()
    for (const job of jobs) this.#file.checkNames(job.topic, job.key, job.debounceId)
    checkKeys(this.#nodes, jobs)
  }

  #passDeadline (id: number): void {
    const job = this.#nodes.node(id)
    // Handling an earlier job of the same flow in this sweep may have cancelled this job.
    if (job === undefined || isFinished(job.state)) return
    if (job.state === 'delayed') return this.#nodes.move(job, { to: 'ready', delayMs: 0 })
    const hadProgress = this.#jobs.countCrash(id)
    settle(this.#nodes, job, expiredOutcome(job.attempts, hadProgress, this.#limits.of(job.topic).limits))
  }

  #hasCapacity (): boolean {
    if (this.#file.fitsIn(this.#bytesMax)) return true
    this.#nodes.removeExpired()
    return this.#file.fitsIn(this.#bytesMax)
  }

  #checkCapacity (): void {
    if (this.#hasCapacity()) return
    const message = `the jobs in ${this.#file.path} have reached their limit of ${this.#bytesMax} bytes`
    throw new RingMQError('QUEUE_FULL', message, { canRetry: true })
  }
}
recogniseCopies(SQLiteStorage, 'SQLiteStorage')
