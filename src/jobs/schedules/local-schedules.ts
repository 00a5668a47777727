/** The schedules of the storages whose calls are synchronous and atomic: memory and SQLite. */
import type { ScheduledJobs } from '../../protocol/domain/scheduled-jobs.ts'
import { afterRun, planTrigger } from '../../protocol/domain/schedules/progression.ts'
import { schedulesMax } from '../../protocol/domain/schedules/timing.ts'
import { canRun, type JobNode, type JobNodes } from '../storage/flow-rules.ts'
import type { StoredSchedule } from '../storage/storage-control.ts'
import type { NewFlowJob, NewSchedule, JobScheduleInfo } from '../storage/storage-features.ts'
import { freeId } from './rows.ts'
import {
  chosen,
  jobsOf,
  newSchedule,
  type Schedule,
  seenSchedule,
  type Template,
  templateOf,
  tooManySchedules,
  withJobs,
  withPause
} from './schedule.ts'
import { runOf, sweepStepsMax, Ticking } from './ticking.ts'

export interface ScheduleStore {
  /** The time of the wall clock. */
  readonly nowMs: number
  readonly count: number
  readonly nodes: JobNodes<JobNode>
  /** The earliest next run of the schedules that are not paused, or Infinity. It is read only while none is due. */
  readonly nextTickMs: number
  all(): Schedule[]
  get(id: string): Schedule | undefined
  /**
   * Returns the schedules with this name. If `topic` is given, it may leave out those of other topics, except for the
   * schedule that uses the plain name as its id.
   */
  named(name: string, topic?: string): Schedule[]
  /** Returns a page of ids of schedules that are due, or that need a new run time because the clock was set back. */
  due(offset: number): string[]
  /** Returns the job that the schedule puts. Its body is a copy, which the caller may keep. */
  template(schedule: Schedule): Template
  /** Creates or replaces a schedule. @throws RingMQError  QUEUE_FULL, before any change */
  set(schedule: Schedule, template: Template): void
  update(schedule: Schedule): void
  delete(schedule: Schedule): void
  /**
   * Puts the jobs of one run. Returns the root job's id, or undefined if a job already has its idempotency key.
   * @throws RingMQError  QUEUE_FULL, before any change
   */
  put(run: ScheduledJobs<NewFlowJob>): number | undefined
}

/** The longest pause between checks of the schedules, because the wall clock may be changed while a timer runs. */
const clockCheckMs = 60_000

export class LocalSchedules {
  readonly #store: ScheduleStore
  readonly #ticking = new Ticking()

  constructor (store: ScheduleStore) {
    this.#store = store
  }

  set (given: NewSchedule): void {
    const store = this.#store
    const { name, job: { topic } } = given
    const near = store.named(name, topic)
    const [before] = chosen(near, topic)
    if (before === undefined && store.count >= schedulesMax) throw tooManySchedules()
    store.set(newSchedule(before?.id ?? freeId(name, topic, near), given, store.nowMs, before), templateOf(given))
  }

  delete (name: string, topic: string | undefined): boolean {
    const found = this.#chosen(name, topic)
    for (const schedule of found) this.#store.delete(schedule)
    return found.length > 0
  }

  list (): JobScheduleInfo[] {
    return this.#store.all().map(schedule => seenSchedule(schedule, this.#store.nowMs))
  }

  find (name: string, topic: string | undefined): StoredSchedule | undefined {
    const [found] = this.#chosen(name, topic)
    return found && withJobs(seenSchedule(found, this.#store.nowMs), jobsOf(found, this.#store.template(found)))
  }

  setPaused (name: string, topic: string | undefined, isPaused: boolean): boolean {
    const [found] = this.#chosen(name, topic)
    if (found !== undefined) this.#store.update(withPause(found, this.#store.nowMs, isPaused))
    return found !== undefined
  }

  trigger (name: string, topic: string | undefined): number | undefined {
    const store = this.#store
    const [found] = this.#chosen(name, topic)
    if (found === undefined) return undefined
    // A run's idempotency key contains its time. If a stored job already has that key, retry a millisecond later.
    for (let notBeforeMs = 0;;) {
      const plan = planTrigger(found.table, found, {
        nowMs: store.nowMs,
        isRunning: this.#isRunning(found),
        notBeforeMs
      })
      const run = store.put(runOf(found, store.template(found), plan.tickMs))
      notBeforeMs = plan.tickMs + 1
      if (run === undefined) continue
      store.update({ ...found, ...afterRun(plan, run) })
      return run
    }
  }

  /** Runs a limited number of due schedules. Returns the milliseconds until the next call is needed. */
  tick (): number {
    const store = this.#store
    try {
      for (let left = sweepStepsMax; left > 0;) {
        const changes = store.due(this.#ticking.offset('')).map(id => this.#step(store.get(id)))
        const pauseMs = this.#ticking.turnPage('', changes)
        if (pauseMs > 0) return pauseMs < Infinity ? pauseMs : this.#idleMs()
        left -= changes.length
      }
      return 0
    } catch (error) {
      return this.#ticking.failed(error)
    }
  }

  #idleMs (): number {
    const { nextTickMs, nowMs } = this.#store
    return nextTickMs === Infinity ? Infinity : Math.min(clockCheckMs, nextTickMs - nowMs)
  }

  /** Advances one due schedule, and puts its job if it should run. Returns whether the schedule has changed. */
  #step (schedule: Schedule | undefined): boolean {
    const store = this.#store
    if (schedule === undefined) return false
    const plan = this.#ticking.plan(schedule, store.nowMs, this.#isRunning(schedule))
    if (plan === undefined) return false
    const { id, name, topic } = schedule
    if (id !== name && store.get(name)?.topic === topic) store.delete(schedule)
    else {
      const { tickMs } = plan
      const run = tickMs === undefined ? undefined : store.put(runOf(schedule, store.template(schedule), tickMs))
      store.update({ ...schedule, ...afterRun(plan, run) })
    }
    return true
  }

  #chosen (name: string, topic: string | undefined): Schedule[] {
    return chosen(this.#store.named(name, topic), topic)
  }

  #isRunning ({ lastRun, topic }: Schedule): boolean {
    const { nodes } = this.#store
    const job = nodes.node(lastRun)
    return job?.topic === topic && canRun(nodes, job)
  }
}
