/**
 * Stores jobs in a SQLite file, for any number of processes on one machine. All calls of an event loop turn run in one
 * transaction, so that they share one sync.
 *
 * `rank` orders the jobs within a state. It is the priority of a ready job, the deadline of a delayed or reserved job,
 * and 0 for a buried job, so one index serves claims, peeks and kicks. Bodies are in a separate table, because each
 * change of a job would otherwise rewrite its body.
 */
import type { DatabaseSync, StatementSync } from 'node:sqlite'
import { type BackOff, backOffMs } from '../base/back-off.ts'
import { type Clock, systemClock } from '../base/clock.ts'
import { expandHome, homeWarning } from '../base/config/home-path.ts'
import { cryptoRandom } from '../base/prng.ts'
import type { Duration, Size } from '../client/arguments.ts'
import { invalidArgument, RingMQError } from '../client/errors/error.ts'
import { sleep } from '../client/timers.ts'
import { checkedBytes, checkedTimeout, checkOptions } from './arguments.ts'
import { prepareTables, type Tables } from './sqlite-schema.ts'
import {
  isPostponed,
  type JobCounts,
  type JobKey,
  type JobState,
  type JobStorage,
  type NewJob,
  type Outcome,
  type SeenJob,
  type StoredJob,
  sweepJobsMax
} from './storage.ts'

/** Options of `new SQLiteStorage()`. */
export interface SQLiteStorageOptions {
  /** The database file, which is created if it does not exist. It must be on a local disk. */
  readonly path: string
  /**
   * With `always`, the default, acknowledged calls survive a power loss. With `os`, they survive only a crash of the
   * process, but are faster.
   */
  readonly flush?: 'always' | 'os' | undefined
  /**
   * The size limit for the data in the file; 16 GiB by default. Further jobs are rejected with `QUEUE_FULL`, while all
   * other calls keep working.
   */
  readonly bytesMax?: Size | undefined
  /** How long a call waits while another process writes, before it fails with `UNAVAILABLE`; `'10s'` by default. */
  readonly timeout?: Duration | undefined
  /** A clock for tests that control time; the system clock by default. */
  readonly clock?: Clock | undefined
}

const defaultBytesMax = 16 * 1024 ** 3
const hasDeadline = "state IN ('delayed', 'reserved')"
/** The back-off while another process writes. SQLite's own busy timeout would block the event loop. */
const busyBackOff: BackOff = { firstMs: 1, msMax: 20 }

interface Row {
  readonly id: number
  readonly topic: string
  readonly state: JobState
  readonly rank: number
  readonly priority: number
  readonly attempts: number
  readonly crashes: number
  readonly ttr_ms: number
}

interface Call {
  readonly run: () => unknown
  readonly resolve: (result: unknown) => void
  readonly reject: (error: unknown) => void
}

/** Stores jobs in a SQLite file, for any number of processes on one machine. */
export class SQLiteStorage implements JobStorage {
  readonly isShared = true
  readonly #path: string
  readonly #flush: 'always' | 'os'
  readonly #bytesMax: number
  readonly #timeoutMs: number
  readonly #clock: Clock
  readonly #statements = new Map<string, StatementSync>()
  #database: DatabaseSync | undefined
  #tables: Tables = { jobs: '', bodies: '' }
  #calls: Call[] = []
  #isPlanned = false
  /**
   * The last time that was read. An earlier reading means that the clock was set back. The initial value is Infinity,
   * because that may also have happened before the start.
   */
  #latestMs = Infinity

  /** @throws RingMQError  INVALID_ARGUMENT */
  constructor (options: SQLiteStorageOptions) {
    checkOptions(options, ['path', 'flush', 'bytesMax', 'timeout', 'clock'])
    const { path, flush = 'always', bytesMax = defaultBytesMax, clock = systemClock } = options ?? {}
    if (typeof path !== 'string' || path === '') throw invalidArgument('path', path, 'the name of a file')
    if (flush !== 'always' && flush !== 'os') throw invalidArgument('flush', flush, "'always' or 'os'")
    const warning = homeWarning(path)
    if (warning !== undefined) process.emitWarning(warning, 'RingMQWarning')
    this.#path = expandHome(path)
    this.#flush = flush
    this.#bytesMax = checkedBytes(bytesMax)
    this.#timeoutMs = checkedTimeout(options.timeout)
    this.#clock = clock
  }

