/** Stores the paused topics in MySQL. The queries that reserve jobs check them inline, which saves a round trip. */
import { jobBounds } from '../../protocol/domain/job-bounds.ts'
import { tooManyPauses } from '../storage/bounds.ts'
import type { MySQLDatabase } from './database.ts'
import type { MySQLTables } from './tables.ts'

export class MySQLPauses {
  readonly #database: MySQLDatabase
  readonly #tables: MySQLTables

  constructor (database: MySQLDatabase, tables: MySQLTables) {
    this.#database = database
    this.#tables = tables
  }

  /** Returns SQL for "this topic is not paused". MySQL can evaluate it without reading any of the topic's jobs. */
  isRunning (topic: Buffer): string {
    return `(SELECT COUNT(*) FROM ${this.#tables.pauses} WHERE name = X'${topic.toString('hex')}') = 0`
  }

  async has (topic: string): Promise<boolean> {
    const sql = `SELECT 1 FROM ${this.#tables.pauses} WHERE name = ?`
    return (await this.#database.rows(sql, [Buffer.from(topic)])).length > 0
  }

  async set (topic: string, isPaused: boolean): Promise<void> {
    if (await this.has(topic) === isPaused) return
    const { pauses } = this.#tables
    if (isPaused) {
      const [row] = await this.#database.rows(`SELECT COUNT(*) AS topics FROM ${pauses}`)
      if (Number(row!['topics']) >= jobBounds.pausedTubesMax) throw tooManyPauses()
    }
    const sql = isPaused ? `REPLACE INTO ${pauses} VALUES (?)` : `DELETE FROM ${pauses} WHERE name = ?`
    await this.#database.run(sql, [Buffer.from(topic)])
  }
}
