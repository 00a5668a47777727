/**
 * Limits the total size of stack traces in MySQL. Traces are stored in the jobs table, so that a trace is deleted along
 * with its job. Old tables have jobs whose error was replaced without its trace. To detect that, each trace is prefixed
 * with its error message, and is ignored if the job's error is different.
 *
 * Each program queries the total size every few seconds, and in between counts only the traces that it stores itself.
 * The total can therefore exceed the limit by what other programs store in those seconds.
 */
import { systemClock } from '../../base/clock.ts'
import { jobBounds } from '../../protocol/domain/job-bounds.ts'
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
    if (systemClock.monotonicMs() >= this.#nextMeasureMs) {
      const sql = `SELECT SUM(stack_bytes) AS bytes FROM ${this.#tables.jobs} WHERE stack_bytes > 0`
      this.#bytes = Number((await this.#database.rows(sql))[0]!['bytes'])
      this.#nextMeasureMs = systemClock.monotonicMs() + measurePauseMs
    }
    this.#bytes += Buffer.byteLength(stack)
    return this.#bytes <= jobBounds.stacksBytesMax
  }
}
