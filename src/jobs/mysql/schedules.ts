/**
 * Stores schedules in MySQL. A tick locks the schedule's row, and advances it in the transaction that inserts the job,
 * so each tick runs once however many programs sweep, and even if the response to the commit is lost.
 */
import { aheadMsMax, Timetable } from '../../base/timing/timetable.ts'
import { ruleOf, schedulesMax, type Timing, timingOfRule } from '../../base/timing/timing.ts'
import type { RingMQError } from '../../client/errors/error.ts'
import type { Row, Session } from './connection.ts'
import type { MySQLDatabase } from './database.ts'
import { bodyPartBytesMax, checkBodies, type MySQLPuts } from './puts.ts'
import { type MySQLTables, now } from './tables.ts'
import type { NewSchedule, SeenSchedule } from '../storage-features.ts'
import type { JobState } from '../storage.ts'
import { fullRetryMs, isRunning, planStep, type Progression, sweepStepsMax, tooManySchedules } from '../ticking.ts'

const progressionColumns = 'due_ms, utc_offset_ms, since_ms, last_run, dropped_ticks'
const isAhead = `since_ms > ${now} + ${aheadMsMax}`
/** The pause while other programs hold all schedules that are due. */
const lockedPauseMs = 20

export class MySQLSchedules {
  /** An expression for the time at which {@link tick} has work, or NULL. It takes the list of topics twice. */
  readonly nextTick: string
  readonly #database: MySQLDatabase
  readonly #tables: MySQLTables
  readonly #puts: MySQLPuts

  constructor (database: MySQLDatabase, tables: MySQLTables, puts: MySQLPuts) {
    this.#database = database
    this.#tables = tables
    this.#puts = puts
    this.nextTick = `(SELECT MIN(first_ms) FROM (
      SELECT MIN(due_ms) AS first_ms FROM ${tables.schedules} WHERE topic IN (?) GROUP BY topic
      UNION ALL SELECT 0 FROM ${tables.schedules} FORCE INDEX (by_since) WHERE topic IN (?) AND ${isAhead}
    ) AS ticks)`
  }

