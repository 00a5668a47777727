/**
 * Creates the job queue's tables in MySQL, or adds missing columns to tables that an older RingMQ created. Older
 * versions ignore the new columns, so old and new programs can share the tables. Programs may run this concurrently.
 *
 * Results, flows and schedules need schema version 2, because an older program would silently delete jobs that use
 * them. The schema is upgraded when one of these features is first used. The "control" features, such as pauses and
 * debouncing, add columns and two tables but keep the version, because version 2 programs can ignore the additions.
 */
import { RingMQError } from '../../client/errors/error.ts'
import type { MySQLDatabase } from './database.ts'
import type { NewJob } from '../storage/storage.ts'

/** The database's clock, in milliseconds since 1970, whatever the time zone is. */
export const now = "(TIMESTAMPDIFF(MICROSECOND, '1970-01-01', UTC_TIMESTAMP(3)) DIV 1000)"

/** The schema version. It is incremented only for changes that older versions of the library cannot work with. */
const version = 2

const stateColumn = "state ENUM('delayed', 'ready', 'reserved', 'buried', 'blocked') CHARACTER SET ascii NOT NULL"

/**
 * The `kind` of a job that keeps its result or belongs to a flow; a plain job has none. An `orphan` is a reserved child
 * whose parent was cancelled. A debounced job is always marked `kept`, even if it keeps its result for 0 ms. That stops
 * older RingMQ versions from making it ready while it is blocked.
 */
export type Kind = 'kept' | 'root' | 'child' | 'orphan'

const additions = {
  crashes: { clauses: ['crashes INT UNSIGNED NOT NULL DEFAULT 0'], lack: 'crashes count as failures' },
  unique_id: {
    clauses: ['unique_id VARBINARY(255)', 'UNIQUE KEY by_unique_id (topic, unique_id)'],
    lack: 'jobs cannot have a uniqueId'
  },
  kind: {
    clauses: [
      "kind ENUM('kept', 'root', 'child', 'orphan') CHARACTER SET ascii",
      'keep_ms BIGINT',
      'is_run BOOLEAN',
      'last_error VARBINARY(256)',
      'progress VARBINARY(1024)'
    ],
    lack: 'last errors, progress, results, flows and schedules are not stored'
  },
  stack: {
    clauses: [
      'stack BLOB',
      'stack_bytes SMALLINT',
      'trace VARBINARY(1024)',
      'keep_failed_ms BIGINT',
      'debounce_key VARBINARY(32)',
      'KEY by_stack (stack_bytes)'
    ],
    lack: 'stack traces and trace context are not stored, and pauses, debounceId and keepFailed do not work'
  },
  postponements: { clauses: ['postponements INT UNSIGNED'], lack: 'postponements are not counted' }
} as const

type AddedColumn = keyof typeof additions

const version2Columns: readonly AddedColumn[] = ['crashes', 'unique_id', 'kind']

export class MySQLTables {
  /** The names of the tables, quoted for use in SQL. */
  readonly jobs: string
  readonly about: string
  readonly results: string
  readonly totals: string
  readonly flows: string
  readonly schedules: string
  readonly pauses: string
  readonly debounces: string
  readonly #database: MySQLDatabase
  /** The types of the columns of jobs, by name. */
  #columns: ReadonlyMap<string, string> = new Map()
  #isUpgraded = false
  #hasControl = false

  constructor (database: MySQLDatabase, prefix: string) {
    this.#database = database
    this.jobs = `\`${prefix}_jobs\``
    this.about = `\`${prefix}_about\``
    this.results = `\`${prefix}_results\``
    this.totals = `\`${prefix}_totals\``
    this.flows = `\`${prefix}_flows\``
    this.schedules = `\`${prefix}_schedules\``
    this.pauses = `\`${prefix}_pauses\``
    this.debounces = `\`${prefix}_debounces\``
  }

  /**
   * Creates or upgrades the tables. Adding a column can fail for lack of privileges or during a backup. That causes
   * only a warning, because the program has worked without the column so far.
   *
   * @throws RingMQError  STORAGE_FAILED if a newer version has created the tables
   */
  async prepare (): Promise<void> {
    const found = await this.#version() ?? await this.#create()
    if (found > version) {
      const tables = `the tables ${this.jobs} and ${this.about}`
      throw new RingMQError('STORAGE_FAILED', `${tables} were made by a newer version of this library`)
    }
    this.noteVersion(found)
    await this.#readColumns()
    const warn = (error: Error): void => process.emitWarning(error.message, 'RingMQWarning')
    for (const column of version2Columns) await this.add(column).catch(warn)
    await this.addControl().catch(warn)
    await this.add('postponements').catch(warn)
  }

  has (column: AddedColumn): boolean {
    return this.#columns.has(column) || (this.#isUpgraded && version2Columns.includes(column))
  }

  /** Whether the tables and columns for pauses, debouncing and stack traces are known to exist and be readable. */
  get hasControl (): boolean {
    return this.#hasControl
  }

