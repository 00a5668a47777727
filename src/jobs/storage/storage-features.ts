/**
 * The optional features of a job storage. A storage has all methods of a feature or none. The queue has validated every
 * argument, so a storage checks only the limits that depend on what it holds (bounds.ts). A rejected call stores
 * nothing.
 */
import type { Timing } from '../../protocol/domain/schedules/timing.ts'
import type { NewJob } from './new-job.ts'
import type { JobKey } from './stored-job.ts'

/**
 * The states that `status` and `waitFor` report.
 *
 * | state | meaning |
 * |---|---|
 * | `pending` | it is delayed, blocked, ready or reserved |
 * | `done` | a worker has completed it |
 * | `buried` | it is buried, and a kick makes it pending again |
 * | `failed` | a descendant is buried, until that is kicked; or it was buried itself with `onChildFailure: 'run'` |
 * | `cancelled` | it, or another job of its flow, was cancelled; or a debounced put has replaced it |
 * | `unknown` | it never existed, it has ended without `keep`, its result has expired, or the user may not read it |
 */
export type StatusState = 'pending' | 'done' | 'buried' | 'failed' | 'cancelled' | 'unknown'

/** The status that a storage reports for a job. */
export interface StoredStatus {
  readonly state: StatusState
  /** The result of a `done` job. It is omitted if it is empty or was dropped. */
  readonly result?: Buffer | undefined
  /** True if the job is `done`, but its result could not be stored. */
  readonly isResultDropped?: boolean | undefined
  /**
   * The last error of a `pending`, `buried` or `failed` job. For the ancestor of a buried job, it is that job's last
   * error, if the storage can tell.
   */
  readonly error?: string | undefined
  /** The progress of a reserved job. */
  readonly progress?: Buffer | undefined
}

/**
 * Results and progress.
 *
 * - Completing a job with `keepMs` stores its result, which may replace its body. The job is then *finished*: `first`
 *   and `counts` leave it out, `finish` and `extend` return false, and it still holds its `uniqueId`.
 * - A finished job is removed `keepMs` after it finished. From that moment its status is `unknown` and its `uniqueId`
 *   is free, even before a sweep has run.
 * - Beyond the storage's budget, the oldest results lose their bytes and get `isResultDropped`, so that a new one lasts
 *   until it is read. Only when no such bytes are left are finished jobs removed early, with their keys. If that frees
 *   too little, the job finishes with `isResultDropped`. A completion never fails for lack of space.
 * - Deleting a job with `keepMs` without a token finishes it as cancelled, and frees its `uniqueId` at once.
 */
export interface ResultStorage {
  /**
   * Returns a job's status. Polling makes thousands of calls in one event loop turn, so a storage should batch them.
   *
   * @param waiting  if the storage can wait, the call waits while the job is `pending`, until this signal is aborted.
   *   It then returns `pending`, which it may also do earlier. Other storages ignore the signal, and the queue polls
   *   them.
   * @param topic  if it is given, a job of another topic is `unknown`
   */
  status(id: number, waiting?: AbortSignal, topic?: string): Promise<StoredStatus>
  /**
   * Removes a finished job before its time, which frees its `uniqueId`. It works while the storage is full.
   *
   * @returns false if there is no such finished job, or its flow still needs it
   */
  forget?(job: JobKey): Promise<boolean>
}

/**
 * What happens to a flow when a child job is buried or cancelled. With `fail`, the ancestors of a buried child count as
 * failed until it is retried (kicked), and those of a cancelled child are cancelled too. With `run`, the child has
 * finished for good, and its parent runs without its result.
 */
export type ChildFailurePolicy = 'fail' | 'run'

/** A job of a new flow. */
export interface NewFlowJob extends NewJob {
  /** The index of the job's parent in the flow's list, where parents follow their children. The root has none. */
  readonly parent?: number | undefined
}

/** The status that a storage reports for a child job in a flow. */
export interface StoredChild extends StoredStatus {
  readonly id: number
  readonly topic: string
}

/**
 * Flows: trees of jobs in which each parent waits for its children. A storage with flows also has results.
 *
 * - A job is *blocked* while a child is unfinished. It is never claimed, and `finish` can only delete it. Its delay
 *   counts from the put.
 * - A job finishes as done, failed or cancelled. It stays, whatever its `keepMs` and the budget, while its parent or
 *   one of its children is unfinished. After that it is removed once `keepMs` (0 if absent) has passed since it
 *   finished. A cancelled root frees its `uniqueId` at once.
 * - With the policy `fail`, a buried job is unfinished, and its ancestors have the status `failed` until it is kicked.
 *   With `run`, burying a job that has a parent finishes it as failed. A root is buried as any other job.
 * - Deleting an unfinished job without a token finishes it as cancelled. This cancels its unfinished children and, with
 *   the policy `fail`, its parent, and so on from those. With `run`, the parent counts the job as finished.
 * - A reserved child of a cancelled job keeps its reservation, and may complete. If the reservation ends in any other
 *   way, the child is cancelled. A storage may cancel in several steps, but a child of a cancelled job is never
 *   claimed.
 */
export interface FlowStorage {
  /**
   * Stores a flow atomically. The ids increase in the order of the list. If the root's `uniqueId` is taken, nothing is
   * stored.
   *
   * @param jobs  children before their parents, and the root last. Only the root may have a `uniqueId`.
   * @returns the id of the root, or of the job that has its `uniqueId`
   * @throws RingMQError  QUEUE_FULL; NOT_SUPPORTED if the storage cannot keep these topics together
   */
  putFlow(jobs: readonly NewFlowJob[], onChildFailure: ChildFailurePolicy): Promise<number>
  /** Returns the children that an unfinished job has, by ascending id. For any other id, it returns none. */
  children(id: number): Promise<StoredChild[]>
}

