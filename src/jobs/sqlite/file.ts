/**
 * The connection to a SQLite file of jobs. All calls of an event loop turn run in one transaction, so that they share
 * one sync. The file may be the application's own database, so a transaction takes the write lock only once it writes,
 * and never holds it across an `await`. SQLite also takes that lock for an UPDATE that matches no row, so polls must
 * look before they change anything.
 *
 * Two copies of SQLite in one process do not see each other's locks (sqlite.org/howtocorrupt.html), so a file with the
 * application's tables is used only through the application's driver.
 */
import { existsSync } from 'node:fs'
import { type BackOff, backOffMs } from '../../base/back-off.ts'
import { systemClock } from '../../base/clock.ts'
import { cryptoRandom } from '../../base/prng.ts'
import { programImmediate } from '../../base/host/program-time.ts'
import { RingMQError } from '../../client/errors/error.ts'
import { sleep } from '../../client/timers.ts'
import { rejection } from '../queue/arguments.ts'
import { takeOverCheckpoints } from './checkpoints.ts'
import {
  bindable,
  failure,
  fileOf,
  hasCode,
  isInTransaction,
  prepare,
  rollBack,
  type SQLiteDatabase,
  type SQLiteDriver,
  type SQLValue,
  type Statement
} from './connection.ts'
import { checkUnshared, checkVersion, prepareTables, type Tables } from './schema.ts'

/** The back-off while another process writes. SQLite's own busy timeout would block the event loop. */
const busyBackOff: BackOff = { firstMs: 1, msMax: 20 }

/** The `+ 0` avoids a recompilation: SQLite compiles a statement again each time a bare `LIMIT ?` is bound. */
export const limit = 'LIMIT ? + 0'

interface Call {
  readonly run: () => unknown
  readonly resolve: (result: unknown) => void
  readonly reject: (error: unknown) => void
}

interface Connection {
  readonly database: SQLiteDatabase
  readonly statements: Map<string, Statement>
}

interface Settings {
  readonly flush: 'always' | 'os'
  readonly timeoutMs: number
  readonly driver: SQLiteDriver | undefined
}

export class SQLiteFile {
  readonly path: string
  /**
   * The wall-clock time of the last call. An earlier reading means that the clock was set back, so the stored deadlines
   * need correcting. It starts as Infinity, because that may have happened before the process started.
   */
  latestMs = Infinity
  readonly #settings: Settings
  /** The application's connections that have been found to belong to this file. */
  readonly #joined = new WeakMap<object, Connection>()
  /** The connection on which statements run. It is our own, except during {@link within}. */
  #connection: Connection | undefined
  #tables: Tables | undefined
  /** The newest row of `sqlite_schema` at the last search for the application's tables. */
  #schemaRow = 0
  #pageBytes: number | undefined
  #afterCommit: (() => void) | undefined
  #calls: Call[] = []
  #isPlanned = false

  constructor (path: string, settings: Settings) {
    this.path = path
    this.#settings = settings
  }

