/** A sweep handles expired delays, reservations and results, and due schedules. An idle sweep takes one query. */
import { idsOf, type Session } from './connection.ts'
import type { MySQLDatabase } from './database.ts'
import type { MySQLDebounces } from './debounces.ts'
import type { MySQLFlows } from './flows.ts'
import { readyKey } from './places.ts'
import type { MySQLResults } from './results.ts'
import type { MySQLSchedules } from './schedules.ts'
import { type MySQLTables, now } from './tables.ts'
import { stallErrors } from '../../protocol/domain/job-stalls.ts'
import { sweepJobsMax } from '../storage/storage.ts'

const isTimed = "state IN ('delayed', 'reserved')"
const isDue = `${isTimed} AND sort_key <= ${now}`
const isFailureExpired = `state = 'buried' AND sort_key BETWEEN 1 AND ${now}`
/** The most expired buried jobs to cancel in one sweep. Each needs its own transaction, which delays other calls. */
const expiredFailuresMax = 50
const tidyPauseMs = 10_000
/** A clock that is set back by less than this is not detected, so jobs may be late by up to this much. */
const clockStepMs = 10_000
const clampJobsMax = 10_000
const hexOf = (text: string): string => `X'${Buffer.from(text).toString('hex')}'`
const stallError = `IF(progress IS NULL, ${hexOf(stallErrors.expired)}, ${hexOf(stallErrors.started)})`

/**
 * `now` is the database's current time. `clock` is a time saved earlier, and comparing the two reveals clock jumps.
 * Each `next…` field is a deadline, or Infinity if there is none.
 */
interface Times {
  readonly now: number
  readonly clock: number
  readonly next: number
  readonly nextTick: number
  readonly nextExpiry: number
  readonly nextFailure: number
  /** Whether a debounced job is still blocked, although the job that it waited for is no longer running. */
  readonly isStuck: boolean
}

interface Dependencies {
  readonly results: MySQLResults
  readonly flows: MySQLFlows
  readonly debounces: MySQLDebounces
  readonly schedules: MySQLSchedules
}

export class MySQLSweeps {
  readonly #database: MySQLDatabase
  readonly #tables: MySQLTables
  readonly #dependencies: Dependencies
  /** When `tidy` last found nothing to repair, and the last job that it has checked. */
  #tidiedMs = 0
  #tidiedId = 0

  constructor (database: MySQLDatabase, tables: MySQLTables, dependencies: Dependencies) {
    this.#database = database
    this.#tables = tables
    this.#dependencies = dependencies
  }

