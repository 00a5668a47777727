/**
 * Stores schedules in MySQL. For each run, one transaction locks the schedule, sets its next run time and inserts the
 * job. So each run happens once, however many programs poll, and even if the response to the commit is lost.
 */
import { afterRun, planTrigger } from '../../protocol/domain/schedules/progression.ts'
import { schedulesMax } from '../../protocol/domain/schedules/timing.ts'
import { RingMQError } from '../../client/errors/error.ts'
import { hashedIdRange, dueRanges, freeId, rowOf, scheduleOf, hidingOffsetMs } from '../schedules/rows.ts'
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
} from '../schedules/schedule.ts'
import { runOf, sweepStepsMax, Ticking } from '../schedules/ticking.ts'
import type { StoredSchedule } from '../storage/storage-control.ts'
import type { NewSchedule, JobScheduleInfo } from '../storage/storage-features.ts'
import type { Row, Session, Value } from './connection.ts'
import type { MySQLDatabase } from './database.ts'
import type { MySQLFlows } from './flows.ts'
import { bodyPartBytesMax, checkBodies, type MySQLPuts } from './puts.ts'
import { type MySQLTables, now } from './tables.ts'
import { bodyOf } from './views.ts'

interface Read extends Schedule {
  readonly nowMs: number
}

const changing = ['rule', 'due_ms', 'utc_offset_ms', 'since_ms', 'last_run', 'dropped_ticks']
const columns = `name, topic, ${changing.join()}, ${now} AS now_ms`
const isDueBy = (time: 'due' | 'since'): string =>
  dueRanges(now).filter(range => range[0] === time).map(([, from, to]) => `${time}_ms BETWEEN ${from} AND ${to}`).join(
    ' OR '
  )
/** The size limit of a new schedule's stored `rule`. It leaves room for numbers that later runs add to the rule. */
const ruleBytesMax = 730

export class MySQLSchedules {
  /** SQL for the next time at which a schedule is due, or NULL. Its three placeholders each take the topic list. */
  readonly nextTick: string
  readonly #database: MySQLDatabase
  readonly #tables: MySQLTables
  readonly #puts: MySQLPuts
  readonly #flows: MySQLFlows
  readonly ticking = new Ticking()

  constructor (database: MySQLDatabase, tables: MySQLTables, puts: MySQLPuts, flows: MySQLFlows) {
    this.#database = database
    this.#tables = tables
    this.#puts = puts
    this.#flows = flows
    const firstAt = (shift: number): string => `SELECT MIN(due_ms) - ${shift} AS first_ms FROM ${tables.schedules}
      WHERE topic IN (?) AND due_ms >= ${shift} AND due_ms < ${shift + hidingOffsetMs} GROUP BY topic`
    this.nextTick = `(SELECT MIN(first_ms) FROM (${firstAt(0)} UNION ALL ${firstAt(hidingOffsetMs)}
      UNION ALL SELECT 0 FROM ${tables.schedules} FORCE INDEX (by_since) WHERE topic IN (?) AND (${isDueBy('since')})
    ) AS ticks)`
  }

