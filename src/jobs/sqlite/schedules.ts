/**
 * The schedules in a SQLite file. The first process to find one due advances it and puts its job in one transaction.
 */
import { bufferOf } from '../../base/buffers.ts'
import type { ScheduledJobs } from '../../protocol/domain/scheduled-jobs.ts'
import type { ScheduleStore } from '../schedules/local-schedules.ts'
import { hashedIdRange, dueRanges, rowOf, scheduleOf, type ScheduleRow, hidingOffsetMs } from '../schedules/rows.ts'
import type { Schedule, Template } from '../schedules/schedule.ts'
import { sweepStepsMax } from '../schedules/ticking.ts'
import type { NewFlowJob } from '../storage/storage-features.ts'
import type { SQLiteFile } from './file.ts'
import type { SQLiteJobs } from './jobs.ts'
import type { SQLiteNodes } from './nodes.ts'

interface TemplateRow {
  readonly priority: number
  readonly ttrMs: number
  readonly key: string | null
  readonly keepMs: number | null
  readonly body: Uint8Array
}

const selection = `
  SELECT name AS id, rule, due_ms AS dueMs, utc_offset_ms AS utcOffsetMs, since_ms AS sinceMs, last_run AS lastRun,
    dropped_ticks AS droppedTicks, topic
  FROM ringmq_schedules`
const dueSelections = dueRanges('?').map(([time, from, to]) =>
  `SELECT name FROM ringmq_schedules WHERE ${time}_ms BETWEEN ${from} AND ${to}`
)
const duePage = `${dueSelections.join(' UNION ALL ')} LIMIT ${sweepStepsMax} OFFSET ?`

export class SQLiteSchedules implements ScheduleStore {
  readonly nodes: SQLiteNodes
  readonly #file: SQLiteFile
  readonly #jobs: SQLiteJobs
  readonly #checkCapacity: () => void

  constructor (file: SQLiteFile, jobs: SQLiteJobs, nodes: SQLiteNodes, checkCapacity: () => void) {
    this.#file = file
    this.#jobs = jobs
    this.nodes = nodes
    this.#checkCapacity = checkCapacity
  }

  get nowMs (): number {
    return this.#jobs.nowMs
  }

  get count (): number {
    return this.#file.get<{ count: number }>('SELECT count(*) AS count FROM ringmq_schedules')!.count
  }

  get nextTickMs (): number {
    const sql = 'SELECT min(due_ms) AS ms FROM ringmq_schedules WHERE due_ms >= ? AND due_ms < ?'
    const firstAt = (shift: number): number =>
      (this.#file.get<{ ms: number | null }>(sql, shift, shift + hidingOffsetMs)!.ms ?? Infinity) - shift
    return Math.min(firstAt(0), firstAt(hidingOffsetMs))
  }

  all (): Schedule[] {
    return this.#select('')
  }

  get (id: string): Schedule | undefined {
    return this.#select('WHERE name = ?', id)[0]
  }

  named (name: string, topic?: string): Schedule[] {
    return this.#select('WHERE name = ? OR name BETWEEN ? AND ?', name, ...hashedIdRange(name, topic))
  }

  due (offset: number): string[] {
    const times = dueSelections.map(() => this.nowMs)
    return this.#file.all<{ name: string }>(duePage, ...times, offset).map(({ name }) => name)
  }

  template ({ id }: Schedule): Template {
    const sql = 'SELECT priority, ttr_ms AS ttrMs, key, keep_ms AS keepMs, body FROM ringmq_schedules WHERE name = ?'
    const { priority, ttrMs, key, keepMs, body } = this.#file.get<TemplateRow>(sql, id)!
    return { body: bufferOf(body), priority, ttrMs, key: key ?? undefined, keepMs: keepMs ?? undefined }
  }

  /**
   * Stores a schedule. Replacing an existing one works even if the file is full, so that a program that sets its
   * schedules at startup can still start and work off the jobs.
   */
  set (schedule: Schedule, { priority, ttrMs, key, keepMs, body }: Template): void {
    const { id, topic } = schedule
    if (this.get(id) === undefined) this.#checkCapacity()
    const sql = 'REPLACE INTO ringmq_schedules VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)'
    this.#file.run(sql, id, ...valuesOf(schedule), topic, priority, ttrMs, key ?? null, keepMs ?? null, body)
  }

  update (schedule: Schedule): void {
    const sql = `
      UPDATE ringmq_schedules SET rule = ?, due_ms = ?, utc_offset_ms = ?, since_ms = ?, last_run = ?, dropped_ticks = ?
      WHERE name = ?`
    this.#file.run(sql, ...valuesOf(schedule), schedule.id)
  }

  delete ({ id }: Schedule): void {
    this.#file.run('DELETE FROM ringmq_schedules WHERE name = ?', id)
  }

  put ({ jobs, onChildFailure }: ScheduledJobs<NewFlowJob>): number | undefined {
    this.#checkCapacity()
    if (this.nodes.findUnique(jobs.at(-1)!) !== undefined) return undefined
    const id = onChildFailure === undefined
      ? this.nodes.insert(jobs[0]!)
      : this.nodes.insertFlow(jobs, onChildFailure)
    this.#file.run('UPDATE {jobs} SET is_run = 1 WHERE id = ?', id)
    return id
  }

  #select (where: string, ...values: string[]): Schedule[] {
    return this.#file.all<ScheduleRow>(`${selection} ${where}`, ...values).map(scheduleOf)
  }
}

function valuesOf (schedule: Schedule): Array<string | number> {
  const { rule, dueMs, utcOffsetMs, sinceMs, lastRun, droppedTicks } = rowOf(schedule)
  return [rule, dueMs, utcOffsetMs, sinceMs, lastRun, droppedTicks]
}
