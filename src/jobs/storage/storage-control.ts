/** The optional features with which programs control jobs and schedules after they have put them. */
import type { NewJob } from './new-job.ts'
import type { ChildFailurePolicy, NewFlowJob, NewSchedule, JobScheduleInfo } from './storage-features.ts'
import type { JobState, JobInfo } from './stored-job.ts'

/** The result of a put. */
export interface AddedJob {
  readonly id: number
  /** False if the call has stored nothing, because the job with this id already had its `uniqueId`. */
  readonly isNew: boolean
}

/** What a cancellation has found. Only `cancelled` means that it has changed something. */
export type Cancellation = 'cancelled' | 'finished' | 'unknown'

/** One step of a search. */
export interface JobSearch {
  /** The text that a job's body or last error must contain, in upper or lower case. */
  readonly text: string
  /** Only jobs in this state match. Blocked jobs count as delayed. */
  readonly state?: JobState | undefined
  /** The cursor that the previous step has returned. */
  readonly cursor?: string | undefined
}

/** The matches of one step of a search, which may be none. */
export interface SearchPage {
  readonly jobs: JobInfo[]
  /** Where the search continues. It is omitted at the end. */
  readonly cursor?: string | undefined
}

/**
 * Control of jobs. A storage with this feature also has flows, and it implements these options:
 *
 * - A put with a `debounceId` always stores a new job. In the same atomic change, it cancels the topic's delayed, ready
 *   or blocked job with that id. While a job with the id is reserved, the new one is blocked, and its delay counts from
 *   the put. If that reservation is released or expires, its job is cancelled in favour of the blocked one. A job loses
 *   its debounce id when it is buried or finishes.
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
  /** Returns the id of the job that holds this `uniqueId`, which may be finished. */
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
  /** Returns up to `count` blocked jobs that have a buried descendant, and at least one if any exists. */
  failed(topic: string, count: number): Promise<JobInfo[]>
  /**
   * Examines some of a topic's unfinished jobs: about 1,000 or 4 MiB, so that it holds up no other call. A job that
   * matches during all steps of a search is returned at least once, in any order.
   */
  search(topic: string, search: JobSearch): Promise<SearchPage>
}

/** A schedule with what it puts. */
export interface StoredSchedule extends JobScheduleInfo, NewSchedule {}

/**
 * Control of schedules. A storage with this feature also has schedules and flows, and its schedules can put flows.
 * Without a `topic`, each method takes the only schedule with the name, and fails with `INVALID_ARGUMENT` if there are
 * several.
 */
export interface ScheduleControlStorage {
  /** Returns a schedule with its job. */
  findSchedule(name: string, topic?: string): Promise<StoredSchedule | undefined>
  /**
   * Pauses or resumes a schedule. The ticks during a pause neither run later nor count as dropped. A schedule that is
   * set again stays paused, so that a deployment does not undo an operator's decision. Ticks that are overdue when the
   * pause begins count as dropped.
   *
   * @returns false if there is no such schedule
   */
  setSchedulePaused(name: string, topic: string | undefined, isPaused: boolean): Promise<boolean>
  /**
   * Puts a schedule's job now, even if the schedule is paused or its last run has not ended. The job becomes the last
   * run, and the next tick stays.
   *
   * @returns the job's id, or undefined if there is no such schedule
   */
  triggerSchedule(name: string, topic?: string): Promise<number | undefined>
}