  async sweep (topics: readonly Buffer[]): Promise<number> {
    const { results, debounces, schedules } = this.#dependencies
    let times = await this.#times(topics)
    if (Math.abs(times.now - times.clock) > clockStepMs) {
      await this.#setClock(times)
      times = await this.#times(topics)
    }
    if (Math.abs(times.now - this.#tidiedMs) > tidyPauseMs && !await this.#tidy()) this.#tidiedMs = times.now
    if (times.nextExpiry <= times.now) await results.removeExpired()
    const waitMs = Math.min(times.next, times.nextTick, times.nextFailure) - times.now
    if (times.isStuck) await debounces.repair()
    else if (waitMs > 0) return waitMs
    if (times.next <= times.now) await this.#makeReady(topics)
    if (times.nextFailure <= times.now) await this.#cancelFailures(topics)
    const tickPauseMs = times.nextTick <= times.now ? await schedules.tick(topics) : 0
    times = await this.#times(topics)
    const nextTick = Math.max(times.nextTick, times.now + tickPauseMs)
    return Math.max(0, Math.min(times.next, times.nextFailure, nextTick) - times.now)
  }

  async #times (topics: readonly Buffer[]): Promise<Times> {
    const { results, debounces, schedules } = this.#dependencies
    const { jobs, about } = this.#tables
    const firstOf = (condition: string): string => `(SELECT MIN(first_ms) FROM (
      SELECT MIN(sort_key) AS first_ms FROM ${jobs} WHERE topic IN (?) AND ${condition} GROUP BY topic, state
    ) AS firsts)`
    const sql = `SELECT ${now} AS now_ms, clock_ms, ${firstOf(isTimed)} AS next_ms,
      ${firstOf("state = 'buried' AND sort_key > 0")} AS failure_ms, ${schedules.nextTick} AS tick_ms,
      ${results.nextExpiry} AS expiry_ms, EXISTS (${debounces.stuck}) AS is_stuck FROM ${about}`
    const [row] = await this.#database.rows(sql, sql.match(/\?/g)!.map(() => topics))
    const timeOf = (column: string): number => Number(row![column] ?? Infinity)
    return {
      now: timeOf('now_ms'),
      clock: timeOf('clock_ms'),
      next: timeOf('next_ms'),
      nextTick: timeOf('tick_ms'),
      nextExpiry: timeOf('expiry_ms'),
      nextFailure: timeOf('failure_ms'),
      isStuck: Number(row!['is_stuck']) === 1
    }
  }

  /**
   * Saves the database's current time. If its clock was set back, first shortens deadlines so that none is further away
   * than the job's delay or time to run. Several programs may do this at once.
   */
  async #setClock (times: Times): Promise<void> {
    if (times.now < times.clock) {
      const clamp = async (): Promise<number> =>
        (await this.#database.run(`
        UPDATE ${this.#tables.jobs} SET sort_key = ${now} + wait_ms
        WHERE ${isTimed} AND sort_key > ${now} + wait_ms LIMIT ${clampJobsMax}
      `)).affectedRows
      while (await clamp() === clampJobsMax);
    }
    await this.#database.run(`UPDATE ${this.#tables.about} SET clock_ms = ${now}`)
    await this.#database.receipts?.removeExpired()
  }

  async #makeReady (topics: readonly Buffer[]): Promise<void> {
    const tables = this.#tables
    // Some jobs need another lock before their own: a job whose parent was cancelled needs its flow locked, and a
    // reserved debounced job needs its debounce id locked. The transaction below locks jobs first, so it leaves these
    // jobs to be handled afterwards.
    const needsLock = "(kind <=> 'orphan' OR (state = 'reserved' AND debounce_key IS NOT NULL))"
    const leftOut = await this.#database.transact(async session => {
      const ids = idsOf(
        await session.rows(
          `SELECT id FROM ${tables.jobs} FORCE INDEX (in_order) WHERE topic IN (?) AND ${isDue}
        LIMIT ${sweepJobsMax} FOR UPDATE SKIP LOCKED`,
          [topics]
        )
      )
      if (ids.length === 0 || await this.#moveDue(session, ids, `NOT ${needsLock}`) === ids.length) return []
      const sql = `SELECT id, debounce_key AS name FROM ${tables.jobs} WHERE id IN (?) AND ${needsLock}`
      return await session.rows(sql, [ids])
    })
    const debounced = leftOut.filter(({ name }) => name !== null)
    await this.#dependencies.debounces.change(
      debounced.map(({ name }) => name as Buffer),
      async session => await this.#moveDue(session, idsOf(debounced), 'TRUE')
    )
    for (const id of idsOf(leftOut.filter(({ name }) => name === null))) {
      await this.#dependencies.flows.cancel(id, isDue)
    }
  }

  /** Makes each of these jobs ready if its delay or reservation has expired. Returns how many became ready. */
  async #moveDue (session: Session, ids: readonly number[], condition: string): Promise<number> {
    const tables = this.#tables
    const onExpiry = (column: string, value: string): string =>
      `${column} = IF(state = 'reserved', ${value}, ${column})`
    const sql = `UPDATE ${tables.jobs} FORCE INDEX (PRIMARY) SET
      ${onExpiry('crashes', 'crashes + 1')}, ${onExpiry('last_error', stallError)}, progress = NULL,
      ${onExpiry('stack', 'NULL')}, ${onExpiry('stack_bytes', 'NULL')},
      token = IF(state = 'reserved' OR debounce_key IS NULL, NULL, token), state = 'ready', sort_key = ${readyKey}
      WHERE id IN (?) AND ${isDue} AND ${condition}`
    return (await session.run(sql, [ids])).affectedRows
  }

  async #cancelFailures (topics: readonly Buffer[]): Promise<void> {
    const rows = await this.#database.rows(
      `SELECT id FROM ${this.#tables.jobs} WHERE topic IN (?) AND ${isFailureExpired} LIMIT ${expiredFailuresMax}`,
      [topics]
    )
    for (const id of idsOf(rows)) await this.#dependencies.flows.cancel(id, isFailureExpired)
  }

  /**
   * Repairs the leftovers that old tables may hold, a batch at a time: debounce ids without jobs, and buried jobs
   * whose `keepFailed` timer was never started. It also cancels expired buried jobs in topics that have no worker.
   *
   * @returns whether it has repaired anything
   */
  async #tidy (): Promise<boolean> {
    const { jobs } = this.#tables
    const lacksExpiry = "state = 'buried' AND sort_key = 0 AND keep_failed_ms > 0"
    const rows = await this.#database.rows(
      `SELECT id, topic, ${lacksExpiry} AS lacks, ${isFailureExpired} AS expired
      FROM ${jobs} WHERE id > ? ORDER BY id LIMIT ${sweepJobsMax}`,
      [this.#tidiedId]
    )
    this.#tidiedId = idsOf(rows)[sweepJobsMax - 1] ?? 0
    const ids = idsOf(rows.filter(({ lacks }) => Number(lacks) === 1))
    if (ids.length > 0) {
      await this.#database.run(
        `UPDATE ${jobs} FORCE INDEX (PRIMARY) SET sort_key = ${now} + keep_failed_ms
        WHERE id IN (?) AND ${lacksExpiry}`,
        [ids]
      )
    }
    const unswept = rows.filter(({ expired }) => Number(expired) === 1).map(({ topic }) => topic as Buffer)
    if (unswept.length > 0) await this.#cancelFailures(unswept)
    return await this.#dependencies.debounces.tidy() || ids.length + unswept.length > 0
  }
}
