/**
 * The leader's index of the rows that are schedules, by name and by next tick. The rows hold all state. The index
 * refers to them by id, so the store may renumber them.
 *
 * A schedule is *held* while the leader works on it, and is then not in the heap. Only the leader writes these rows, so
 * reading a row again at each release keeps the index current.
 */
import { Heap, type HeapItem } from '../../../base/collections/heap.ts'
import { isAhead, type Position, Timetable } from '../../../base/timing/timetable.ts'
import { timingOfRule } from '../../../base/timing/timing.ts'
import { type Rows, RowState } from '../../../pending/rows.ts'
import type { ScheduleParts } from './parts.ts'

/** The ids of schedules are above all offsets and job ids, and above the ids of pauses and limits. */
const firstId = 2 ** 52 + 2 ** 51

export interface Schedule extends HeapItem {
  readonly name: string
  /** The rule that `timetable` was made from. Both are absent until the schedule has a row. */
  rule?: string
  timetable?: Timetable
  isHeld: boolean
}

export const positionOf = (rows: Rows, row: number): Position => ({
  dueMs: rows.due(row),
  utcOffsetMs: rows.optional.number(row, 'utcOffsetMs'),
  sinceMs: rows.optional.number(row, 'sinceMs')
})

export class ScheduleTable {
  readonly #parts: ScheduleParts
  readonly #byName = new Map<string, Schedule>()
  readonly #byDue = new Heap<Schedule>()
  #sortedNames: string[] | undefined
  #nextId = firstId

  constructor (parts: ScheduleParts) {
    this.#parts = parts
  }

  get count (): number {
    return this.#byName.size
  }
  /** The schedule that is due first, among those that are not held. Its `rank` is the due time. */
  get first (): Schedule | undefined {
    return this.#byDue.first
  }
  get sortedNames (): readonly string[] {
    this.#sortedNames ??= [...this.#byName.keys()].sort()
    return this.#sortedNames
  }

  /** Finds the schedules that earlier leaders have stored. */
  load (): void {
    const { rows } = this.#parts.store()
    for (let row = 0; row < rows.end && this.count < rows.countIn(RowState.schedule); row++) {
      if (rows.state(row) === RowState.schedule) this.release(this.add(rows.optional.text(row, 'name'), rows.id(row)))
    }
  }

  find (name: string): Schedule | undefined {
    return this.#byName.get(name)
  }
  /** Returns -1 until a new schedule is committed, and after it was deleted. */
  rowOf ({ id }: Schedule): number {
    return this.#parts.store().rows.find(id)
  }

  /** Adds a schedule that is held. */
  add (name: string, id = this.#nextId): Schedule {
    const schedule = { id, name, rank: 0, place: 0, isHeld: true }
    this.#nextId = Math.max(this.#nextId, id + 1)
    this.#byName.set(name, schedule)
    this.#sortedNames = undefined
    return schedule
  }

  hold (schedule: Schedule): void {
    schedule.isHeld = true
    this.#byDue.remove(schedule)
  }

  /** Orders a held schedule by its row's next tick, or forgets it if the row is gone. */
  release (schedule: Schedule, notBeforeMs = 0): void {
    const { rows } = this.#parts.store()
    const row = this.rowOf(schedule)
    if (row === -1) {
      this.#byName.delete(schedule.name)
      this.#sortedNames = undefined
      return
    }
    const rule = rows.optional.text(row, 'rule')
    if (rule !== schedule.rule) this.#follow(schedule, rule)
    this.#queue(schedule, Math.max(rows.due(row), notBeforeMs))
  }

  /** Makes the schedules due whose next tick was computed by a clock that was far ahead. */
  checkClock (dateMs: number): void {
    const { rows } = this.#parts.store()
    for (const schedule of this.#byName.values()) {
      if (schedule.isHeld || !isAhead(positionOf(rows, this.rowOf(schedule)), dateMs)) continue
      this.hold(schedule)
      this.#queue(schedule, dateMs)
    }
  }

  #queue (schedule: Schedule, dueMs: number): void {
    schedule.isHeld = false
    schedule.rank = dueMs
    this.#byDue.add(schedule)
  }

  #follow (schedule: Schedule, rule: string): void {
    const { zones, events } = this.#parts
    const { lacksZone, timing } = schedule.timetable = new Timetable(timingOfRule(rule), zones)
    schedule.rule = rule
    if (!lacksZone) return
    events.warn(
      schedule.name,
      `this broker does not know the time zone ${timing.timeZone}, and keeps the last UTC offset; update Node.js`
    )
  }
}
