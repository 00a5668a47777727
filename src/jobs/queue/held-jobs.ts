/** Tracks a queue's reserved jobs and running handlers, so that `close` can wait for both. */
import { BoundedSet } from '../../base/collections/bounded.ts'
import { programClock } from '../../base/host/program-time.ts'
import type { JobLease } from '../../client/jobs/job-lease.ts'
import { startProgramTimer } from '../../client/timers.ts'
import type { Job } from '../job.ts'
import type { Outcome } from '../storage/storage.ts'

export interface Hold {
  readonly job: Job
  /** The request that last reserved or renewed the job. */
  lease: JobLease
  /** When the reservation ends at the latest, by the monotonic clock. */
  deadlineMs: number
  /** Whether a task's handler is working on the job. If so, the task watches the deadline and removes this `Hold`. */
  hasHandler: boolean
  /** Whether user code got the job through `reserve` or `touch`, rather than through a task's handler. */
  isTaken: boolean
  /** How the worker last asked to end the job. It is sent again on close if the storage has not responded. */
  outcome: Outcome | undefined
  /** The outcome that the storage has confirmed. */
  stored?: Outcome
  /** Set if the storage has cancelled the job instead of releasing it, so that it will not run again. */
  isSuperseded?: boolean
  /** Tells the handler that the job was cancelled. */
  onCancelled: (() => void) | undefined
}

const cleanAtMin = 1000
const lapsedMax = 10_000

export class HeldJobs {
  /** The reserved jobs by id. A new reservation of a job replaces an earlier one, which must have expired. */
  readonly #holds = new Map<number, Hold>()
  /** The ids of jobs from `reserve` whose reservations have expired. Their workers may still complete them late. */
  readonly #lapsed = new BoundedSet<number>(lapsedMax)
  /** The number of running handlers. `#holds` cannot tell, because a handler may keep running after its job ends. */
  #handlers = 0
  /** When `#holds` reaches this size, the expired reservations of jobs that were never finished are removed. */
  #cleanAt = cleanAtMin
  #whenIdle: PromiseWithResolvers<void> | undefined

  get isIdle (): boolean {
    return this.#holds.size === 0 && this.#handlers === 0
  }

  /** Records that a job was reserved or touched just now. */
  hold (job: Job, lease: JobLease): void {
    const deadlineMs = programClock.monotonicMs() + job.ttrMs
    const hold = this.of(job) ??
      { job, lease, deadlineMs, hasHandler: false, isTaken: false, outcome: undefined, onCancelled: undefined }
    hold.lease = lease
    hold.deadlineMs = deadlineMs
    this.#holds.set(job.id, hold)
    this.#lapsed.delete(job.id)
    if (this.#holds.size >= this.#cleanAt) {
      this.#clean()
      this.#cleanAt = Math.max(cleanAtMin, 2 * this.#holds.size)
    }
  }

  /** Whether the reservation may have ended, so that the job must not start without a confirmation. */
  isDoubtful (job: Job): boolean {
    return this.of(job)?.lease.isDoubtful(job.ttrMs) ?? true
  }

  /** Records that user code has reserved or touched the job directly, rather than through a task's handler. */
  take (job: Job): void {
    const hold = this.of(job)
    if (hold?.hasHandler === false) hold.isTaken = true
  }

  of (job: Job): Hold | undefined {
    const hold = this.#holds.get(job.id)
    return hold?.job.token === job.token ? hold : undefined
  }

  byId (id: number): Hold | undefined {
    return this.#holds.get(id)
  }

  all (): Hold[] {
    return [...this.#holds.values()]
  }

  /** Returns the topics of the reservations that have not expired. */
  topics (): string[] {
    const now = programClock.monotonicMs()
    return [...new Set(this.all().filter(({ deadlineMs }) => deadlineMs > now).map(({ job }) => job.topic))]
  }

  /** Whether user code reserved the job directly and has not released or buried it, even if its TTR has expired. */
  isTaken (id: number): boolean {
    const hold = this.#holds.get(id)
    return hold === undefined ? this.#lapsed.has(id) : hold.isTaken && (hold.outcome?.to ?? 'deleted') === 'deleted'
  }

  /** Stops tracking a job whose reservation has ended, but remembers its id if user code may still complete it. */
  lapse (job: Job): void {
    if (this.of(job) === undefined) return
    const isTaken = this.isTaken(job.id)
    this.drop(job)
    if (isTaken) this.#lapsed.add(job.id)
  }

  drop (job: Job): void {
    this.#lapsed.delete(job.id)
    if (this.of(job) !== undefined) this.#holds.delete(job.id)
    if (this.isIdle) this.#wake()
  }

  /** Records that a handler is to run a job that is held. It must be followed by {@link endHandler}. */
  beginHandler (job: Job, onCancelled: () => void): Hold {
    this.#handlers++
    const hold = this.of(job)!
    hold.hasHandler = true
    hold.onCancelled = onCancelled
    return hold
  }

  endHandler (job: Job): void {
    this.#handlers--
    this.drop(job)
  }

  /** Counts a listener as a running handler until `ended` resolves. */
  async countUntil (ended: Promise<unknown>): Promise<void> {
    this.#handlers++
    await ended
    this.#handlers--
    if (this.isIdle) this.#wake()
  }

  /** Resolves when no handler runs, and every job is finished or has expired. */
  async idle (): Promise<void> {
    // This loops because a worker may have extended its reservation by the time the timer fires.
    for (this.#clean(); !this.isIdle; this.#clean()) {
      const lastMs = this.all().reduce((last, hold) => hold.hasHandler ? last : Math.max(last, hold.deadlineMs), 0)
      const leftMs = Math.ceil(lastMs - programClock.monotonicMs())
      const cancel = lastMs === 0 ? undefined : startProgramTimer(leftMs, () => this.#wake())
      await (this.#whenIdle ??= Promise.withResolvers()).promise
      cancel?.()
    }
  }

  #wake (): void {
    this.#whenIdle?.resolve()
    this.#whenIdle = undefined
  }

  #clean (): void {
    const now = programClock.monotonicMs()
    for (const hold of this.#holds.values()) if (!hold.hasHandler && hold.deadlineMs <= now) this.lapse(hold.job)
  }
}
