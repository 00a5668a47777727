/**
 * The interface of a job storage. Everything else (waiting workers, retries, handler deadlines) is built on top of it
 * and is the same for all storages.
 *
 * ```
 *  put, delay > 0 --> delayed --due--> ready <--put        ready    --claim-->            reserved
 *                        ^               ^                 reserved --finish: deleted-->  (gone)
 *                        |               |                 reserved --finish: buried-->   buried
 *                        +-- finish: ready, with or without a delay: from reserved, delayed or buried
 *                                        +-- its time to run (TTR) expires: from reserved
 * ```
 *
 * Rules that `test/jobs/conformance.ts` checks for every storage:
 *
 * - A successful call is as durable as the storage itself. A failed call may still have taken effect.
 * - Two claims never get the same reservation, whichever connections or processes they come from.
 * - A reservation ends at its deadline, even before a sweep has run. From then on, its token changes nothing.
 * - Calls that one program makes without waiting in between take effect in their order.
 *
 * The storage owns the clock, because processes that share jobs must agree on the time. A sweep therefore takes no time
 * as an argument, and returns a duration.
 *
 * Results, flows, limits and schedules are optional (storage-features.ts). A storage has a feature if it has the
 * feature's methods. Otherwise the queue throws `NOT_SUPPORTED`, and never passes the feature's options to the storage.
 *
 * Objects that a storage returns omit the optional fields that do not apply, rather than setting them to undefined.
 */
import type { JobTick } from '../base/timing/timing.ts'
import type { NewJob } from './new-job.ts'
import type { FlowStorage, LimitStorage, ResultStorage, ScheduleStorage } from './storage-features.ts'

export type { NewJob }

/**
 * The state of a job between `put` and `delete`: waiting for its delay, waiting for a worker, held by a worker, or set
 * aside.
 */
export type JobState = 'delayed' | 'ready' | 'reserved' | 'buried'

/** Identifies a job. The key includes the topic, because a storage may keep each topic in a separate place. */
export interface JobKey {
  /** The job's id, which is unique across all topics. Ids increase from 1 and are never reused. */
  readonly id: number
  readonly topic: string
}

/** A job, as a storage returns it. */
export interface StoredJob extends JobKey {
  readonly body: Buffer
  readonly priority: number
  /** The time to run: how long a worker may hold the job without touching it. */
  readonly ttrMs: number
  /**
   * How often the job was reserved since it was put, or since it last left the buried state. Postponed reservations do
   * not count.
   */
  readonly attempts: number
  /**
   * How many of the attempts ended without an outcome, because the TTR expired or the worker was lost. A reserved job
   * has therefore failed `attempts - 1 - crashes` times. Undefined if the storage does not count crashes.
   */
  readonly crashes?: number | undefined
  /** The fairness key that the job was put with. */
  readonly key?: string | undefined
  /** True if the job's result will be stored, because it was put with `keep` or is a child in a flow. */
  readonly keepsResult?: boolean | undefined
  /** The schedule that has put the job, and the tick that it runs for. */
  readonly schedule?: JobTick | undefined
}

/** A job that was inspected without reserving it. */
export interface SeenJob extends StoredJob {
  readonly state: JobState
  /** True while a job of a flow waits for its children. Its state is then `delayed`, with or without a delay. */
  readonly isBlocked?: boolean | undefined
  /**
   * The time until a delayed job is due or a reservation expires. It is 0 in other states, and once the time has
   * passed.
   */
  readonly remainingMs: number
  /** Why the job last failed: the `error` of a release or burial, or a fixed text after an expired TTR. */
  readonly lastError?: string | undefined
  /** The id of the job's parent in a flow. */
  readonly parent?: number | undefined
}

/**
 * The state that a job moves to. Without `priority`, the job keeps its current one. A job that leaves the buried state
 * starts again with no attempts and no crashes.
 *
 * `postpone` refunds the attempt of the reservation. It has no effect on a job that is not reserved.
 *
 * `error` (1 to 256 bytes) becomes the job's last error. Without it the job keeps the one it has, also when it is
 * kicked or postponed.
 *
 * `deleted` with a token completes the job. `result` (at most 64 KiB) is stored if the job keeps its result, and is
 * ignored otherwise. `isResultDropped` says that the handler returned a result that cannot be stored.
 */
export type Outcome =
  { readonly to: 'deleted', readonly result?: Buffer | undefined, readonly isResultDropped?: boolean | undefined } |
  { readonly to: 'buried', readonly priority?: number | undefined, readonly error?: string | undefined } |
  {
    readonly to: 'ready'
    readonly delayMs: number
    readonly priority?: number | undefined
    readonly postpone?: boolean | undefined
    readonly error?: string | undefined
  }

