/**
 * Limits the total size of stack traces in MySQL. A trace is stored in its job's row, so any RingMQ version deletes it
 * with the job. Older versions update a job's error without its trace, so each trace is prefixed with its error
 * message, and is ignored if the two no longer match.
 *
 * Each program measures the total now and then, and adds what it stores meanwhile. Programs may therefore exceed the
 * budget by what the others store within a few seconds.
 */
import { systemClock } from '../../base/clock.ts'
import { jobBounds } from '../../domain/job-bounds.ts'
import type { Row } from './connection.ts'
import type { MySQLDatabase } from './database.ts'
import type { MySQLTables } from './tables.ts'

const measurePauseMs = 5000

export const packStack = (error: string, stack: string): Buffer => Buffer.from(`${error}\0${stack}`)

export function stackOf (row: Row): string | undefined {
  const [packed, head] = [String(row['stack']), `${row['last_error']}\0`]
  return packed.startsWith(head) ? packed.slice(head.length) : undefined
}

export class StackBudget {
  readonly #database: MySQLDatabase
  readonly #tables: MySQLTables
  #bytes = 0
  #nextMeasureMs = 0

  constructor (database: MySQLDatabase, tables: MySQLTables) {
    this.#database = database
    this.#tables = tables
  }

  async admits (stack: string): Promise<boolean> {
    if (!this.#tables.has('stack')) return false
    if (systemClock.monotonicMs() >= this.#nextMeasureMs) {
      const sql = `SELECT SUM(stack_bytes) AS bytes FROM ${this.#tables.jobs} WHERE stack_bytes > 0`
      this.#bytes = Number((await this.#database.rows(sql))[0]!['bytes'])
      this.#nextMeasureMs = systemClock.monotonicMs() + measurePauseMs
    }
    this.#bytes += Buffer.byteLength(stack)
    return this.#bytes <= jobBounds.stacksBytesMax
  }
}