  async set ({ name, job, timing }: NewSchedule): Promise<void> {
    await this.#tables.upgrade()
    const { schedules } = this.#tables
    const key = Buffer.from(name)
    await this.#database.transact(async session => {
      const [old] = await session.rows(
        `SELECT rule, ${progressionColumns} FROM ${schedules} WHERE name = ? FOR UPDATE`,
        [key]
      )
      const count = old === undefined ? `(SELECT COUNT(*) FROM ${schedules})` : '0'
      const [row] = await session.rows(`SELECT ${now} AS now_ms, @@max_allowed_packet AS packet, ${count} AS others`)
      if (Number(row!['others']) >= schedulesMax) throw tooManySchedules()
      checkBodies([job], Number(row!['packet']))
      const previous = old && { ...progressionOf(old), timing: timingOf(old) }
      const position = new Timetable(timing).start(Number(row!['now_ms']), previous)
      // If another program has just created the schedule, the insertion fails and the transaction restarts.
      await session.runLarge(
        `${old === undefined ? 'INSERT' : 'REPLACE'} INTO ${schedules}
        (name, topic, rule, ${progressionColumns}, priority, ttr_ms, keep_ms, body)
        VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)`,
        [
          key,
          Buffer.from(job.topic),
          Buffer.from(ruleOf(timing)),
          ...valuesOf({ lastRun: 0, droppedTicks: 0, ...previous, position }),
          job.priority,
          job.ttrMs,
          job.keepMs ?? null,
          job.body.subarray(0, bodyPartBytesMax)
        ]
      )
      if (job.body.length <= bodyPartBytesMax) return
      await session.runLarge(`UPDATE ${schedules} SET body_rest = ? WHERE name = ?`, [
        job.body.subarray(bodyPartBytesMax),
        key
      ])
    })
  }

  async delete (name: string): Promise<boolean> {
    if (!await this.#tables.checkUpgraded()) return false
    const sql = `DELETE FROM ${this.#tables.schedules} WHERE name = ?`
    return (await this.#database.run(sql, [Buffer.from(name)])).affectedRows === 1
  }

  async list (): Promise<SeenSchedule[]> {
    if (!await this.#tables.checkUpgraded()) return []
    const rows = await this.#database.rows(
      `SELECT name, topic, rule, due_ms, dropped_ticks FROM ${this.#tables.schedules}`
    )
    return rows.map(row => ({
      name: String(row['name']),
      topic: String(row['topic']),
      timing: timingOf(row),
      nextTickMs: Number(row['due_ms']),
      droppedTicks: Number(row['dropped_ticks'])
    }))
  }

  /** Takes a step of the schedules that are due, longest due first. @returns the pause before the next call */
  async tick (topics: readonly Buffer[]): Promise<number> {
    const { schedules } = this.#tables
    const isDue = `(due_ms <= ${now} OR ${isAhead})`
    // A locking read that has to sort would lock all schedules that are due.
    const due = await this.#database.rows(
      `SELECT name FROM ${schedules} WHERE topic IN (?) AND ${isDue} ORDER BY due_ms LIMIT ${sweepStepsMax}`,
      [topics]
    )
    if (due.length === 0) return 0
    return await this.#database.transact(async session => {
      const rows = await session.rows(
        `SELECT name, topic, rule, ${progressionColumns}, ${now} AS now_ms FROM ${schedules} FORCE INDEX (PRIMARY)
        WHERE name IN (?) AND ${isDue} FOR UPDATE SKIP LOCKED`,
        [due.map(row => row['name'] as Buffer)]
      )
      for (const row of rows) await this.#step(session, row)
      return rows.length === 0 ? lockedPauseMs : 0
    }).catch((error: RingMQError) => {
      if (error.code !== 'QUEUE_FULL') throw error
      return fullRetryMs
    })
  }

  async #step (session: Session, row: Row): Promise<void> {
    const { jobs, schedules } = this.#tables
    const [name, topic, before] = [row['name'] as Buffer, String(row['topic']), progressionOf(row)]
    const [last] = await session.rows(`SELECT topic, state FROM ${jobs} WHERE id = ?`, [before.lastRun])
    const runs = isRunning(last && { topic: String(last['topic']), state: last['state'] as JobState }, topic)
    const { uniqueId, after } = planStep(String(name), timingOf(row), before, Number(row['now_ms']), runs)
    let run: number | undefined
    if (uniqueId !== undefined && await this.#puts.holderOf(session, topic, uniqueId) === undefined) {
      const { insertId } = await session.run(
        `INSERT INTO ${jobs}
          (topic, state, sort_key, priority, ttr_ms, wait_ms, body, body_rest, unique_id, is_run, kind, keep_ms)
        SELECT topic, 'ready', priority, priority, ttr_ms, 0, body, body_rest, ?, TRUE,
          IF(keep_ms > 0, 'kept', NULL), keep_ms
        FROM ${schedules} WHERE name = ?`,
        [Buffer.from(uniqueId), name]
      )
      await this.#puts.checkNoResult(session, topic, uniqueId)
      run = insertId
    }
    await session.run(
      `UPDATE ${schedules} SET due_ms = ?, utc_offset_ms = ?, since_ms = ?, last_run = ?, dropped_ticks = ?
      WHERE name = ?`,
      [...valuesOf(after(run)), name]
    )
  }
}

const timingOf = (row: Row): Timing => timingOfRule(String(row['rule']))

const progressionOf = (row: Row): Progression => ({
  position: {
    dueMs: Number(row['due_ms']),
    utcOffsetMs: Number(row['utc_offset_ms']),
    sinceMs: Number(row['since_ms'])
  },
  lastRun: Number(row['last_run']),
  droppedTicks: Number(row['dropped_ticks'])
})

/** Returns the values in the order of `progressionColumns`. */
const valuesOf = ({ position: { dueMs, utcOffsetMs, sinceMs }, lastRun, droppedTicks }: Progression): number[] => [
  dueMs,
  utcOffsetMs,
  sinceMs,
  lastRun,
  droppedTicks
]