  async open (): Promise<void> {
    const { path } = this
    const { driver, flush } = this.#settings
    try {
      const Driver = driver ?? await this.#builtInDriver()
      const database = new Driver(path)
      this.#connection = { database, statements: new Map() }
      database.exec('PRAGMA busy_timeout = 0')
      await this.#whenFree(() => {
        if (driver === undefined) checkUnshared(database, path)
        database.exec(`PRAGMA journal_mode = WAL; PRAGMA synchronous = ${flush === 'always' ? 'FULL' : 'NORMAL'}`)
        this.#afterCommit = takeOverCheckpoints(database, Driver)
      })
      this.#tables = await this.transact(() => prepareTables(database, path))
    } catch (error) {
      this.close()
      throw this.#failure(error)
    }
  }

  async #builtInDriver (): Promise<SQLiteDriver> {
    // Imported lazily, because some versions of Node.js warn that the module is experimental.
    const { DatabaseSync } = await import('node:sqlite')
    if (!existsSync(`${this.path}-wal`)) return DatabaseSync
    // Another copy of SQLite may be using this log. A connection that can write would delete it when it is closed.
    const database = new DatabaseSync(this.path, { readOnly: true })
    this.#connection = { database, statements: new Map() }
    await this.#whenFree(() => checkUnshared(database, this.path))
    this.close()
    return DatabaseSync
  }

  close (): void {
    this.#connection?.database.close()
    this.#connection =
      this.#tables =
      this.#afterCommit =
      this.#pageBytes =
        undefined
    this.latestMs = Infinity
  }

  /** Whether the pages in use take at most this much. Each put asks, so it reads as little as it can. */
  fitsIn (bytesMax: number): boolean {
    const pragma = (name: string): number => this.get<Record<string, number>>(`PRAGMA ${name}`)![name]!
    const surplus = pragma('page_count') - bytesMax / (this.#pageBytes ??= pragma('page_size'))
    return surplus <= 0 || surplus <= pragma('freelist_count')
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

  /** Returns a cached prepared statement. `{jobs}` and the like in `sql` stand for this file's {@link Tables}. */
  statement (sql: string): Statement {
    const { database, statements } = this.#connection!
    let statement = statements.get(sql)
    if (statement === undefined) {
      statement = prepare(database, sql.replace(/{(\w+)}/g, (_, name: keyof Tables) => this.#tables![name]))
      statements.set(sql, statement)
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

  /** Rereads the schema, because a newer program may have raised its version, or the application added its tables. */
  #checkSchema (): void {
    const sql = 'SELECT version, (SELECT max(rowid) FROM sqlite_schema) AS row FROM ringmq_schema'
    const { version, row } = this.get<{ version: number, row: number }>(sql)!
    checkVersion(version, this.path)
    if (row !== this.#schemaRow && this.#settings.driver === undefined) {
      checkUnshared(this.#connection!.database, this.path)
    }
    this.#schemaRow = row
  }

  /** Runs a function at once, in the open transaction of the application's connection. If it throws, it is undone. */
  within<T> (application: object, run: () => T): T {
    const own = this.#connection
    if (own === undefined) throw this.#closed()
    try {
      const { database } = this.#connection = this.#joined.get(application) ?? this.#join(application, own)
      if (!isInTransaction(database)) throw rejection('transaction: the connection has none; run BEGIN IMMEDIATE first')
      database.exec('SAVEPOINT ringmq')
      try {
        // Take the write lock first. SQLite does not wait for it in a transaction that has already read.
        this.run('UPDATE ringmq_schema SET version = version WHERE FALSE')
        this.#checkSchema()
        const result = run()
        database.exec('RELEASE ringmq')
        return result
      } catch (error) {
        rollBack(database, 'ROLLBACK TO ringmq; RELEASE ringmq')
        throw error
      }
    } catch (error) {
      throw failure(error, this.path, 'give your connection a busy timeout, and begin with BEGIN IMMEDIATE')
    } finally {
      this.#connection = own
    }
  }

  #join (database: object, own: Connection): Connection {
    const { driver } = this.#settings
    if (driver === undefined || !(database instanceof driver)) {
      throw rejection('transaction: it must be a connection of the class that SQLiteStorage was given as its driver')
    }
    const file = fileOf(database)
    if (file === '' || file !== fileOf(own.database)) {
      throw rejection(`transaction: it is no connection to ${this.path}`)
    }
    const connection = { database, statements: new Map() }
    this.#joined.set(database, connection)
    return connection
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
    await this.#runTogether(this.#calls.splice(0))
    this.#isPlanned = this.#calls.length > 0
    if (this.#isPlanned) programImmediate(async () => await this.#commit())
  }

  /** Runs the calls in one transaction. If SQLite rejects it, retries the calls in halves to find the one at fault. */
  async #runTogether (calls: Call[], isHalf = false): Promise<void> {
    try {
      await this.#whenFree((database, isRetry) => {
        database.exec(isRetry ? 'BEGIN IMMEDIATE' : 'BEGIN DEFERRED')
        if (!isHalf) calls = calls.concat(this.#calls.splice(0))
        this.#runAndCommit(database, calls)
      })
    } catch (error) {
      // The calls that came meanwhile fail too, so that timeouts do not add up.
      if (hasCode(error, 'SQLITE_BUSY')) calls = calls.concat(this.#calls.splice(0))
      // Retry only if SQLite certainly stored nothing. A commit whose fsync failed may still take effect.
      if (calls.length > 1 && hasCode(error, 'SQLITE_FULL', 'SQLITE_TOOBIG', 'SQLITE_CONSTRAINT')) {
        await this.#runTogether(calls.slice(0, calls.length >> 1), true)
        await this.#runTogether(calls.slice(calls.length >> 1), true)
      } else {
        for (const { reject } of calls) reject(this.#failure(error))
      }
    }
  }

  /** Runs the calls in the open transaction, and settles them after its commit. A failure rolls all of them back. */
  #runAndCommit (database: SQLiteDatabase, calls: readonly Call[]): void {
    const { latestMs } = this
    try {
      if (this.#tables !== undefined) this.#checkSchema()
      const settlers = calls.map(settlerOf)
      database.exec('COMMIT')
      for (const settle of settlers) settle()
    } catch (error) {
      rollBack(database)
      this.latestMs = Math.max(latestMs, this.latestMs)
      throw error
    }
    this.#afterCommit?.()
  }

  /** Runs a function, and tries again while another connection writes. */
  async #whenFree (run: (database: SQLiteDatabase, isRetry: boolean) => void): Promise<void> {
    const endMs = systemClock.monotonicMs() + this.#settings.timeoutMs
    for (let failures = 0;; failures++) {
      if (this.#connection === undefined) throw this.#closed()
      try {
        return run(this.#connection.database, failures > 0)
      } catch (error) {
        if (!hasCode(error, 'SQLITE_BUSY') || systemClock.monotonicMs() > endMs) throw error
      }
      if (failures > 0) await sleep(backOffMs(busyBackOff, failures, cryptoRandom))
    }
  }

  #closed (): RingMQError {
    return new RingMQError('CLOSED', `${this.path} is closed`)
  }

  #failure (error: unknown): RingMQError {
    const ifBusy = 'commit your own transaction on this file before you call the queue, or give a put its connection ' +
      'as the option transaction'
    return failure(error, this.path, ifBusy)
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
