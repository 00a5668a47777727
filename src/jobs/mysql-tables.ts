/**
 * Creates the tables of jobs in MySQL, and adds the columns that tables of older versions lack. Older versions ignore
 * those columns, so they can share the tables. Other programs may do the same steps at the same time.
 */
import { RingMQError } from '../client/errors/error.ts'
import type { MySQLDatabase } from './mysql-database.ts'

/** The database's clock, in milliseconds since 1970, whatever the time zone is. */
export const now = "(TIMESTAMPDIFF(MICROSECOND, '1970-01-01', UTC_TIMESTAMP(3)) DIV 1000)"

/** The schema version. It is incremented only for changes that older versions of the library cannot work with. */
const version = 1

const additions = {
  crashes: { clauses: ['crashes INT UNSIGNED NOT NULL DEFAULT 0'], lack: 'crashes count as failures' },
  unique_id: {
    clauses: ['unique_id VARBINARY(255)', 'UNIQUE KEY by_unique_id (topic, unique_id)'],
    lack: 'jobs cannot have a uniqueId'
  }
} as const

type AddedColumn = keyof typeof additions

export class MySQLTables {
  /** The quoted names. */
  readonly jobs: string
  readonly about: string
  readonly #database: MySQLDatabase
  #columns: ReadonlySet<unknown> = new Set()

  constructor (database: MySQLDatabase, prefix: string) {
    this.#database = database
    this.jobs = `\`${prefix}_jobs\``
    this.about = `\`${prefix}_about\``
  }

  /**
   * Creates or upgrades the tables. If a column cannot be added, for lack of privileges or during a backup, it only
   * warns, because the program has worked without that column so far.
   *
   * @throws RingMQError  STORAGE_FAILED if a newer version has created the tables
   */
  async prepare (): Promise<void> {
    if ((await this.#version() ?? await this.#create()) > version) {
      const tables = `the tables ${this.jobs} and ${this.about}`
      throw new RingMQError('STORAGE_FAILED', `${tables} were made by a newer version of this library`)
    }
    await this.#readColumns()
    for (const column of Object.keys(additions) as AddedColumn[]) {
      await this.add(column).catch((error: Error) => process.emitWarning(error.message, 'RingMQWarning'))
    }
  }

  has (column: AddedColumn): boolean {
    return this.#columns.has(column)
  }

  /**
   * @throws RingMQError  if the column is missing and cannot be added now; the message has the statement that adds it
   */
  async add (column: AddedColumn): Promise<void> {
    if (!this.has(column)) await this.#readColumns()
    if (this.has(column)) return
    const { clauses, lack } = additions[column]
    const sql = `ALTER TABLE ${this.jobs} ${clauses.map(clause => `ADD ${clause}`).join(', ')}`
    const problem = await this.#database.runOnce(sql).then(() => undefined, (error: RingMQError) => error)
    await this.#readColumns()
    if (problem === undefined || this.has(column)) return
    const message = `${lack} until this statement has run: ${sql} (${problem.message})`
    throw new RingMQError(problem.code, message, { canRetry: problem.canRetry, cause: problem })
  }

  async #readColumns (): Promise<void> {
    const rows = await this.#database.rows(`SHOW COLUMNS FROM ${this.jobs}`)
    this.#columns = new Set(rows.map(row => String(row['Field'])))
  }

  /** @returns undefined if there are no tables, or another program has only begun to create them */
  async #version (): Promise<number | undefined> {
    try {
      const [row] = await this.#database.rows(`SELECT version FROM ${this.about}`)
      return row === undefined ? undefined : Number(row['version'])
    } catch (error) {
      if (((error as Error).cause as { code?: string } | undefined)?.code === 'ER_NO_SUCH_TABLE') return undefined
      throw error
    }
  }

  /** Inserts the version row last, so that a program that finds this row also finds all tables. */
  async #create (): Promise<number> {
    await this.#database.run(`CREATE TABLE IF NOT EXISTS ${this.jobs} (
      id BIGINT NOT NULL AUTO_INCREMENT PRIMARY KEY,
      topic VARBINARY(600) NOT NULL, -- 200 characters of UTF-16
      state ENUM('delayed', 'ready', 'reserved', 'buried') CHARACTER SET ascii NOT NULL,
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
    await this.#database.run(`INSERT IGNORE INTO ${this.about} VALUES (1, ${version}, ${now})`)
    return (await this.#version())!
  }
}
