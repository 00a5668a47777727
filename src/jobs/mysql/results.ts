/**
 * Stores the results of finished jobs in their own table, with limits on their number and bytes. Expired results are
 * removed periodically, and also when a new result is stored, so the table stays bounded while no worker runs.
 *
 * The limit on the number does not apply while a parent job waits for the result. The parent must learn that its child
 * has finished, so the row is kept even if the byte limit leaves no room for the result's data.
 *
 * The running totals are split over several database rows, or all finishing jobs would queue for one row lock. Jobs
 * that finish concurrently do not see each other's results, so each may exceed the limits by its own result.
 */
import { resultsBytesMax, resultsMax } from '../storage/bounds.ts'
import type { Session } from './connection.ts'
import type { MySQLDatabase } from './database.ts'
import { deleteStatement } from './moves.ts'
import { type MySQLTables, now } from './tables.ts'
import { type JobKey, sweepJobsMax } from '../storage/storage.ts'

/** The final state for one or more jobs. `result` and `error` are allowed only when a single job finishes. */
export interface Ending {
  readonly state: 'done' | 'failed' | 'cancelled'
  readonly result?: Buffer | undefined
  readonly isResultDropped?: boolean | undefined
  readonly error?: string | undefined
}

interface Amount {
  results: number
  bytes: number
}

const totalsSlots = 16
/** How many stored results each successive attempt at eviction reads. The first nearly always frees enough. */
const evictionSteps = [16, 1000, 10_000]
/** Moves a job that has lost its result before all others by `released_ms`, and keeps the order among such jobs. */
const strippedShiftMs = -1e15
/** Periodic sweeps remove expired results. If they fall this far behind, each finishing job removes some too. */
const sweepLagMs = 5000

export class MySQLResults {
  /** An SQL expression for the time at which the next result expires, or NULL if none will. */
  readonly nextExpiry: string
  readonly #database: MySQLDatabase
  readonly #tables: MySQLTables

  constructor (database: MySQLDatabase, tables: MySQLTables) {
    this.#database = database
    this.#tables = tables
    this.nextExpiry = `(SELECT MIN(expires_ms) FROM ${tables.results})`
  }

  /**
   * Deletes finished jobs and stores their results. The caller must have locked the jobs. Call this last in the
   * transaction, because it locks shared counters that other workers need too.
   *
   * @param released  the jobs of a flow whose results may expire from now on; undefined if the job is in no flow
   */
  async store (session: Session, ids: readonly number[], ending: Ending, released?: readonly number[]): Promise<void> {
    const { jobs, results, totals } = this.#tables
    const [row] = await session.rows(`
      SELECT SUM(results) AS results, SUM(bytes) AS bytes, ${this.nextExpiry} < ${now} - ${sweepLagMs} AS is_unswept
      FROM ${totals}`)
    const excess = {
      results: Number(row!['results']) + (released ?? ids).length - resultsMax,
      bytes: Number(row!['bytes']) + (ending.result?.length ?? 0) - resultsBytesMax
    }
    const freed = exceeds(excess, nothing) || Number(row!['is_unswept']) === 1
      ? await this.#free(session, excess)
      : nothing
    const hasResult = ending.result !== undefined && ending.result.length > 0
    const result = hasResult && !exceeds(excess, freed) ? ending.result : null
    const isDropped = ending.isResultDropped === true || (hasResult && result === null)
    const error = ending.state !== 'failed' || ending.error === undefined ? null : Buffer.from(ending.error)
    const uniqueId = ending.state === 'cancelled' ? 'NULL' : 'unique_id'
    // Skip results that would expire at once, so that their jobs can finish even when the database is full.
    const unneeded = [0, ...released ?? ids]
    let { affectedRows: expiring } = await session.run(
      `
      INSERT INTO ${results}
        (id, topic, unique_id, outcome, result, is_dropped, last_error, bytes, kept_until_ms, expires_ms, released_ms)
      SELECT id, topic, ${uniqueId}, '${ending.state}', ?, ?, ${
        ending.state === 'failed' ? 'COALESCE(?, last_error)' : '?'
      },
        ?, ${now} + keep_ms, ${released === undefined ? `${now} + keep_ms, ${now}` : 'NULL, NULL'}
      FROM ${jobs} FORCE INDEX (PRIMARY) WHERE id IN (?) AND (keep_ms > 0 OR id NOT IN (?))`,
      [result, Number(isDropped), error, result?.length ?? 0, ids, unneeded]
    )
    const bytes = expiring * (result?.length ?? 0)
    await session.run(...deleteStatement(jobs, ['id', 'ttr_ms'], ids))
    if (released !== undefined) expiring = await this.#release(session, released)
    const added = { results: expiring - freed.results, bytes: bytes - freed.bytes }
    if (added.results !== 0 || added.bytes !== 0) await this.#count(session, ids[0]! % totalsSlots, added)
  }

