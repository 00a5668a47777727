/** The optional features with which programs control jobs and schedules after they have put them. */
import type { RecordState } from '../../protocol/domain/record-states.ts'
import type { NewJob } from './new-job.ts'
import type { ChildFailurePolicy, NewFlowJob, NewSchedule, JobScheduleInfo } from './storage-features.ts'
import type { StoredRecord } from './stored-job.ts'

/** The result of a put. */
export interface AddedJob {
  readonly id: number
  /** False if the call stored nothing, because a job with the same idempotency key exists. `id` is that job's id. */
  readonly isNew: boolean
}

/** The result of cancelling a job. With `finished` (it had already ended) or `unknown`, nothing has changed. */
export type Cancellation = 'cancelled' | 'finished' | 'unknown'

/** A request for one page of a topic's jobs. A job must meet all conditions that are given. */
export interface JobSearch {
  /** The text that a job's body or last error must contain, in upper or lower case. */
  readonly text?: string | undefined
  /** The job's exact state. So `delayed` leaves out the blocked jobs, and `failed` the buried ones. */
  readonly state?: RecordState | undefined
  /** The job's fairness key. Only a storage with limits receives it. */
  readonly key?: string | undefined
  /** Whether finished jobs that are kept can match too, with any `state` or none; false by default. */
  readonly withFinished?: boolean | undefined
  /** The cursor from the previous page. It is omitted for the first page. */
  readonly cursor?: string | undefined
}

/** One page of the results of a search. It may be empty even if more pages follow. */
export interface SearchPage {
  readonly jobs: StoredRecord[]
  /** Where the search continues. It is omitted at the end. */
  readonly cursor?: string | undefined
}

/**
 * Cancelling, pausing and searching jobs. A storage with this feature also supports flows, and follows these rules:
 *
 * - A put with a `debounceId` always stores a new job. In the same atomic change, it cancels the topic's delayed,
 *   ready, blocked or buried job with that id. The new job takes a waiting one's place in the order of ready jobs, so
 *   that further puts cannot starve it. While a job with the id is reserved, the new one is blocked, and its delay
 *   counts from the put. If that reservation is released, buried or expires, its job is cancelled in favour of the
 *   blocked one. So an older revision never runs after a newer one. A job holds its debounce id until it finishes.
 * - A job with `keepFailedMs` is cancelled, as by `cancel`, once it has been buried for that long. A sweep of its topic
 *   does that at once, and sweeps of other topics do it eventually. A kick ends the period, and the next burial starts
 *   a new one.
 * - If a storage repeats a request by itself, the call still takes effect once and returns the first result, even if
 *   its jobs have ended meanwhile. A repeated put may be cancelled at once, in favour of a newer one with its debounce
 *   id.
 */
export interface ControlStorage {
  /** Stores jobs as `put` does, and says for each whether it is new. */
  add(jobs: readonly NewJob[]): Promise<AddedJob[]>
  /** Stores a flow as `putFlow` does, and says whether its root is new. */
  addFlow(jobs: readonly NewFlowJob[], onChildFailure: ChildFailurePolicy): Promise<AddedJob>
  /**
   * Cancels an unfinished job in any state. The cancellation spreads through a flow as a deletion does, but it also
   * ends the reservations that it reaches: their tokens change nothing any more, and their jobs are cancelled. A job
   * without `keepMs` that no flow needs is removed, so its status is `unknown`. It works while the storage is full.
   */
  cancel(id: number): Promise<Cancellation>
  /** Returns the id of the job with this idempotency key, even if it has finished and only its result is kept. */
  findId(topic: string, uniqueId: string): Promise<number | undefined>
  /**
   * Pauses or resumes a topic, which need not have jobs. A pause is durable and has no end. Claims pass over a paused
   * topic, and everything else continues.
   *
   * @throws RingMQError  QUEUE_FULL if 10,000 topics are paused
   */
  setPaused(topic: string, isPaused: boolean): Promise<void>
  /** Returns whether a topic is paused. */
  isPaused(topic: string): Promise<boolean>
  /**
   * Returns one page of a search. It examines about 1,000 jobs or 4 MiB, so that it holds up no other call, and its
   * cost does not grow with the number of stored jobs. A `key` or `state` with few jobs needs few pages. A job that
   * matches throughout the search is returned on one page, by ascending id if the storage can do that cheaply.
   */
  search(topic: string, search: JobSearch): Promise<SearchPage>
}

/** A schedule, together with the job or flow that it puts at each run. */
export interface StoredSchedule extends JobScheduleInfo, NewSchedule {}

/**
 * Reading, pausing and triggering schedules. A storage with this feature also has schedules and flows, and its
 * schedules can put flows. Without a `topic`, each method takes the only schedule with the name, and fails with
 * `INVALID_ARGUMENT` if there are several.
 */
export interface ScheduleControlStorage {
  /** Returns a schedule with its job. */
  findSchedule(name: string, topic?: string): Promise<StoredSchedule | undefined>
  /**
   * Pauses or resumes a schedule. Runs that fall within a pause are neither made up later nor counted as dropped. A
   * schedule that is set again stays paused, so that a deployment does not undo an operator's decision. Runs that are
   * overdue when the pause begins count as dropped. With `overlap: 'wait'`, a pause drops nothing, and its runs are
   * made up as after an outage.
   *
   * @returns false if there is no such schedule
   */
  setSchedulePaused(name: string, topic: string | undefined, isPaused: boolean): Promise<boolean>
  /**
   * Puts a schedule's job now, even if the schedule is paused or its last run has not ended. The job counts as the last
   * run, and the time of the next run does not change.
   *
   * @returns the job's id, or undefined if there is no such schedule
   */
  triggerSchedule(name: string, topic?: string): Promise<number | undefined>
}