  async open (): Promise<void> {
    // Imported lazily, because some versions of Node.js warn that the module is experimental.
    const { DatabaseSync } = await import('node:sqlite')
    try {
      const database = this.#database = new DatabaseSync(this.#path)
      const synchronous = this.#flush === 'always' ? 'FULL' : 'NORMAL'
      await this.#whenFree(`PRAGMA journal_mode = WAL; PRAGMA synchronous = ${synchronous}`)
      this.#tables = await this.#transact(() => prepareTables(database, this.#path))
    } catch (error) {
      await this.close()
      throw failure(error, this.#path)
    }
  }

  async close (): Promise<void> {
    this.#statements.clear()
    this.#database?.close()
    this.#database = undefined
    this.#latestMs = Infinity
  }

  async put (jobs: readonly NewJob[]): Promise<number[]> {
    return await this.#transact(() => {
      if (this.#usedBytes() > this.#bytesMax) {
        throw new RingMQError(
          'QUEUE_FULL',
          `the jobs in ${this.#path} have reached their limit of ${this.#bytesMax} bytes`,
          { canRetry: true }
        )
      }
      const now = this.#now()
      return jobs.map(({ topic, body, priority, delayMs, ttrMs, uniqueId = null }) => {
        const known = uniqueId === null
          ? undefined
          : this.#statement('SELECT id FROM {jobs} WHERE topic = ? AND unique_id = ?').get(topic, uniqueId)
        if (known !== undefined) return known['id'] as number
        const place = delayMs > 0 ? ['delayed', now + delayMs] as const : ['ready', priority] as const
        const { lastInsertRowid: id } = this.#statement(
          'INSERT INTO {jobs} (topic, state, rank, priority, ttr_ms, wait_ms, unique_id) VALUES (?, ?, ?, ?, ?, ?, ?)'
        )
          .run(topic, ...place, priority, ttrMs, delayMs, uniqueId)
        this.#statement('INSERT INTO {bodies} (id, body) VALUES (?, ?)').run(id, body)
        return Number(id)
      })
    })
  }

  async claim (topics: readonly string[], count: number, token: string): Promise<StoredJob[]> {
    return await this.#transact(() => {
      const now = this.#now()
      const first = topics.flatMap(topic => this.#first(topic, 'ready', count))
      if (topics.length > 1) first.sort((a, b) => a.rank - b.rank || a.id - b.id)
      return first.slice(0, count).map(({ id }) =>
        this.#stored(
          this.#statement(`
        UPDATE {jobs} SET state = 'reserved', rank = ? + ttr_ms, wait_ms = ttr_ms, attempts = attempts + 1, token = ?,
          crashes = min(crashes, attempts) -- older versions kick a job without resetting its crashes
        WHERE id = ? RETURNING *
      `).get(now, token, id) as unknown as Row
        )
      )
    })
  }

  async finish ({ id }: JobKey, token: string | undefined, outcome: Outcome): Promise<boolean> {
    return await this.#transact(() => {
      const now = this.#now()
      const isHeld = token === undefined ? "state <> 'reserved'" : "state = 'reserved' AND token = ? AND rank > ?"
      const holder = token === undefined ? [] : [token, now]
      if (outcome.to === 'deleted') {
        const isDone = this.#statement(`DELETE FROM {jobs} WHERE id = ? AND ${isHeld}`).run(id, ...holder).changes === 1
        if (isDone) this.#statement('DELETE FROM {bodies} WHERE id = ?').run(id)
        return isDone
      }
      const delayMs = outcome.to === 'ready' ? outcome.delayMs : 0
      const priority = outcome.priority ?? null
      const [state, rank, ...ranks] = outcome.to === 'buried'
        ? ['buried', '0']
        : delayMs > 0
        ? ['delayed', '?', now + delayMs]
        : ['ready', 'coalesce(?, priority)', priority]
      return this.#statement(`
        UPDATE {jobs} SET state = '${state}', rank = ${rank}, priority = coalesce(?, priority), wait_ms = ?,
          token = NULL, attempts = CASE state WHEN 'buried' THEN 0 ELSE attempts - ? END,
          crashes = CASE state WHEN 'buried' THEN 0 ELSE crashes END
        WHERE id = ? AND ${isHeld}
      `).run(...ranks, priority, delayMs, Number(isPostponed(token, outcome)), id, ...holder).changes === 1
    })
  }

  async extend ({ id }: JobKey, token: string): Promise<boolean> {
    return await this.#transact(() => {
      const now = this.#now()
      return this.#statement(
        "UPDATE {jobs} SET rank = ? + ttr_ms WHERE id = ? AND state = 'reserved' AND token = ? AND rank > ?"
      ).run(now, id, token, now).changes === 1
    })
  }

  async sweep (): Promise<number> {
    return await this.#transact(() => {
      const now = this.#now()
      this.#statement(`
        UPDATE {jobs} SET state = 'ready', rank = priority, token = NULL, crashes = crashes + (state = 'reserved')
        WHERE id IN (SELECT id FROM {jobs} WHERE ${hasDeadline} AND rank <= ? ORDER BY rank LIMIT ${sweepJobsMax})
      `).run(now)
      const { next } = this.#statement(`SELECT min(rank) AS next FROM {jobs} WHERE ${hasDeadline}`).get() as {
        next: number | null
      }
      return next === null ? Infinity : Math.max(0, next - now)
    })
  }

  async find (id: number): Promise<SeenJob | undefined> {
    return await this.#transact(() => {
      const row = this.#statement('SELECT * FROM {jobs} WHERE id = ?').get(id) as unknown as Row | undefined
      return row === undefined ? undefined : this.#seen(row)
    })
  }

  async first (topic: string, state: JobState, count: number): Promise<SeenJob[]> {
    return await this.#transact(() => this.#first(topic, state, count).map(row => this.#seen(row)))
  }

  async counts (topic?: string): Promise<Map<string, JobCounts>> {
    return await this.#transact(() => {
      const counts = new Map<string, Record<JobState, number>>()
      const where = topic === undefined ? '' : 'WHERE topic = ?'
      const rows = this.#statement(`SELECT topic, state, count(*) AS count FROM {jobs} ${where} GROUP BY topic, state`)
        .all(...topic === undefined ? [] : [topic])
      for (const row of rows) {
        const { topic, state, count } = row as { topic: string, state: JobState, count: number }
        if (!counts.has(topic)) counts.set(topic, { delayed: 0, ready: 0, reserved: 0, buried: 0 })
        counts.get(topic)![state] = count
      }
      return counts
    })
  }

  #usedBytes (): number {
    const { bytes } = this.#statement(
      'SELECT (page_count - freelist_count) * page_size AS bytes ' +
        'FROM pragma_page_count, pragma_freelist_count, pragma_page_size'
    ).get() as { bytes: number }
    return bytes
  }

  #first (topic: string, state: JobState, count: number): Row[] {
    return this.#statement('SELECT * FROM {jobs} WHERE topic = ? AND state = ? ORDER BY rank, id LIMIT ?').all(
      topic,
      state,
      count
    ) as unknown as Row[]
  }

  #stored ({ id, topic, priority, ttr_ms: ttrMs, attempts, crashes }: Row): StoredJob {
    const { body } = this.#statement('SELECT body FROM {bodies} WHERE id = ?').get(id) as { body: Uint8Array }
    const bytes = Buffer.from(body.buffer, body.byteOffset, body.byteLength)
    return { id, topic, body: bytes, priority, ttrMs, attempts, crashes: Math.min(crashes, attempts) }
  }

  #seen (row: Row): SeenJob {
    const isTimed = row.state === 'delayed' || row.state === 'reserved'
    return { ...this.#stored(row), state: row.state, remainingMs: isTimed ? Math.max(0, row.rank - this.#now()) : 0 }
  }

  /**
   * Returns the time; call it inside a transaction. If the clock was set back, it clamps deadlines so that no job waits
   * longer than its delay or TTR from now.
   */
  #now (): number {
    const now = this.#clock.wallMs()
    if (now < this.#latestMs) {
      this.#statement(`UPDATE {jobs} SET rank = ? + wait_ms WHERE ${hasDeadline} AND rank > ? + wait_ms`).run(now, now)
    }
    this.#latestMs = now
    return now
  }

  /** In `sql`, the tables are named `{jobs}` and `{bodies}`. */
  #statement (sql: string): StatementSync {
    let statement = this.#statements.get(sql)
    if (statement === undefined) {
      const { jobs, bodies } = this.#tables
      statement = this.#database!.prepare(sql.replaceAll('{jobs}', jobs).replaceAll('{bodies}', bodies))
      this.#statements.set(sql, statement)
    }
    return statement
  }

  /** Runs a function in this turn's transaction, and resolves with its result after the commit. */
  async #transact<T> (run: () => T): Promise<T> {
    const { promise, resolve, reject } = Promise.withResolvers<T>()
    this.#calls.push({ run, resolve: resolve as (result: unknown) => void, reject })
    if (!this.#isPlanned) {
      this.#isPlanned = true
      setImmediate(async () => await this.#commit())
    }
    return await promise
  }

  async #commit (): Promise<void> {
    const problem: unknown = await this.#whenFree('BEGIN IMMEDIATE').then(() => undefined, error => error)
    const calls = this.#calls
    this.#calls = []
    try {
      if (problem !== undefined) throw problem
      await this.#runTogether(calls)
    } catch (error) {
      for (const { reject } of calls) reject(failure(error, this.#path))
    }
    this.#isPlanned = this.#calls.length > 0
    if (this.#isPlanned) setImmediate(async () => await this.#commit())
  }

  /** Runs calls in the open transaction. A failing call, such as a put on a full disk, is isolated by bisection. */
  async #runTogether (calls: readonly Call[]): Promise<void> {
    try {
      const settlers = calls.map(settlerOf)
      this.#database!.exec('COMMIT')
      for (const settle of settlers) settle()
    } catch (error) {
      // SQLite rolls back some transactions by itself, such as when the disk is full.
      if (this.#database?.isTransaction === true) this.#database.exec('ROLLBACK')
      this.#latestMs = Infinity
      // After other errors, such as a failed sync, the commit may still take effect.
      if (!isRejection(error)) throw error
      if (calls.length === 1) return calls[0]!.reject(failure(error, this.#path))
      for (const half of [calls.slice(0, calls.length >> 1), calls.slice(calls.length >> 1)]) {
        await this.#whenFree('BEGIN IMMEDIATE')
        await this.#runTogether(half)
      }
    }
  }

  /** Runs a statement, and tries again while another process writes. */
  async #whenFree (sql: string): Promise<void> {
    const endMs = systemClock.monotonicMs() + this.#timeoutMs
    for (let failures = 1;; failures++) {
      if (this.#database === undefined) throw new RingMQError('CLOSED', `${this.#path} is closed`)
      try {
        return this.#database.exec(sql)
      } catch (error) {
        if (codeOf(error) !== sqliteBusy || systemClock.monotonicMs() > endMs) throw error
      }
      await sleep(backOffMs(busyBackOff, failures, cryptoRandom))
    }
  }
}

/**
 * Runs a call, and returns a function that settles its promise. A call throws a RingMQError only before it has changed
 * anything, so that error does not affect other calls.
 */
function settlerOf ({ run, resolve, reject }: Call): () => void {
  try {
    const result = run()
    return () => resolve(result)
  } catch (error) {
    if (!(error instanceof RingMQError)) throw error
    return () => reject(error)
  }
}

const sqliteBusy = 5
const sqliteFull = 13
const sqliteTooBig = 18
const sqliteConstraint = 19
/** Returns SQLite's primary result code. The upper bits hold the extended code. */
const codeOf = (error: unknown): number => ((error as { errcode?: number }).errcode ?? 0) & 0xff
const isRejection = (error: unknown): boolean => [sqliteFull, sqliteTooBig, sqliteConstraint].includes(codeOf(error))

function failure (error: unknown, path: string): RingMQError {
  if (error instanceof RingMQError) return error
  const [code, canRetry] = codeOf(error) === sqliteBusy
    ? ['UNAVAILABLE', true] as const
    : codeOf(error) === sqliteFull
    ? ['QUEUE_FULL', true] as const
    : ['STORAGE_FAILED', false] as const
  return new RingMQError(code, `${path}: ${error instanceof Error ? error.message : String(error)}`, {
    canRetry,
    cause: error
  })
}
