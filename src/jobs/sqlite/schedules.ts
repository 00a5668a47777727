/**
 * The schedules in a SQLite file. Whichever process sweeps first takes a step, in the transaction that puts its job.
 */
import { bufferOf } from '../../base/buffers.ts'
import { aheadMsMax, type Position, Timetable } from '../../base/timing/timetable.ts'
import { ruleOf, schedulesMax, timingOfRule } from '../../base/timing/timing.ts'
import type { SQLiteFile } from './file.ts'
import type { SQLiteJobs } from './jobs.ts'
import type { SQLiteNodes } from './nodes.ts'
import type { NewSchedule, SeenSchedule } from '../storage-features.ts'
import { clockCheckMs, fullRetryMs, step, sweepStepsMax, tooManySchedules } from '../ticking.ts'

interface Row extends Position {
  readonly name: string
  readonly rule: string
  readonly lastRun: number
  readonly droppedTicks: number
  readonly topic: string
}

interface JobRow {
  readonly priority: number
  readonly ttrMs: number
  readonly key: string | null
  readonly keepMs: number | null
  readonly body: Uint8Array
}

const selection = `
  SELECT name, rule, due_ms AS dueMs, utc_offset_ms AS utcOffsetMs, since_ms AS sinceMs, last_run AS lastRun,
    dropped_ticks AS droppedTicks, topic
  FROM ringmq_schedules`

export class SQLiteSchedules {
  readonly #file: SQLiteFile
  readonly #jobs: SQLiteJobs
  readonly #nodes: SQLiteNodes

  constructor (file: SQLiteFile, jobs: SQLiteJobs, nodes: SQLiteNodes) {
    this.#file = file
    this.#jobs = jobs
    this.#nodes = nodes
  }

  /** A full file still lets a schedule be replaced, so that a program can start and work off the backlog. */
  set ({ name, job, timing }: NewSchedule, checkCapacity: () => void): void {
    const before = this.#file.hasFeatures ? this.#file.get<Row>(`${selection} WHERE name = ?`, name) : undefined
    if (before === undefined) {
      checkCapacity()
      this.#file.requireFeatures()
      const { count } = this.#file.get<{ count: number }>('SELECT count(*) AS count FROM ringmq_schedules')!
      if (count >= schedulesMax) throw tooManySchedules()
    }
    const previous = before && { timing: timingOfRule(before.rule), position: before }
    const { dueMs, utcOffsetMs, sinceMs } = new Timetable(timing).start(this.#jobs.nowMs, previous)
    const progression = [dueMs, utcOffsetMs, sinceMs, before?.lastRun ?? 0, before?.droppedTicks ?? 0]
    const template = [job.topic, job.priority, job.ttrMs, job.key ?? null, job.keepMs ?? null, job.body]
    const sql = 'REPLACE INTO ringmq_schedules VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)'
    this.#file.run(sql, name, ruleOf(timing), ...progression, ...template)
  }

  delete (name: string): boolean {
    return this.#file.run('DELETE FROM ringmq_schedules WHERE name = ?', name) === 1
  }

  list (): SeenSchedule[] {
    return this.#file.all<Row>(selection).map(({ name, topic, rule, dueMs, droppedTicks }) => (
      { name, topic, timing: timingOfRule(rule), nextTickMs: dueMs, droppedTicks }
    ))
  }

  /** @returns the milliseconds until the next call is needed */
  tick (hasCapacity: () => boolean): number {
    const { nowMs } = this.#jobs
    for (let left = sweepStepsMax; left > 0; left--) {
      const first = this.#file.get<Row>(`${selection} ORDER BY due_ms LIMIT 1`)
      if (first === undefined) return Infinity
      const due = first.dueMs <= nowMs
        ? first
        : this.#file.get<Row>(`${selection} WHERE since_ms > ? LIMIT 1`, nowMs + aheadMsMax)
      if (due === undefined) return Math.min(clockCheckMs, first.dueMs - nowMs)
      if (!hasCapacity()) return fullRetryMs
      this.#step(due)
    }
    return 0
  }

  #step (row: Row): void {
    const { name, rule } = row
    const before = { ...row, position: row }
    const { position, lastRun, droppedTicks } = step(name, timingOfRule(rule), before, this.#jobs.nowMs, {
      topic: row.topic,
      find: id => this.#nodes.node(id),
      put: uniqueId => this.#put(row, uniqueId)
    })
    const sql = `
      UPDATE ringmq_schedules SET due_ms = ?, utc_offset_ms = ?, since_ms = ?, last_run = ?, dropped_ticks = ?
      WHERE name = ?`
    this.#file.run(sql, position.dueMs, position.utcOffsetMs, position.sinceMs, lastRun, droppedTicks, name)
  }

  #put ({ name, topic }: Row, uniqueId: string): number | undefined {
    const sql = 'SELECT priority, ttr_ms AS ttrMs, key, keep_ms AS keepMs, body FROM ringmq_schedules WHERE name = ?'
    const { priority, ttrMs, key, keepMs, body } = this.#file.get<JobRow>(sql, name)!
    const options = { key: key ?? undefined, keepMs: keepMs ?? undefined }
    const job = { topic, body: bufferOf(body), priority, delayMs: 0, ttrMs, uniqueId, ...options }
    if (this.#nodes.holderOf(job) !== undefined) return undefined
    const id = this.#nodes.insert(job)
    this.#file.run('UPDATE {jobs} SET is_run = 1 WHERE id = ?', id)
    return id
  }
}
