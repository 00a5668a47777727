/**
 * Debounces jobs in MySQL: a new job replaces the waiting or buried one with its debounce id, and inherits the place
 * of a waiting one (places.ts). Each id has a row that names its job and, if that job is reserved, the blocked job that
 * runs next. Every change locks these rows first, in key order, then jobs, and then results.
 *
 * | events | why one job runs at a time, and the last put runs |
 * |---|---|
 * | two puts, or a put and a completion or cancellation, overlap | they take turns at the row |
 * | a claim overlaps a put | the put locks the job before it reads the state, and claims skip locked jobs |
 * | a reservation expires | the sweep settles the row in the same transaction |
 * | a put loses its connection, and restarts after a newer put | the row says when its last put began |
 * | an old table has a row whose job has ended without it | the row is checked against its jobs, also by sweeps |
 */
import { createHash } from 'node:crypto'
import { systemClock } from '../../base/clock.ts'
import type { Session, Value } from './connection.ts'
import type { MySQLDatabase } from './database.ts'
import { deleteStatement, unblockStatement } from './moves.ts'
import { placeStatement } from './places.ts'
import type { MySQLResults } from './results.ts'
import { type MySQLTables, now } from './tables.ts'
import { type NewJob, sweepJobsMax } from '../storage/storage.ts'

/** Newly inserted jobs with debounce ids. Each stays blocked until it replaces the earlier job with the same id. */
interface DebouncedPut {
  readonly jobs: ReadonlyArray<{ readonly id: number, readonly key: Buffer }>
  /** The monotonic time of the put's first attempt. It is set only when the transaction is being retried. */
  readonly startMs: number | undefined
}

/** Hashes a topic and a debounce id into one key, because MariaDB may scan a whole table to look up pairs. */
export const debounceKeyOf = ({ topic, debounceId }: NewJob): Buffer | undefined =>
  debounceId === undefined ? undefined : createHash('sha256').update(JSON.stringify([topic, debounceId])).digest()

export class MySQLDebounces {
  /** A query for the debounce keys whose next job is still blocked, although the previous job no longer runs. */
  readonly stuck: string
  readonly #database: MySQLDatabase
  readonly #tables: MySQLTables
  readonly #results: MySQLResults
  /** The last key that {@link tidy} has checked. */
  #tidied: Buffer = Buffer.alloc(0)

  constructor (database: MySQLDatabase, tables: MySQLTables, results: MySQLResults) {
    this.#database = database
    this.#tables = tables
    this.#results = results
    this.stuck = `SELECT name FROM ${tables.debounces} FORCE INDEX (by_successor)
      LEFT JOIN ${tables.jobs} AS job ON job.id = job_id WHERE successor_id > 0 AND NOT (state <=> 'reserved')`
  }

  /** Locks these keys in the debounce table, inserting any that are missing. Call {@link settle} afterwards. */
  async lock (session: Session, keys: readonly Buffer[]): Promise<void> {
    if (keys.length === 0) return
    await session.run(`INSERT INTO ${this.#tables.debounces} (name) VALUES ? ON DUPLICATE KEY UPDATE job_id = job_id`, [
      keys.toSorted(Buffer.compare).map(key => [key])
    ])
  }

