/** The schedules of a storage in memory. They follow the wall clock, unlike its jobs. */
import { Heap, type HeapItem } from '../../base/collections/heap.ts'
import { isAhead, isDue, Timetable } from '../../base/timing/timetable.ts'
import { schedulesMax } from '../../base/timing/timing.ts'
import { bytesOf, type MemoryJobs } from './jobs.ts'
import type { NewSchedule, SeenSchedule } from '../storage-features.ts'
import { clockCheckMs, fullRetryMs, type Progression, step, sweepStepsMax, tooManySchedules } from '../ticking.ts'

/** A schedule in the heap, with its next tick as the rank. */
interface Schedule extends NewSchedule, HeapItem {
  progression: Progression
}

export class MemorySchedules {
  readonly #jobs: MemoryJobs
  readonly #byName = new Map<string, Schedule>()
  readonly #order = new Heap<Schedule>()
  /** No schedule's position was computed after this time. */
  #sinceMs = 0
  #lastId = 0

  constructor (jobs: MemoryJobs) {
    this.#jobs = jobs
  }

  /** Returns how much more memory the storage needs if this schedule is set. */
  growth ({ name, job }: NewSchedule): number {
    const before = this.#byName.get(name)
    return bytesOf(job) - (before === undefined ? 0 : bytesOf(before.job))
  }

  set ({ name, job, timing }: NewSchedule, nowMs: number): void {
    const before = this.#byName.get(name)
    if (before === undefined && this.#byName.size >= schedulesMax) throw tooManySchedules()
    const position = new Timetable(timing).start(nowMs, before && { timing: before.timing, ...before.progression })
    const progression = { lastRun: 0, droppedTicks: 0, ...before?.progression, position }
    const copy = { ...job, body: Buffer.from(job.body) }
    const schedule = { name, job: copy, timing, progression, id: ++this.#lastId, rank: 0, place: 0 }
    this.delete(name)
    this.#byName.set(name, schedule)
    this.#jobs.charge(bytesOf(job))
    this.#add(schedule)
  }

  delete (name: string): boolean {
    const schedule = this.#byName.get(name)
    if (schedule === undefined) return false
    this.#order.remove(schedule)
    this.#jobs.charge(-bytesOf(schedule.job))
    return this.#byName.delete(name)
  }

  list (): SeenSchedule[] {
    return [...this.#byName.values()].map(({ name, job: { topic }, timing, rank, progression: { droppedTicks } }) => (
      { name, topic, timing, nextTickMs: rank, droppedTicks }
    ))
  }

  /** @returns the milliseconds until the next call is needed */
  tick (nowMs: number): number {
    for (let left = sweepStepsMax; left > 0; left--) {
      const schedule = this.#firstAhead(nowMs) ?? this.#order.first
      if (schedule === undefined) return Infinity
      if (!isDue(schedule.progression.position, nowMs)) return Math.min(clockCheckMs, schedule.rank - nowMs)
      if (!this.#jobs.hasCapacity(bytesOf(schedule.job))) return fullRetryMs
      this.#step(schedule, nowMs)
    }
    return 0
  }

  #firstAhead (nowMs: number): Schedule | undefined {
    if (!isAhead({ sinceMs: this.#sinceMs }, nowMs)) return undefined
    const found = this.#byName.values().find(({ progression }) => isAhead(progression.position, nowMs))
    if (found === undefined) {
      this.#sinceMs = Math.max(0, ...this.#byName.values().map(({ progression }) => progression.position.sinceMs))
    }
    return found
  }

  #step (schedule: Schedule, nowMs: number): void {
    this.#order.remove(schedule)
    schedule.progression = step(schedule.name, schedule.timing, schedule.progression, nowMs, {
      topic: schedule.job.topic,
      find: id => this.#jobs.node(id),
      put: uniqueId => {
        const job = { ...schedule.job, delayMs: 0, uniqueId }
        if (this.#jobs.holderOf(job) !== undefined) return undefined
        const row = this.#jobs.insert(job)
        this.#jobs.markRun(row)
        return row.id
      }
    })
    this.#add(schedule)
  }

  #add (schedule: Schedule): void {
    const { dueMs, sinceMs } = schedule.progression.position
    schedule.rank = dueMs
    this.#order.add(schedule)
    this.#sinceMs = Math.max(this.#sinceMs, sinceMs)
  }
}
