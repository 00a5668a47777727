/**
 * The connection to a SQLite file of jobs. All calls of an event loop turn run in one transaction, so that they share
 * one sync. The file may be the application's own database, so a transaction takes the write lock only once it writes.
 * SQLite also takes that lock for an UPDATE that matches no row, so polls must look before they change anything.
 */
import type { DatabaseSync, StatementSync } from 'node:sqlite'
import { type BackOff, backOffMs } from '../../base/back-off.ts'
import { systemClock } from '../../base/clock.ts'
import { cryptoRandom } from '../../base/prng.ts'
import { isError, isUint8Array } from '../../base/host/realms.ts'
import { programImmediate } from '../../base/host/program-time.ts'
import { RingMQError } from '../../client/errors/error.ts'
import { sleep } from '../../client/timers.ts'
import { checkVersion, prepareTables, type Tables } from './schema.ts'

/** The back-off while another process writes. SQLite's own busy timeout would block the event loop. */
const busyBackOff: BackOff = { firstMs: 1, msMax: 20 }

export type SQLValue = string | number | Uint8Array | null

/** The `+ 0` avoids a recompilation: SQLite compiles a statement again each time a bare `LIMIT ?` is bound. */
export const limit = 'LIMIT ? + 0'

/** An empty view of a one-byte buffer. Node 22 binds an empty array as NULL unless it has memory behind it. */
const emptyBlob = new Uint8Array(1).subarray(0, 0)
const bindable = (value: SQLValue): SQLValue => isUint8Array(value) && value.length === 0 ? emptyBlob : value

interface Call {
  readonly run: () => unknown
  readonly resolve: (result: unknown) => void
  readonly reject: (error: unknown) => void
}

export class SQLiteFile {
  readonly path: string
  /**
   * The wall-clock time of the last call. An earlier reading means that the clock was set back, so the stored deadlines
   * need correcting. It starts as Infinity, because that may have happened before the process started.
   */
  latestMs = Infinity
  readonly #flush: 'always' | 'os'
  readonly #timeoutMs: number
  readonly #statements = new Map<string, StatementSync>()
  #database: DatabaseSync | undefined
  #tables: Tables | undefined
  #calls: Call[] = []
  #isPlanned = false

  constructor (path: string, flush: 'always' | 'os', timeoutMs: number) {
    this.path = path
    this.#flush = flush
    this.#timeoutMs = timeoutMs
  }

  async open (): Promise<void> {
    // Imported lazily, because some versions of Node.js warn that the module is experimental.
    const { DatabaseSync } = await import('node:sqlite')
    try {
      const database = this.#database = new DatabaseSync(this.path)
      const synchronous = this.#flush === 'always' ? 'FULL' : 'NORMAL'
      await this.#whenFree(`PRAGMA journal_mode = WAL; PRAGMA synchronous = ${synchronous}`)
      this.#tables = await this.transact(() => prepareTables(database, this.path))
    } catch (error) {
      this.close()
      throw failure(error, this.path)
    }
  }

  close (): void {
    this.#statements.clear()
    this.#database?.close()
    this.#database = this.#tables = undefined
    this.latestMs = Infinity
  }

  get usedBytes (): number {
    return this.get<{ bytes: number }>(
      'SELECT (page_count - freelist_count) * page_size AS bytes ' +
        'FROM pragma_page_count, pragma_freelist_count, pragma_page_size'
    )!.bytes
  }

  /**
   * Throws if a name contains a NUL character and this Node version (such as 22.15) would read it back truncated.
   * @throws RingMQError  NOT_SUPPORTED
   */
  checkNames (...names: ReadonlyArray<string | undefined>): void {
    if (names.some(name => name?.includes('\0')) && this.get<{ nul: string }>('SELECT char(0) AS nul')!.nul === '') {
      throw new RingMQError(
        'NOT_SUPPORTED',
        `SQLite in Node ${process.version} cannot read a topic, key or name with a NUL character; use a newer Node`
      )
    }
  }

  /** Returns a cached prepared statement. `{jobs}` and `{bodies}` in `sql` stand for this file's table names. */
  statement (sql: string): StatementSync {
    let statement = this.#statements.get(sql)
    if (statement === undefined) {
      const { jobs, bodies } = this.#tables!
      statement = this.#database!.prepare(sql.replaceAll('{jobs}', jobs).replaceAll('{bodies}', bodies))
      this.#statements.set(sql, statement)
    }
    return statement
  }

  get<Row> (sql: string, ...values: SQLValue[]): Row | undefined {
    return this.statement(sql).get(...values) as Row | undefined
  }

  all<Row> (sql: string, ...values: SQLValue[]): Row[] {
    return this.statement(sql).all(...values) as Row[]
  }

