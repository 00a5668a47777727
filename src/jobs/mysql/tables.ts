/**
 * Creates the job queue's tables in MySQL, or brings them up to date. MySQL commits each change of a table by itself,
 * so every step looks at what is there, and several programs may take the steps at once. Tables that are up to date are
 * only read, so that a user needs neither CREATE nor ALTER to open them.
 */
import { isRetriable, retrying } from '../../client/deadlines.ts'
import { RingMQError } from '../../client/errors/error.ts'
import type { MySQLDatabase } from './database.ts'

/** The database's clock, in milliseconds since 1970, whatever the time zone is. */
export const now = "(TIMESTAMPDIFF(MICROSECOND, '1970-01-01', UTC_TIMESTAMP(3)) DIV 1000)"

/** The schema version. Raise it only for changes that the last release cannot work with, unlike a further column. */
const version = 2

const stateColumn = "state ENUM('delayed', 'ready', 'reserved', 'buried', 'blocked') CHARACTER SET ascii NOT NULL"

/**
 * The `kind` of a job that keeps its result or belongs to a flow; a plain job has none. An `orphan` is a reserved child
 * whose parent was cancelled. A debounced job is always marked `kept`, even if it keeps its result for 0 ms, so that
 * its end takes the lock of its debounce id.
 */
export type Kind = 'kept' | 'root' | 'child' | 'orphan'

/** The parts of the jobs table that an old one may lack, each under the name of its first column. */
const additions = {
  crashes: ['crashes INT UNSIGNED NOT NULL DEFAULT 0'],
  unique_id: ['unique_id VARBINARY(255)', 'UNIQUE KEY by_unique_id (topic, unique_id)'],
  kind: [
    "kind ENUM('kept', 'root', 'child', 'orphan') CHARACTER SET ascii",
    'keep_ms BIGINT',
    'is_run BOOLEAN',
    'last_error VARBINARY(256)',
    'progress VARBINARY(1024)'
  ],
  stack: [
    'stack BLOB',
    'stack_bytes SMALLINT',
    'trace VARBINARY(1024)',
    'keep_failed_ms BIGINT',
    'debounce_key VARBINARY(32)',
    'KEY by_stack (stack_bytes)'
  ],
  postponements: ['postponements INT UNSIGNED']
}

/** The errors that say that another program has just added a column, or is still adding it. */
const raceErrors: ReadonlySet<unknown> = new Set(['ER_DUP_FIELDNAME', 'ER_WARN_I_S_SKIPPED_TABLE'])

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
  readonly #prefix: string

  constructor (database: MySQLDatabase, prefix: string) {
    this.#database = database
    this.#prefix = prefix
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
   * Creates or upgrades the tables. It tries again while another program changes them, or a backup locks them.
   *
   * @throws RingMQError  if they cannot be changed, or a newer version has made them
   */
  async prepare (timeoutMs: number): Promise<void> {
    const canRetry = (error: unknown): boolean => isRetriable(error) || raceErrors.has(causeOf(error))
    const tables = `the tables with the prefix ${this.#prefix}`
    const found = await retrying(timeoutMs, async () => await this.#upgrade(), canRetry).catch((error: RingMQError) => {
      const remedy = causeOf(error) === 'ER_TABLEACCESS_DENIED_ERROR'
        ? '; start one program with the privileges CREATE and ALTER, and grant every user SELECT, INSERT, UPDATE ' +
          'and DELETE on all of these tables'
        : ''
      const message = `${tables} cannot be created or upgraded (${error.message})${remedy}`
      throw new RingMQError(error.code, message, { canRetry: error.canRetry, cause: error.cause })
    })
    if (found > version) {
      throw new RingMQError('STORAGE_FAILED', `${tables} were made by a newer version of this library`)
    }
  }

  /** Returns the version that it has found. It raises that last, so that a program that finds it finds all tables. */
  async #upgrade (): Promise<number> {
    const database = this.#database
    const found = await this.#version() ?? await this.#create()
    if (found > version) return found
    const others = [this.results, this.totals, this.flows, this.schedules, this.pauses, this.debounces]
    const trial = `SELECT 1 FROM ${others.join()} LIMIT 0`
    await database.rows(trial).catch(async (error: RingMQError) => {
      if (error.code !== 'STORAGE_FAILED') throw error
      for (const sql of this.#creations()) await database.runUnlessBusy(sql)
      await database.rows(trial)
    })
    const columns = await database.rows(`SHOW COLUMNS FROM ${this.jobs}`)
    const types = new Map(columns.map(row => [String(row['Field']), String(row['Type'])]))
    const changes = Object.entries(additions).filter(([column]) => !types.has(column))
      .map(([, clauses]) => clauses.map(clause => `ADD ${clause}`).join(', '))
    if (!types.get('state')!.includes('blocked')) changes.push(`MODIFY ${stateColumn}`)
    for (const change of changes) await database.runUnlessBusy(`ALTER TABLE ${this.jobs} ${change}`)
    if (found < version) await database.run(`UPDATE ${this.about} SET version = GREATEST(version, ${version})`)
    return found
  }

  /** Returns the schema version, or undefined if there are no tables or another program is still creating them. */
  async #version (): Promise<number | undefined> {
    try {
      const [row] = await this.#database.rows(`SELECT version FROM ${this.about}`)
      return row === undefined ? undefined : Number(row['version'])
    } catch (error) {
      if (causeOf(error) === 'ER_NO_SUCH_TABLE') return undefined
      throw error
    }
  }

  /** Creates the tables of version 1. The jobs get all their columns at once, so that this needs no ALTER. */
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
      token VARBINARY(200), -- or the place of a debounced job that waits
      body LONGBLOB NOT NULL,
      body_rest LONGBLOB,
      ${Object.values(additions).flat().join(', ')},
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

  /** Returns the statements that create the tables that version 1 lacks. */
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
        released_ms BIGINT, -- since when expires_ms is set; negative once the result is evicted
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
        KEY by_since (topic, since_ms)`,
      `${this.pauses} (
        name VARBINARY(600) NOT NULL PRIMARY KEY`,
      `${this.debounces} (
        name VARBINARY(32) NOT NULL PRIMARY KEY,
        job_id BIGINT NOT NULL DEFAULT 0,
        successor_id BIGINT NOT NULL DEFAULT 0,
        put_ms BIGINT NOT NULL DEFAULT 0,
        KEY by_successor (successor_id)`
    ].map(creationOf)
  }
}

export const creationOf = (table: string): string =>
  `CREATE TABLE IF NOT EXISTS ${table}\n) ENGINE = InnoDB ROW_FORMAT = DYNAMIC`

/** Returns the driver's code for the failure of a statement. */
const causeOf = (error: unknown): unknown => ((error as Error).cause as { code?: string } | undefined)?.code