/** How many jobs are in each state. Finished jobs whose results are kept do not count. */
export type JobCounts = Readonly<Record<JobState, number>> & {
  /** The jobs that wait for their children, and are counted in no other state. It is omitted if there are none. */
  readonly blocked?: number
  /** How many of the blocked jobs have a buried descendant. It is omitted if there are none. */
  readonly failed?: number
}

/**
 * The place where a queue keeps its jobs. Programs pass a storage to `new JobQueue()`, and need not call it themselves.
 */
export interface JobStorage extends Partial<ResultStorage & FlowStorage & LimitStorage & ScheduleStorage> {
  /** Whether other processes may put jobs too, so that waiting workers must poll the storage. */
  readonly isShared: boolean
  /**
   * Whether claims can wait for jobs. Such a storage also makes jobs ready by itself, so it needs no polling and its
   * `sweep` does nothing.
   */
  readonly canWait?: boolean | undefined

  /**
   * Prepares the storage for use.
   *
   * @throws RingMQError  if the storage cannot be used
   */
  open(): Promise<void>
  /** Closes the storage promptly. Calls are still in flight only if a stop has timed out, and they may then fail. */
  close(): Promise<void>

  /**
   * Stores jobs. The jobs of one topic are stored atomically, except that a failed call with more than 16 MiB may have
   * stored some of them.
   *
   * @returns the jobs' ids, in the same order; for a duplicate `uniqueId`, the id of the existing job
   */
  put(jobs: readonly NewJob[]): Promise<number[]>
  /**
   * Reserves up to `count` ready jobs of these topics, by lowest priority value and then lowest id. Each job has its
   * own TTR. If the jobs are many or large, it may return fewer, but at least one if any is ready.
   *
   * @param token    a new token for each call; together with a job's id, it identifies the reservation
   * @param waiting  if the storage can wait, the call waits for a job until this signal is aborted
   */
  claim(topics: readonly string[], count: number, token: string, waiting?: AbortSignal): Promise<StoredJob[]>
  /**
   * Ends a reservation, or moves an unreserved job.
   *
   * @param token  the token of the reservation, or undefined if the job must not be reserved
   * @returns false if nothing has changed, because the reservation has ended or the job is reserved, finished
   *   or gone
   */
  finish(job: JobKey, token: string | undefined, outcome: Outcome): Promise<boolean>
  /**
   * Restarts the TTR of a reservation.
   *
   * @param progress  1 to 1024 bytes that replace the job's progress until the reservation ends. Without it, the
   *   progress stays. Only storages with results receive it, and it need not be durable.
   * @returns false if the reservation has ended
   */
  extend(job: JobKey, token: string, progress?: Buffer): Promise<boolean>
  /**
   * Makes the jobs of these topics ready whose delay or TTR has expired, at most `sweepJobsMax` in one call. An expired
   * TTR counts as a crash, and sets the last error to `expiredText`. The sweep also ticks the schedules of these
   * topics, and removes expired results.
   *
   * @returns the milliseconds until the next sweep is needed or a rate limit admits another job: 0 to call again now,
   *   or Infinity if nothing has a deadline
   */
  sweep(topics: readonly string[]): Promise<number>

  /** Returns a job by its id; undefined if there is none, or if it is finished and only its result is kept. */
  find(id: number): Promise<SeenJob | undefined>
  /**
   * Returns the jobs that will leave this state first: ready jobs in claim order, delayed and reserved jobs by
   * deadline, and buried jobs by id or by time of burial. It may return fewer than `count`, but at least one if any
   * exists. Blocked jobs are left out, and keys and limits need not affect the order.
   */
  first(topic: string, state: JobState, count: number): Promise<SeenJob[]>
  /** Counts the jobs of the given topic, or of all topics. Topics without jobs are omitted. */
  counts(topic?: string): Promise<Map<string, JobCounts>>
}

/** Limits the jobs per sweep, because a sweep blocks the storage's other users. */
export const sweepJobsMax = 1000

/** The last error of a job whose reservation has expired. */
export const expiredText = 'the time to run (TTR) expired'

/** A blocked job shows as delayed, because programs that know no flows rely on there being four states. */
export const seenState = (state: JobState | 'blocked'): Pick<SeenJob, 'state' | 'isBlocked'> =>
  state === 'blocked' ? { state: 'delayed', isBlocked: true } : { state }

/** Whether a call of `finish` gives the attempt back. */
export const isPostponed = (token: string | undefined, outcome: Outcome): boolean =>
  token !== undefined && outcome.to === 'ready' && outcome.postpone === true