  /** @returns the number of changed rows */
  run (sql: string, ...values: SQLValue[]): number {
    return Number(this.statement(sql).run(...values.map(bindable)).changes)
  }

  /** Runs an UPDATE only if a row matches, so that it takes no write lock otherwise. Each `?` stands for `value`. */
  updateIfAny (table: string, assignment: string, condition: string, value: SQLValue): void {
    if (this.get(`SELECT 1 FROM ${table} WHERE ${condition}`, value) === undefined) return
    this.run(`UPDATE ${table} SET ${assignment} WHERE ${condition}`, value, value)
  }

  /** Rereads the schema version, which a newer program may have raised. */
  #checkVersion (): void {
    checkVersion(this.get<{ version: number }>('SELECT version FROM ringmq_schema')!.version, this.path)
  }

  /** Runs a function in the transaction shared by this event loop turn, and returns its result after the commit. */
  async transact<T> (run: () => T): Promise<T> {
    const { promise, resolve, reject } = Promise.withResolvers<T>()
    this.#calls.push({ run, resolve: resolve as (result: unknown) => void, reject })
    if (!this.#isPlanned) {
      this.#isPlanned = true
      programImmediate(async () => await this.#commit())
    }
    return await promise
  }

  async #commit (): Promise<void> {
    if (!this.#tryAtOnce()) await this.#runLocked()
    this.#isPlanned = this.#calls.length > 0
    if (this.#isPlanned) programImmediate(async () => await this.#commit())
  }

  /** Runs the waiting calls without asking for the write lock first. Returns false if they must be run again. */
  #tryAtOnce (): boolean {
    if (this.#database === undefined) return false
    const calls = this.#calls.splice(0)
    try {
      this.#database.exec('BEGIN DEFERRED')
      this.#runAndCommit(calls)
    } catch (error) {
      if (codeOf(error) === sqliteBusy || isRejection(error)) {
        this.#calls = calls.concat(this.#calls)
        return false
      }
      for (const { reject } of calls) reject(failure(error, this.path))
    }
    return true
  }

  async #runLocked (): Promise<void> {
    const problem: unknown = await this.#whenFree('BEGIN IMMEDIATE').then(() => undefined, error => error)
    const calls = this.#calls
    this.#calls = []
    try {
      if (problem !== undefined) throw problem
      await this.#runTogether(calls)
    } catch (error) {
      for (const { reject } of calls) reject(failure(error, this.path))
    }
  }

  /** Runs the calls in one transaction. If SQLite rejects it, retries the calls in halves to find the one at fault. */
  async #runTogether (calls: readonly Call[]): Promise<void> {
    try {
      this.#runAndCommit(calls)
    } catch (error) {
      // Retry only if SQLite certainly stored nothing. A commit whose fsync failed may still take effect.
      if (!isRejection(error)) throw error
      if (calls.length === 1) return calls[0]!.reject(failure(error, this.path))
      for (const half of [calls.slice(0, calls.length >> 1), calls.slice(calls.length >> 1)]) {
        await this.#whenFree('BEGIN IMMEDIATE')
        await this.#runTogether(half)
      }
    }
  }

  /** Runs the calls in the open transaction, and settles them after its commit. A failure rolls all of them back. */
  #runAndCommit (calls: readonly Call[]): void {
    const { latestMs } = this
    try {
      if (this.#tables !== undefined) this.#checkVersion()
      const settlers = calls.map(settlerOf)
      this.#database!.exec('COMMIT')
      for (const settle of settlers) settle()
    } catch (error) {
      this.#rollBack()
      this.latestMs = Math.max(latestMs, this.latestMs)
      throw error
    }
  }

  #rollBack (): void {
    try {
      this.#database?.exec('ROLLBACK')
    } catch (error) {
      // After some errors, such as a full disk, SQLite rolls back by itself and our ROLLBACK fails. Node 22.15 cannot
      // tell us whether that has happened, so ignore the error.
      if (codeOf(error) !== sqliteError) throw error
    }
  }

  /** Runs a statement, and tries again while another process writes. */
  async #whenFree (sql: string): Promise<void> {
    const endMs = systemClock.monotonicMs() + this.#timeoutMs
    for (let failures = 1;; failures++) {
      if (this.#database === undefined) throw new RingMQError('CLOSED', `${this.path} is closed`)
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

const sqliteError = 1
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
  const advice = code === 'UNAVAILABLE'
    ? '; the queue has its own connection, so commit your own transaction on this file before you call the queue'
    : ''
  return new RingMQError(code, `${path}: ${isError(error) ? error.message : String(error)}${advice}`, {
    canRetry,
    cause: error
  })
}
