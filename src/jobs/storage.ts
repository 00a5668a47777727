/**
 * What a storage of jobs does. Everything else (waiting workers, retries, deadlines of handlers) stands above it and is the same for all.
 *
 * ```
 *  put, delay > 0 --> delayed --due--> ready <--put        ready    --claim-->            reserved
 *                        ^               ^                 reserved --finish: deleted-->  (gone)
 *                        |               |                 reserved --finish: buried-->   buried
 *                        +-- finish: ready, with or without a delay: from reserved, delayed or buried
 *                                        +-- its time to run (TTR) is over: from reserved
 * ```
 *
 * Rules that `test/jobs/conformance.ts` checks for every storage:
 *
 * - A call that has succeeded is kept, as far as the storage keeps anything. A call that failed may have had its effect.
 * - Two claims never get the same reservation, whichever connections or processes they come from.
 * - A reservation ends at its deadline, whether or not somebody has swept: from then on its token changes nothing.
 * - Calls that one program makes without waiting in between take effect in their order.
 *
 * Time belongs to the storage: processes that share jobs must agree on it. So a sweep is not told the time, and answers with a duration.
 */

/** Where a job is between `put` and `delete`: it waits for its time, waits for a worker, has one, or was put aside. */
export type JobState = 'delayed' | 'ready' | 'reserved' | 'buried'

/** A job, as the queue gives it to its storage. */
export interface NewJob {
  readonly topic: string
  readonly body: Buffer
  /** The smallest goes first. */
  readonly priority: number
  readonly delayMs: number
  /** How long a worker may have the job without a sign of life. */
  readonly ttrMs: number
  /** While a job with it is in the topic, in whatever state, no other one is put. */
  readonly uniqueId?: string | undefined
}

/** The topic is part of it, as a storage may keep each topic in a place of its own. */
export interface JobKey {
  /** Unique over all topics; grows from 1, and is never given again. */
  readonly id: number
  readonly topic: string
}

/** A job, as a storage has it. */
export interface StoredJob extends JobKey {
  readonly body: Buffer
  readonly priority: number
  /** How long a worker may have the job without a sign of life. */
  readonly ttrMs: number
  /**
   * How often it was reserved since it was put, or since it last left the state buried. Reservations that were
   * postponed do not count.
   */
  readonly attempts: number
  /**
   * How many of these attempts ended without a word from their worker: the TTR ran out, or the worker was lost. So a
   * reserved job has failed `attempts - 1 - crashes` times. Undefined if the storage does not count them.
   */
  readonly crashes?: number | undefined
}

/** A job that was looked at without reserving it. */
export interface SeenJob extends StoredJob {
  readonly state: JobState
  /** Until a delayed job is due, or a reservation ends; 0 if this has passed, and in the other states. */
  readonly remainingMs: number
}

/**
 * What becomes of a job. Without a priority it keeps its own. A job that leaves the state buried starts again with
 * no attempts and no crashes.
 *
 * `postpone` gives the attempt of the reservation back. It has no effect on a job that is not reserved.
 */
export type Outcome =
  { readonly to: 'deleted' } |
  { readonly to: 'buried', readonly priority?: number | undefined } |
  {
    readonly to: 'ready'
    readonly delayMs: number
    readonly priority?: number | undefined
    readonly postpone?: boolean | undefined
  }

/** How many jobs are in each state. */
export type JobCounts = Readonly<Record<JobState, number>>

/** Where a queue keeps its jobs. Programs give one to `new JobQueue()`, and need not call it themselves. */
export interface JobStorage {
  /** Other processes may put jobs here, too: who waits for one must look again from time to time. */
  readonly isShared: boolean
  /** Its claims can wait for jobs. It also makes jobs ready by itself, so that nobody has to look again, and a sweep does nothing. */
  readonly canWait?: boolean | undefined

  /**
   * Makes it ready for use.
   *
   * @throws RingMQError  it cannot be used
   */
  open(): Promise<void>
  /** Ends it promptly. Calls are still in flight only if the timeout of a stop is over, and they may then fail. */
  close(): Promise<void>

  /**
   * Stores jobs. All of one topic are put, or none; of more than 16 MiB, a call that fails may have put some.
   *
   * @returns their ids, in the same order; of a job that was there before, its id
   */
  put(jobs: readonly NewJob[]): Promise<number[]>
  /**
   * Reserves up to `count` ready jobs of these topics: the smallest priority first, then the smallest id. Each has its own TTR. Of many or large ones
   * there can be fewer, but not none.
   *
   * @param token    a new one for each call: with the id it names the reservation
   * @param waiting  where claims can wait: there is no answer without a job until this is aborted
   */
  claim(topics: readonly string[], count: number, token: string, waiting?: AbortSignal): Promise<StoredJob[]>
  /**
   * Ends a reservation, or moves a job that nobody has.
   *
   * @param token    of the reservation; undefined: the job must not be reserved
   * @returns        false, and nothing has changed: the reservation is over, or the job is reserved or gone
   */
  finish(job: JobKey, token: string | undefined, outcome: Outcome): Promise<boolean>
  /** Gives a reservation its whole TTR again, from now on. @returns false: it is over */
  extend(job: JobKey, token: string): Promise<boolean>
  /**
   * Makes the jobs of these topics ready whose delay or TTR is over, at most `sweepJobsMax` in one call.
   * A TTR that is over counts as a crash.
   *
   * @returns milliseconds until there is more to do; 0: call again; Infinity: nothing waits for its time
   */
  sweep(topics: readonly string[]): Promise<number>

  /** Returns a job by its id; undefined if there is none. */
  find(id: number): Promise<SeenJob | undefined>
  /**
   * Returns the jobs that leave this state first: ready ones in the order of claims, others by their time, buried ones by id or by when they were
   * buried. There can be fewer than there are, but not none.
   */
  first(topic: string, state: JobState, count: number): Promise<SeenJob[]>
  /** Counts the jobs of each topic that has some, or of one if it has any. */
  counts(topic?: string): Promise<Map<string, JobCounts>>
}

/** A sweep blocks the others who use the storage. */
export const sweepJobsMax = 1000

/** Whether a call of `finish` gives the attempt back. */
export const isPostponed = (token: string | undefined, outcome: Outcome): boolean =>
  token !== undefined && outcome.to === 'ready' && outcome.postpone === true
