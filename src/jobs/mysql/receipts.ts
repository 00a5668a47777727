/**
 * Finds out whether a commit has happened whose response was lost. Each connection numbers its commits, and has one row
 * in the table of receipts. A transaction writes its number there, in the same request as its COMMIT.
 *
 * | events | what the next connection does |
 * |---|---|
 * | the server commits, and the response is lost | it finds the number, so the call succeeds |
 * | the server is still committing | it waits for the row's lock |
 * | the server dies before the commit, or a replica without it takes over | it finds an older number, and repeats |
 * | the request arrives after its repetition | it has closed the row, so the request fails before its COMMIT |
 * | the server cannot send a statement's result, which turns its count into -1 | it repeats: the receipt has failed |
 * | the database has no room for a receipt | it repeats the work without one, so that workers can free space |
 */
import { type BackOff, backOffMs } from '../../base/back-off.ts'
import { systemClock } from '../../base/clock.ts'
import type { MySQLConnection, Result, Session } from './connection.ts'
import type { MySQLDatabase, Receipt, Receipts } from './database.ts'
import { deleteStatement } from './moves.ts'
import { creationOf, now } from './tables.ts'

/** How long a delayed request may still arrive after its caller has timed out. */
const lateMsMax = 3_600_000
const expiredMax = 1000
/** The pauses before a table that could not be used is tried again. A failover or a backup may have been the cause. */
const pauses: BackOff = { firstMs: 1000, msMax: 60_000 }

export class MySQLReceipts implements Receipts {
  readonly remedy: string
  readonly #database: MySQLDatabase
  readonly #table: string
  readonly #expiry: string
  #commits = 0
  #isUsable = false
  #pauses = 0
  #resumeAtMs = 0

  constructor (database: MySQLDatabase, prefix: string, timeoutMs: number) {
    this.#database = database
    this.#table = `\`${prefix}_receipts\``
    this.remedy = `the call may have taken effect, which cannot be checked until this user can write the table ` +
      `${this.#table}: start one program with the right CREATE, and let any proxy pass several statements in a request`
    this.#expiry = `${now} + ${Math.ceil(Math.min(timeoutMs, 2 ** 48)) + lateMsMax}`
  }

  /** Creates the table, and lets the database use it. If that fails, only a call with a lost commit notices. */
  async prepare (): Promise<void> {
    this.#database.receipts = this
    await this.#enable(sql => this.#database.runUnlessBusy(sql)).then(() => this.removeExpired()).catch(() => {})
  }

  resume (session: Session): Promise<void> | undefined {
    if (this.#isUsable || systemClock.monotonicMs() < this.#resumeAtMs) return undefined
    return this.#enable(sql => session.run(sql)).catch(() => {})
  }

  pauseAfter ({ message }: Error): boolean {
    if (!message.toLowerCase().includes(this.#table.slice(1, -1).toLowerCase())) return false
    if (this.#isUsable) this.#pause()
    return true
  }

  next ({ name }: MySQLConnection, isAlone: boolean): Receipt | undefined {
    if (!this.#isUsable) return undefined
    const number = ++this.#commits
    const read = async (session: Session): Promise<Result | undefined> => {
      const [row] = await session.rows(`SELECT * FROM ${this.#table} WHERE name = '${name}' FOR UPDATE`)
      if (Number(row?.['number']) !== number) return undefined
      return { insertId: Number(row!['insert_id']), affectedRows: Number(row!['affected_rows']) }
    }
    return {
      // `~0` is the largest integer, so a sum with it overflows. That is an error in every SQL mode.
      commit: `INSERT INTO ${this.#table} (name, number, insert_id, affected_rows, expires_ms)
        SELECT '${name}', ${number} + ${isAlone ? '(ROW_COUNT() < 0)' : 0} * ~0, LAST_INSERT_ID(), ROW_COUNT(),
        ${this.#expiry} ${isAlone ? 'FROM DUAL WHERE ROW_COUNT() <> 0' : ''}
        ON DUPLICATE KEY UPDATE number = ${number} + is_closed * ~0, insert_id = VALUES(insert_id),
          affected_rows = VALUES(affected_rows), expires_ms = VALUES(expires_ms); COMMIT`,
      find: async session => await read(session) ?? await session.run(this.#closing(name)).then(() => read(session))
    }
  }

  async removeExpired (): Promise<void> {
    if (!this.#isUsable) return
    const sql = `SELECT name FROM ${this.#table} WHERE expires_ms < ${now} LIMIT ${expiredMax}`
    const names = (await this.#database.rows(sql)).map(row => row['name'] as Buffer)
    if (names.length === 0) return
    const [deletion, values] = deleteStatement(this.#table, ['name', 'number'], names)
    await this.#database.rows(`${deletion} AND expires_ms < ${now}`, values)
  }

  async #enable (run: (sql: string) => Promise<unknown>): Promise<void> {
    this.#pause()
    const trial = `EXPLAIN ${this.#closing('')}; EXPLAIN DELETE FROM ${this.#table} WHERE name = ''`
    await run(trial).catch(async () => {
      await run(creationOf(`${this.#table} (
        name VARBINARY(64) NOT NULL PRIMARY KEY,
        number BIGINT NOT NULL DEFAULT 0,
        insert_id BIGINT NOT NULL DEFAULT 0,
        affected_rows BIGINT NOT NULL DEFAULT 0,
        is_closed BOOL NOT NULL DEFAULT FALSE,
        expires_ms BIGINT NOT NULL`))
      await run(trial)
    })
    this.#isUsable = true
  }

  #pause (): void {
    this.#isUsable = false
    this.#resumeAtMs = systemClock.monotonicMs() + backOffMs(pauses, ++this.#pauses)
  }

  #closing (name: string): string {
    return `INSERT INTO ${this.#table} (name, is_closed, expires_ms) VALUES ('${name}', TRUE, ${this.#expiry})
      ON DUPLICATE KEY UPDATE is_closed = TRUE, expires_ms = VALUES(expires_ms)`
  }
}