/** The limits of a topic, for all workers together. An omitted limit does not apply. */
export interface StoredLimits {
  /** The most jobs that may be reserved at once. */
  readonly concurrency?: number | undefined
  /** The most jobs of one fairness key that may be reserved at once. */
  readonly keyConcurrency?: number | undefined
  /** The most reservations in each `perMs`, on average. `rate`, `perMs` and `burst` are given together. */
  readonly rate?: number | undefined
  /** The period of `rate`, at most a day. */
  readonly perMs?: number | undefined
  /** The size of the rate limit's token bucket: how many jobs may start at once after the topic was idle. */
  readonly burst?: number | undefined
  /** Whether `rate` is a hard limit for each period, not an average. Storages that support this ignore `burst`. */
  readonly isStrict?: boolean | undefined
  /** The reservations of one fairness key in each `keyPerMs`. Only the library's own storages receive it. */
  readonly keyRate?: number | undefined
  /** The period of `keyRate`. */
  readonly keyPerMs?: number | undefined
  /** How many jobs of an idle key may start at once; 1 by default. */
  readonly keyBurst?: number | undefined
  /** When a reservation expires and the job has had this many attempts, the storage buries it. */
  readonly attemptsMax?: number | undefined
}

/**
 * Fairness keys, and limits on a topic's concurrency and rate.
 *
 * - Within a topic, a claim takes the lowest priority value first, then the key with the fewest reservations, then the
 *   key that was served longest ago, then the key's oldest job. A new key has no defined place among the
 *   keys that were served before. Jobs without a key share one key. A key that is at its
 *   limit is passed over, whatever its priority.
 * - An expired reservation no longer counts, at the latest after the next sweep.
 * - The rate is charged when a job is claimed. It is a sliding window if it is strict, and otherwise a token bucket
 *   that starts full. Setting the limits again admits no further jobs.
 * - An outcome with `isUnstarted` refunds the charge, if it goes through the storage object that made the claim.
 */
export interface LimitStorage {
  /**
   * Replaces all limits of a topic. `{}` removes them. Existing reservations count, and continue.
   *
   * @throws RingMQError  QUEUE_FULL if too many topics have limits
   */
  setLimits(topic: string, limits: StoredLimits): Promise<void>
  /** Returns the limits of a topic; `{}` if it has none. */
  limits(topic: string): Promise<StoredLimits>
}

/** The description of a schedule that the queue passes to its storage. */
export interface NewSchedule {
  /** The schedule's name, which is unique within the topic of its job. */
  readonly name: string
  /** The job that each run puts. */
  readonly job: Omit<NewJob, 'delayMs' | 'uniqueId' | 'mustMatch' | 'debounceId' | 'trace'>
  /**
   * Makes the job the root of a flow. `descendants` lists the other jobs in the order that `putFlow` takes. Only a
   * storage that implements `ScheduleControlStorage` receives it.
   */
  readonly flow?:
    { readonly descendants: readonly NewFlowJob[], readonly onChildFailure: ChildFailurePolicy } |
    undefined
  readonly timing: Timing
}

/** The information that a storage returns about each schedule. */
export interface JobScheduleInfo {
  readonly name: string
  readonly topic: string
  readonly timing: Timing
  /** When the schedule runs next, in milliseconds since 1970. If paused, when it would run if it were resumed now. */
  readonly nextTickMs: number
  /** How many scheduled runs were skipped, because they were too late or the previous run had not ended. */
  readonly droppedTicks: number
  /** The job that the schedule has put last, and the planned time of that run if it is known. */
  readonly lastRun?: { readonly jobId: number, readonly tickMs?: number | undefined } | undefined
  /** True while the schedule is paused. */
  readonly isPaused?: boolean | undefined
  /** The user who last set the schedule, if broker security was on. Each run uses that user's rights and quota. */
  readonly owner?: string | undefined
  /** Why the schedule is suspended, such as `its owner User:shop was deleted`. It is absent otherwise. */
  readonly suspension?: string | undefined
}

/**
 * Schedules, which put a job at each tick, which is the planned time of a run.
 *
 * - A sweep of the job's topic ticks the schedule, by the storage's clock. Advancing the next tick and putting the job
 *   are one atomic change, so each tick runs once, however many processes sweep.
 * - The job of a tick has the `uniqueId` `NAME@TICK`. If that is taken, the tick only advances the schedule.
 *   The job and its descendants are returned with `schedule`, unlike one that a program has put with such a `uniqueId`.
 * - With `overlap: 'skip'`, a tick that falls due while a job of the last run can still run is dropped. The ticks of an
 *   outage wait for that run and for each other instead, and their lateness is judged when the outage ends.
 * - With `overlap: 'wait'`, all ticks wait in that way, and their lateness is judged again at each new tick.
 * - A name belongs to its topic. The same name in another topic is another schedule.
 * - While the storage is full, ticks wait, and count as missed once they are later than the window.
 */
export interface ScheduleStorage {
  /**
   * Creates or replaces a schedule. If its run times are unchanged, the next run stays as planned, even if it is
   * overdue. If they have changed, only the newest overdue run stays due. The last run and the count of dropped runs
   * are kept in both cases.
   *
   * @throws RingMQError  QUEUE_FULL if there are too many schedules
   */
  setSchedule(schedule: NewSchedule): Promise<void>
  /**
   * Deletes a schedule. The jobs that it has put stay.
   *
   * @returns false if there is no such schedule
   * @throws RingMQError  INVALID_ARGUMENT if no topic is given, and several have a schedule with this name
   */
  deleteSchedule(name: string, topic?: string): Promise<boolean>
  /** Returns all schedules, in any order. */
  listSchedules(): Promise<JobScheduleInfo[]>
}
