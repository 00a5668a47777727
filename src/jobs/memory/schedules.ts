/** The schedules of a storage in memory. They follow the wall clock, unlike its jobs. */
import type { Clock } from '../../base/clock.ts'
import { Heap, type HeapItem } from '../../base/collections/heap.ts'
import type { ScheduledJobs } from '../../protocol/domain/scheduled-jobs.ts'
import { skewMsMax } from '../../protocol/domain/schedules/timetable.ts'
import type { ScheduleStore } from '../schedules/local-schedules.ts'
import type { Schedule, Template } from '../schedules/schedule.ts'
import { sweepStepsMax } from '../schedules/ticking.ts'
import type { NewFlowJob } from '../storage/storage-features.ts'
import { bytesOf, type MemoryJobs } from './jobs.ts'

/** A schedule in the heap. The sort key `rank` is the time of the next run, or Infinity if the schedule is paused. */
interface Entry extends HeapItem {
  schedule: Schedule
  readonly template: Template
}

export class MemorySchedules implements ScheduleStore {
  readonly nodes: MemoryJobs
  readonly #clock: Clock
  readonly #checkCapacity: (bytes: number) => void
  readonly #byId = new Map<string, Entry>()
  readonly #byName = new Map<string, Map<string, Entry>>()
  /** The schedules that need processing now. All others wait in the heap `#later`. */
  readonly #due = new Set<Entry>()
  readonly #later = new Heap<Entry>()
  /** The latest time at which a run in `#later` was planned. If the clock shows less, it has been set back. */
  #sinceMs = 0
  #lastId = 0

  constructor (jobs: MemoryJobs, clock: Clock, checkCapacity: (bytes: number) => void) {
    this.nodes = jobs
    this.#clock = clock
    this.#checkCapacity = checkCapacity
  }

  get nowMs (): number {
    return Math.floor(this.#clock.wallMs())
  }
  get count (): number {
    return this.#byId.size
  }
  get nextTickMs (): number {
    return this.#later.first?.rank ?? Infinity
  }

  all (): Schedule[] {
    return [...this.#byId.values()].map(({ schedule }) => schedule)
  }

  get (id: string): Schedule | undefined {
    return this.#byId.get(id)?.schedule
  }

  named (name: string, topic?: string): Schedule[] {
    const byTopic = this.#byName.get(name)
    const entries = new Set(topic === undefined ? byTopic?.values() : [this.#byId.get(name), byTopic?.get(topic)])
    return [...entries].flatMap(entry => entry?.schedule ?? [])
  }

  due (offset: number): string[] {
    const { nowMs } = this
    if (this.#sinceMs > nowMs + skewMsMax) {
      this.#sinceMs = 0
      for (const entry of this.#byId.values()) this.#place(entry, nowMs)
    }
    while (this.nextTickMs <= nowMs) this.#place(this.#later.first!, nowMs)
    const page = this.#due.values().drop(offset).take(sweepStepsMax).toArray()
    // After the clock was set back, `#due` may also hold schedules whose next run is in the future. Check these again,
    // so that they return to `#later` once the clock has caught up.
    for (const entry of page) if (entry.rank > nowMs) this.#place(entry, nowMs)
    return page.map(({ schedule }) => schedule.id)
  }

  template ({ id }: Schedule): Template {
    return copyOf(this.#byId.get(id)!.template)
  }

  set (schedule: Schedule, template: Template): void {
    const { id, name, topic } = schedule
    const before = this.#byId.get(id)
    const growth = bytesOf(template) - (before === undefined ? 0 : bytesOf(before.template))
    if (growth > 0) this.#checkCapacity(growth)
    if (before !== undefined) this.delete(before.schedule)
    const entry = { schedule, template: copyOf(template), id: ++this.#lastId, rank: 0, place: 0 }
    this.#byId.set(id, entry)
    this.#byName.set(name, (this.#byName.get(name) ?? new Map<string, Entry>()).set(topic, entry))
    this.nodes.charge(bytesOf(template))
    this.#due.add(entry)
    this.#place(entry, this.nowMs)
  }

  update (schedule: Schedule): void {
    this.#place(Object.assign(this.#byId.get(schedule.id)!, { schedule }), this.nowMs)
  }

  delete ({ id, name, topic }: Schedule): void {
    const [entry, byTopic] = [this.#byId.get(id)!, this.#byName.get(name)!]
    if (!this.#due.delete(entry)) this.#later.remove(entry)
    this.nodes.charge(-bytesOf(entry.template))
    this.#byId.delete(id)
    byTopic.delete(topic)
    if (byTopic.size === 0) this.#byName.delete(name)
  }

  put ({ jobs, onChildFailure }: ScheduledJobs<NewFlowJob>): number | undefined {
    this.#checkCapacity(jobs.reduce((sum, job) => sum + bytesOf(job, onChildFailure !== undefined), 0))
    if (this.nodes.findUnique(jobs.at(-1)!) !== undefined) return undefined
    const id = onChildFailure === undefined
      ? this.nodes.insert(jobs[0]!).id
      : this.nodes.insertFlow(jobs, onChildFailure)
    this.nodes.markRun(this.nodes.record(id)!)
    return id
  }

  #place (entry: Entry, nowMs: number): void {
    const { isPaused, position } = entry.schedule
    const sinceMs = isPaused ? 0 : position.sinceMs
    if (!this.#due.has(entry)) this.#later.remove(entry)
    entry.rank = isPaused ? Infinity : position.dueMs
    if (entry.rank <= nowMs || sinceMs > nowMs + skewMsMax) this.#due.add(entry)
    else {
      this.#due.delete(entry)
      this.#later.add(entry)
      this.#sinceMs = Math.max(this.#sinceMs, sinceMs)
    }
  }
}

const copyOf = (template: Template): Template => ({ ...template, body: Buffer.from(template.body) })