  async set (given: NewSchedule): Promise<void> {
    const [{ name, job: { topic } }, { body, priority, ttrMs, keepMs = null }] = [given, templateOf(given)]
    const { schedules } = this.#tables
    await this.#database.transact(async session => {
      const near = await this.#lockNamed(session, name, topic)
      const [before] = chosen(near, topic)
      const count = before ? '0' : `(SELECT COUNT(*) FROM ${schedules})`
      const [row] = await session.rows(`SELECT ${now} AS now_ms, @@max_allowed_packet AS packet, ${count} AS others`)
      if (Number(row!['others']) >= schedulesMax) throw tooManySchedules()
      checkBodies([{ body }], Number(row!['packet']))
      const schedule = newSchedule(before?.id ?? freeId(name, topic, near), given, Number(row!['now_ms']), before)
      if (Buffer.byteLength(rowOf(newSchedule(schedule.id, given, 0, undefined)).rule) > ruleBytesMax) {
        throw new RingMQError('INVALID_ARGUMENT', 'the name and the cron expression are too long together: shorten one')
      }
      const id = Buffer.from(schedule.id)
      // If another program has just created the schedule, the insertion fails and the transaction restarts.
      await session.runLarge(
        `${before ? 'REPLACE' : 'INSERT'} INTO ${schedules}
        (name, topic, ${changing.join()}, priority, ttr_ms, keep_ms, body) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)`,
        [id, Buffer.from(topic), ...valuesOf(schedule), priority, ttrMs, keepMs, body.subarray(0, bodyPartBytesMax)]
      )
      const rest = body.subarray(bodyPartBytesMax)
      if (rest.length > 0) await session.runLarge(`UPDATE ${schedules} SET body_rest = ? WHERE name = ?`, [rest, id])
    })
  }

  async delete (name: string, topic: string | undefined): Promise<boolean> {
    return await this.#withChosen(name, topic, async (session, ...found) => await this.#remove(session, found)) ?? false
  }

  async list (): Promise<JobScheduleInfo[]> {
    const rows = await this.#database.rows(`SELECT ${columns} FROM ${this.#tables.schedules}`)
    return rows.map(readOf).map(schedule => seenSchedule(schedule, schedule.nowMs))
  }

  async find (name: string, topic: string | undefined): Promise<StoredSchedule | undefined> {
    return await this.#withChosen(
      name,
      topic,
      async (session, found) =>
        withJobs(seenSchedule(found, found.nowMs), jobsOf(found, await this.#template(session, found)))
    )
  }

  async setPaused (name: string, topic: string | undefined, isPaused: boolean): Promise<boolean> {
    return await this.#withChosen(
      name,
      topic,
      async (session, found) => await this.#update(session, withPause(found, found.nowMs, isPaused))
    ) ?? false
  }

  async trigger (name: string, topic: string | undefined): Promise<number | undefined> {
    return await this.#withChosen(name, topic, async (session, found) => {
      const isRunning = (await this.#running(session, [found]))(found)
      // A run's idempotency key contains its time. If a stored job already has that key, retry a millisecond later.
      for (let notBeforeMs = 0;;) {
        const plan = planTrigger(found.table, found, { nowMs: found.nowMs, isRunning, notBeforeMs })
        const run = await this.#put(session, found, plan.tickMs)
        if (run !== undefined && await this.#update(session, { ...found, ...afterRun(plan, run) })) return run
        notBeforeMs = plan.tickMs + 1
      }
    })
  }

  /** Runs a batch of due schedules, most overdue first. Returns how many milliseconds to wait before the next call. */
  async tick (topics: readonly Buffer[]): Promise<number> {
    const [{ schedules }, scope] = [this.#tables, topics.join()]
    // Select without locking, because a locking read that has to sort would lock all schedules that are due.
    const due = await this.#database.rows(
      `SELECT name FROM ${schedules} WHERE topic IN (?) AND (${isDueBy('due')} OR ${isDueBy('since')})
      ORDER BY due_ms MOD ${hidingOffsetMs}, name LIMIT ${sweepStepsMax} OFFSET ${this.ticking.offset(scope)}`,
      [topics]
    )
    try {
      const ids = due.map(row => row['name'] as Buffer)
      const steps = ids.length === 0
        ? 0
        : await this.#database.transact(async session => await this.#step(session, ids))
      const pauseMs = this.ticking.turnPage(scope, ids.map((_, index) => index < steps))
      return pauseMs === Infinity ? 0 : pauseMs
    } catch (error) {
      return this.ticking.failed(error)
    }
  }

  /** Advances these schedules, except those that must wait or that another program has locked. Returns how many. */
  async #step (session: Session, ids: readonly Buffer[]): Promise<number> {
    const from = `FROM ${this.#tables.schedules} FORCE INDEX (PRIMARY) WHERE name IN (?)`
    const due = (await session.rows(`SELECT ${columns} ${from} FOR UPDATE SKIP LOCKED`, [ids])).map(readOf)
    const isRunning = await this.#running(session, due)
    let steps = 0
    for (const schedule of due) {
      const { id, name, topic, nowMs } = schedule
      const plan = this.ticking.plan(schedule, nowMs, isRunning(schedule))
      if (plan === undefined) continue
      steps++
      const [holder] = id === name ? [] : await session.rows(`SELECT topic ${from}`, [Buffer.from(name)])
      if (holder !== undefined && String(holder['topic']) === topic) await this.#remove(session, [schedule])
      else {
        const run = plan.tickMs === undefined ? undefined : await this.#put(session, schedule, plan.tickMs)
        await this.#update(session, { ...schedule, ...afterRun(plan, run) })
      }
    }
    return steps
  }

  /** Returns a function that says whether a job of the last run of one of these schedules can still run. */
  async #running (session: Session, schedules: readonly Schedule[]): Promise<(schedule: Schedule) => boolean> {
    const { jobs, flows } = this.#tables
    const runs = [0, ...schedules.map(({ lastRun }) => lastRun)]
    const canRun = "job.state IN ('delayed', 'ready', 'reserved')"
    const rows = await session.rows(
      `SELECT id, topic FROM ${jobs} AS job WHERE id IN (?) AND ${canRun}
      UNION ALL SELECT id, NULL FROM ${flows} AS root WHERE id IN (?) AND (
        SELECT 1 FROM ${flows} AS flow FORCE INDEX (by_state) STRAIGHT_JOIN ${jobs} AS job ON job.id = flow.id
        WHERE flow.state = 'open' AND flow.root_id = root.id AND ${canRun} LIMIT 1
      )`,
      [runs, runs]
    )
    return ({ lastRun, topic }) =>
      rows.some(row => Number(row['id']) === lastRun && String(row['topic'] ?? topic) === topic)
  }

  /** Puts the job or flow of one run and returns its id, or undefined if a job already has its idempotency key. */
  async #put (session: Session, schedule: Schedule, tickMs: number): Promise<number | undefined> {
    const { jobs, onChildFailure } = runOf(schedule, await this.#template(session, schedule), tickMs)
    if (await this.#puts.findUnique(session, jobs.at(-1)!) !== undefined) return undefined
    const id = onChildFailure === undefined
      ? (await this.#puts.insert(session, jobs, true))[0]!
      : await this.#flows.insert(session, jobs, onChildFailure)
    await session.run(`UPDATE ${this.#tables.jobs} SET is_run = TRUE WHERE id = ?`, [id])
    return id
  }

  async #template (session: Session, { id }: Schedule): Promise<Template> {
    const [row] = await session.rows(`SELECT * FROM ${this.#tables.schedules} WHERE name = ?`, [Buffer.from(id)])
    return {
      body: bodyOf(row!),
      priority: Number(row!['priority']),
      ttrMs: Number(row!['ttr_ms']),
      keepMs: Number(row!['keep_ms']) || undefined
    }
  }

  async #update (session: Session, schedule: Schedule): Promise<true> {
    const sql = `UPDATE ${this.#tables.schedules} SET ${changing.map(name => `${name} = ?`).join()} WHERE name = ?`
    await session.run(sql, [...valuesOf(schedule), Buffer.from(schedule.id)])
    return true
  }

  async #remove (session: Session, schedules: readonly Schedule[]): Promise<true> {
    const ids = schedules.map(({ id }) => Buffer.from(id))
    await session.run(`DELETE FROM ${this.#tables.schedules} WHERE name IN (?)`, [ids])
    return true
  }

  /** Runs `work` in a transaction that has locked the schedule. Returns undefined if there is none. */
  async #withChosen<T> (
    name: string,
    topic: string | undefined,
    work: (session: Session, found: Read, ...more: Read[]) => Promise<T>
  ): Promise<T | undefined> {
    return await this.#database.transact(async session => {
      const [found, ...more] = chosen(await this.#lockNamed(session, name, topic), topic)
      return found && await work(session, found, ...more)
    })
  }

  /** Locks and returns the schedules with this name. Three are enough to show that the name is ambiguous. */
  async #lockNamed (session: Session, name: string, topic: string | undefined): Promise<Read[]> {
    const rows = await session.rows(
      `SELECT ${columns} FROM ${this.#tables.schedules} FORCE INDEX (PRIMARY)
      WHERE name = ? OR name BETWEEN ? AND ? LIMIT 3 FOR UPDATE`,
      [name, ...hashedIdRange(name, topic)].map(text => Buffer.from(text))
    )
    return rows.map(readOf)
  }
}

const readOf = (row: Row): Read => ({
  ...scheduleOf({
    id: String(row['name']),
    topic: String(row['topic']),
    rule: String(row['rule']),
    dueMs: Number(row['due_ms']),
    utcOffsetMs: Number(row['utc_offset_ms']),
    sinceMs: Number(row['since_ms']),
    lastRun: Number(row['last_run']),
    droppedTicks: Number(row['dropped_ticks'])
  }),
  nowMs: Number(row['now_ms'])
})

/** Returns the values for updating a schedule, in the same order as the column names in the `changing` array. */
function valuesOf (schedule: Schedule): Value[] {
  const { rule, dueMs, utcOffsetMs, sinceMs, lastRun, droppedTicks } = rowOf(schedule)
  return [Buffer.from(rule), dueMs, utcOffsetMs, sinceMs, lastRun, droppedTicks]
}