  /** Checks whether the schema for pauses and debouncing exists by now. Another program may have added it. */
  async checkControl (): Promise<boolean> {
    if (this.#hasControl) return true
    await this.#readColumns()
    const sql = `SELECT 1 FROM ${this.pauses}, ${this.debounces} LIMIT 0`
    this.#hasControl = this.has('stack') && await this.#database.rows(sql).then(() => true, (error: RingMQError) => {
      if (error.code !== 'STORAGE_FAILED') throw error
      return false
    })
    return this.#hasControl
  }

  /**
   * Adds the schema for pauses and debouncing. The new columns are added last, so if they exist, the new tables do too.
   *
   * @throws RingMQError  if the tables cannot be changed now; the message names the required privileges
   */
  async addControl (): Promise<void> {
    if (await this.checkControl()) return
    const need = `pauses, debounceId, keepFailed, stack traces and trace context need the tables ${this.pauses} and ` +
      `${this.debounces}: start one program with the rights CREATE and ALTER, and let this user read and write them`
    await this.#define(
      need,
      [
        `${this.pauses} (
        name VARBINARY(600) NOT NULL PRIMARY KEY`,
        `${this.debounces} (
        name VARBINARY(32) NOT NULL PRIMARY KEY,
        job_id BIGINT NOT NULL DEFAULT 0,
        successor_id BIGINT NOT NULL DEFAULT 0,
        put_ms BIGINT NOT NULL DEFAULT 0,
        KEY by_successor (successor_id)`
      ].map(creationOf)
    )
    await this.add('stack')
    if (!await this.checkControl()) throw new RingMQError('STORAGE_FAILED', need)
  }

  /** Whether the tables are known to have all that these jobs need. */
  canStore (jobs: ReadonlyArray<Partial<NewJob>>): boolean {
    return (this.#hasControl || !jobs.some(needsControl)) && (this.#isUpgraded || !jobs.some(needsUpgrade)) &&
      (this.has('unique_id') || !jobs.some(hasIdempotencyKey))
  }

  /** @throws RingMQError  if the tables lack what these jobs need, and cannot be changed now */
  async prepareFor (jobs: ReadonlyArray<Partial<NewJob>>): Promise<void> {
    if (jobs.some(needsControl)) await this.addControl()
    if (jobs.some(needsUpgrade)) await this.upgrade()
    if (jobs.some(hasIdempotencyKey)) await this.add('unique_id')
  }

  /** Returns `assignments` and a comma for use in a `SET` clause, or '' if the table does not have `column` yet. */
  set (column: AddedColumn, assignments: string): string {
    return this.has(column) ? `${assignments},` : ''
  }

  /** Whether the tables are known to have version 2. Another program may have upgraded them since. */
  get isUpgraded (): boolean {
    return this.#isUpgraded
  }

  /** Records the schema version that a caller has read along with other data, which saves a separate query. */
  noteVersion (found: unknown): void {
    this.#isUpgraded ||= Number(found) >= version
  }

  /** Whether the tables have version 2 now. */
  async checkUpgraded (): Promise<boolean> {
    if (!this.#isUpgraded) this.noteVersion(await this.#version())
    return this.#isUpgraded
  }

  /**
   * Upgrades the tables to version 2. The version changes last, so that a program that finds it also finds all tables.
   *
   * @throws RingMQError  if the tables cannot be changed now; the message has the statement that failed
   */
  async upgrade (): Promise<void> {
    if (await this.checkUpgraded()) return
    for (const column of version2Columns) await this.add(column)
    const hasBlocked = this.#columns.get('state')!.includes('blocked')
    await this.#define(
      'the first use of debounceId, keep, flows or schedules needs the rights CREATE and ALTER, and no running backup',
      [...hasBlocked ? [] : [`ALTER TABLE ${this.jobs} MODIFY ${stateColumn}`], ...this.#creations()]
    )
    await this.#database.run(`UPDATE ${this.about} SET version = GREATEST(version, ${version})`)
    this.#isUpgraded = true
  }

  /**
   * @throws RingMQError  if the column is missing and cannot be added now; the message has the statement that adds it
   */
  async add (column: AddedColumn): Promise<void> {
    if (!this.has(column)) await this.#readColumns()
    if (this.has(column)) return
    const { clauses, lack } = additions[column]
    const sql = `ALTER TABLE ${this.jobs} ${clauses.map(clause => `ADD ${clause}`).join(', ')}`
    const problem = await this.#database.runUnlessBusy(sql).then(() => undefined, (error: RingMQError) => error)
    await this.#readColumns()
    if (problem === undefined || this.has(column)) return
    const message = `${lack} until this statement has run: ${sql} (${problem.message})`
    throw new RingMQError(problem.code, message, { canRetry: problem.canRetry, cause: problem })
  }

  /** Runs statements that change the schema. `need` explains their purpose in the error message if one fails. */
  async #define (need: string, statements: readonly string[]): Promise<void> {
    for (const sql of statements) {
      await this.#database.runUnlessBusy(sql).catch(({ code, message, canRetry, cause }: RingMQError) => {
        throw new RingMQError(code, `${need}: ${sql.split(/ \(\n| MODIFY/)[0]} (${message})`, { canRetry, cause })
      })
    }
  }

  async #readColumns (): Promise<void> {
    const rows = await this.#database.rows(`SHOW COLUMNS FROM ${this.jobs}`)
    this.#columns = new Map(rows.map(row => [String(row['Field']), String(row['Type'])]))
  }

  /** Returns the schema version, or undefined if there are no tables or another program is still creating them. */
  async #version (): Promise<number | undefined> {
    try {
      const [row] = await this.#database.rows(`SELECT version FROM ${this.about}`)
      return row === undefined ? undefined : Number(row['version'])
    } catch (error) {
      if (((error as Error).cause as { code?: string } | undefined)?.code === 'ER_NO_SUCH_TABLE') return undefined
      throw error
    }
  }

  /** Creates the tables. The schema version is written last, so a program that finds it can rely on all tables. */
  async #create (): Promise<number> {
    await this.#database.run(`CREATE TABLE IF NOT EXISTS ${this.jobs} (
      id BIGINT NOT NULL AUTO_INCREMENT PRIMARY KEY,
      topic VARBINARY(600) NOT NULL, -- 200 characters of UTF-16
      ${stateColumn},
      sort_key BIGINT NOT NULL,
      priority INT UNSIGNED NOT NULL,
      attempts INT UNSIGNED NOT NULL DEFAULT 0,
      ttr_ms BIGINT NOT NULL,
      wait_ms BIGINT NOT NULL, -- how long the present delay or reservation is in all
      token VARBINARY(200),
      body LONGBLOB NOT NULL,
      body_rest LONGBLOB,
      ${Object.values(additions).flatMap(({ clauses }) => clauses).join(', ')},
      KEY in_order (topic, state, sort_key, id)
    ) ENGINE = InnoDB ROW_FORMAT = DYNAMIC`)
    await this.#database.run(`CREATE TABLE IF NOT EXISTS ${this.about} (
      id INT NOT NULL PRIMARY KEY,
      version INT NOT NULL,
      clock_ms BIGINT NOT NULL -- the time when a program last looked
    ) ENGINE = InnoDB`)
    await this.#database.run(`INSERT IGNORE INTO ${this.about} VALUES (1, 1, ${now})`)
    return (await this.#version())!
  }

  /** Returns the statements that create the tables of schema version 2, for results, flows and schedules. */
  #creations (): string[] {
    return [
      `${this.results} (
        id BIGINT NOT NULL PRIMARY KEY,
        topic VARBINARY(600) NOT NULL,
        unique_id VARBINARY(255),
        outcome ENUM('done', 'failed', 'cancelled') CHARACTER SET ascii NOT NULL,
        result MEDIUMBLOB,
        is_dropped BOOL NOT NULL,
        last_error VARBINARY(256),
        bytes INT NOT NULL,
        kept_until_ms BIGINT NOT NULL,
        expires_ms BIGINT, -- NULL while the job's flow needs it, and then kept_until_ms
        released_ms BIGINT, -- since when expires_ms is set
        KEY by_expiry (expires_ms),
        KEY by_age (released_ms),
        KEY by_unique_id (unique_id, topic)`,
      `${this.totals} (
        slot INT NOT NULL PRIMARY KEY,
        results BIGINT NOT NULL,
        bytes BIGINT NOT NULL`,
      `${this.flows} (
        id BIGINT NOT NULL PRIMARY KEY,
        root_id BIGINT NOT NULL,
        parent_id BIGINT,
        runs_anyway BOOL NOT NULL, -- whether parents run although a child has failed
        state ENUM('open', 'buried', 'finished') CHARACTER SET ascii NOT NULL DEFAULT 'open',
        KEY by_parent (parent_id, state),
        KEY by_state (state, root_id)`,
      `${this.schedules} (
        name VARBINARY(200) NOT NULL PRIMARY KEY,
        topic VARBINARY(600) NOT NULL,
        rule VARBINARY(800) NOT NULL,
        due_ms BIGINT NOT NULL,
        utc_offset_ms BIGINT NOT NULL,
        since_ms BIGINT NOT NULL,
        last_run BIGINT NOT NULL,
        dropped_ticks BIGINT NOT NULL,
        priority INT UNSIGNED NOT NULL,
        ttr_ms BIGINT NOT NULL,
        keep_ms BIGINT,
        body LONGBLOB NOT NULL,
        body_rest LONGBLOB,
        KEY by_due (topic, due_ms),
        KEY by_since (topic, since_ms)`
    ].map(creationOf)
  }
}

export const creationOf = (table: string): string =>
  `CREATE TABLE IF NOT EXISTS ${table}\n) ENGINE = InnoDB ROW_FORMAT = DYNAMIC`

const needsControl = ({ debounceId, keepFailedMs }: Partial<NewJob>): boolean =>
  (debounceId ?? keepFailedMs) !== undefined
const needsUpgrade = ({ debounceId, keepMs }: Partial<NewJob>): boolean => (debounceId ?? keepMs) !== undefined
const hasIdempotencyKey = ({ uniqueId }: Partial<NewJob>): boolean => uniqueId !== undefined