  /** Leaves each debounce id with at most its reserved job and its newest other job, and cancels the others. */
  async settle (session: Session, keys: readonly Buffer[], put?: DebouncedPut): Promise<void> {
    if (keys.length === 0) return
    const { debounces, jobs } = this.#tables
    // A retried put is cancelled if a newer put has been stored meanwhile, so work out how long ago it began. The age
    // is underestimated, so that a put which finished before this one began never counts as newer.
    const ageMs = put?.startMs === undefined ? 0 : Math.floor(systemClock.monotonicMs() - put.startMs)
    const rows = await session.rows(`SELECT *, ${now} AS now_ms FROM ${debounces} WHERE name IN (?)`, [keys])
    const holders = await session.rows(
      `SELECT id, state, token FROM ${jobs} FORCE INDEX (PRIMARY) WHERE id IN (?) FOR UPDATE`,
      [rows.flatMap(row => [Number(row['job_id']), Number(row['successor_id'])])]
    )
    const live = new Map(holders.map(row => [Number(row['id']), row]))
    const heirs: Array<readonly [id: number, place: number]> = []
    const added = Map.groupBy(put?.jobs ?? [], ({ key }) => key.toString('hex'))
    const [cancelled, unblocked, used, unused]: [number[], number[], Value[], Buffer[]] = [[], [], [], []]
    for (const row of rows) {
      const [key, nowMs, lastPutMs] = [row['name'] as Buffer, Number(row['now_ms']), Number(row['put_ms'])]
      const putMs = nowMs - ageMs
      const newIds = added.get(key.toString('hex'))?.map(({ id }) => id) ?? []
      if (putMs < lastPutMs && lastPutMs <= nowMs) { for (const id of newIds.splice(0)) cancelled.push(id) }
      const line = [Number(row['job_id']), Number(row['successor_id'])].filter(id => live.has(id)).concat(newIds)
      const running = live.get(line[0]!)?.['state'] === 'reserved' ? line.shift() : undefined
      const waiting = line.pop()
      const first = line.find(id => live.get(id)?.['state'] !== 'buried')
      if (newIds.length > 0 && first !== undefined) heirs.push([waiting!, Number(live.get(first)?.['token']) || first])
      for (const id of line) cancelled.push(id)
      if (running === undefined && waiting !== undefined) unblocked.push(waiting)
      const [holder, successor = 0] = [running, waiting].filter(id => id !== undefined)
      if (holder === undefined) unused.push(key)
      else used.push([key, holder, successor, newIds.length > 0 ? putMs : lastPutMs])
    }
    if (heirs.length > 0) await session.run(...placeStatement(jobs, heirs))
    if (unblocked.length > 0) await session.run(...unblockStatement(this.#tables, unblocked))
    if (used.length > 0) {
      await session.run(
        `INSERT INTO ${debounces} VALUES ? ON DUPLICATE KEY UPDATE
          job_id = VALUES(job_id), successor_id = VALUES(successor_id), put_ms = VALUES(put_ms)`,
        [used]
      )
    }
    if (unused.length > 0) await session.run(...deleteStatement(debounces, ['name', 'job_id'], unused))
    if (cancelled.length > 0) await this.#results.store(session, cancelled, { state: 'cancelled' })
  }

  /** In one transaction, locks these debounce keys, runs `work`, and then updates which jobs each key points to. */
  async change (keys: readonly Buffer[], work?: (session: Session) => Promise<unknown>): Promise<void> {
    if (keys.length === 0) return
    await this.#database.transact(async session => {
      await this.lock(session, keys)
      await work?.(session)
      await this.settle(session, keys)
    })
  }

  /** Unblocks the debounced jobs that were left waiting when the job ahead of them ended. */
  async repair (): Promise<void> {
    const rows = await this.#database.rows(`${this.stuck} LIMIT ${sweepJobsMax}`)
    await this.change(rows.map(row => row['name'] as Buffer))
  }

  /** Scans the next part of the debounce table for keys whose jobs are gone. True if it cleaned up any. */
  async tidy (): Promise<boolean> {
    const { debounces, jobs } = this.#tables
    const rows = await this.#database.rows(
      `SELECT name, state FROM ${debounces} LEFT JOIN ${jobs} ON id = job_id
      WHERE name > ? ORDER BY name LIMIT ${sweepJobsMax}`,
      [this.#tidied]
    )
    this.#tidied = rows[sweepJobsMax - 1]?.['name'] as Buffer | undefined ?? Buffer.alloc(0)
    const unused = rows.filter(({ state }) => state === null)
    await this.change(unused.map(row => row['name'] as Buffer))
    return unused.length > 0
  }
}