  /** Removes expired results of any topic, because a topic may have no worker any more. */
  async removeExpired (): Promise<void> {
    await this.#database.transact(async session => {
      const freed = await this.#free(session, nothing)
      if (freed.results > 0) await this.#count(session, 0, { results: -freed.results, bytes: -freed.bytes })
    })
  }

  /** Removes a finished job, unless its flow needs it. */
  async forget ({ id, topic }: JobKey): Promise<boolean> {
    const { results } = this.#tables
    return await this.#database.transact(async session => {
      const sql = `SELECT bytes FROM ${results} WHERE id = ? AND topic = ? AND expires_ms > ${now} FOR UPDATE`
      const [row] = await session.rows(sql, [id, Buffer.from(topic)])
      if (row === undefined) return false
      await session.run(...deleteStatement(results, ['id', 'bytes'], [id]))
      await this.#count(session, id % totalsSlots, { results: -1, bytes: -Number(row['bytes']) })
      return true
    })
  }

  /** Sets an expiry time on results that were kept for their flow until now. Returns how many it changed. */
  async #release (session: Session, ids: readonly number[]): Promise<number> {
    if (ids.length === 0) return 0
    const sql = `UPDATE ${this.#tables.results} FORCE INDEX (PRIMARY)
      SET expires_ms = kept_until_ms, released_ms = ${now} WHERE id IN (?) AND expires_ms IS NULL`
    return (await session.run(sql, [ids])).affectedRows
  }

  /**
   * Removes the jobs that have expired, and then frees `excess` from the oldest. A job takes its idempotency key with
   * it, so an excess of bytes removes only results.
   */
  async #free (session: Session, excess: Amount): Promise<Amount> {
    const { results } = this.#tables
    const freed = { results: 0, bytes: 0 }
    const dropping = `UPDATE ${results} FORCE INDEX (PRIMARY) SET is_dropped = is_dropped OR bytes > 0, result = NULL,
      bytes = 0, released_ms = released_ms + ${strippedShiftMs} WHERE id IN (?)`
    const remove = async (what: keyof Amount, choice: string, isNeeded: () => boolean): Promise<number> => {
      const ids: number[] = []
      for (const row of await session.rows(`SELECT id, bytes FROM ${results} ${choice} FOR UPDATE SKIP LOCKED`)) {
        if (!isNeeded()) break
        ids.push(Number(row['id']))
        freed.results += Number(what === 'results')
        freed.bytes += Number(row['bytes'])
      }
      if (ids.length === 0) return 0
      await (what === 'bytes'
        ? session.run(dropping, [ids])
        : session.run(...deleteStatement(results, ['id', 'bytes'], ids)))
      return ids.length
    }
    const expired = `FORCE INDEX (by_expiry) WHERE expires_ms <= ${now} ORDER BY expires_ms LIMIT ${sweepJobsMax}`
    await remove('results', expired, () => true)
    for (const [what, condition] of [['results', 'IS NOT NULL'], ['bytes', '> 0']] as const) {
      const isOver = (): boolean => excess[what] > freed[what]
      for (const limit of evictionSteps) {
        const oldest = `FORCE INDEX (by_age) WHERE released_ms ${condition} ORDER BY released_ms LIMIT ${limit}`
        if (!isOver() || await remove(what, oldest, isOver) < limit) break
      }
    }
    return freed
  }

  async #count (session: Session, slot: number, { results, bytes }: Amount): Promise<void> {
    await session.run(
      `INSERT INTO ${this.#tables.totals} VALUES (?, ?, ?)
      ON DUPLICATE KEY UPDATE results = results + ?, bytes = bytes + ?`,
      [slot, results, bytes, results, bytes]
    )
  }
}

const nothing: Readonly<Amount> = { results: 0, bytes: 0 }

const exceeds = (a: Amount, b: Amount): boolean => a.results > b.results || a.bytes > b.bytes
