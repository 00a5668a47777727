/** The statements that move jobs in MySQL to another state, or delete them. */
import type { Value } from './connection.ts'
import { readyKey } from './places.ts'
import { packStack } from './stacks.ts'
import { type MySQLTables, now } from './tables.ts'
import { isPostponed, type Outcome, postponementsOf } from '../storage/storage.ts'

/** A statement or a part of one, with the values of its placeholders. */
export type Sql = readonly [sql: string, values: readonly Value[]]

/** The SQL condition that a job is still reserved with this token or, without a token, that it is not reserved. */
export const heldBy = (token: string | undefined): Sql =>
  token === undefined
    ? ["state <> 'reserved'", []]
    : [`state = 'reserved' AND token = ? AND sort_key > ${now}`, [Buffer.from(token)]]

/** The SQL condition under which an outcome applies. */
export const conditionOf = (token: string | undefined, { from }: Outcome): Sql =>
  from === undefined ? heldBy(token) : ['state = ?', [Buffer.from(from)]]

/**
 * Builds a DELETE by primary key that locks only the deleted rows. On a small table, MySQL may scan the whole index
 * despite FORCE INDEX, and deadlock with other transactions. An always-true test of a second column prevents the scan.
 *
 * @param other  the name of that second column, which must hold numbers that are never negative
 */
export const deleteStatement = (
  table: string,
  [key, other]: readonly [string, string],
  keys: readonly Value[]
): Sql => [`DELETE ${table} FROM ${table} FORCE INDEX (PRIMARY) WHERE ${key} IN (?) AND ${other} >= 0`, [keys]]

/** Makes blocked jobs ready or delayed. `LEAST` limits the wait to the job's delay if the clock was set back. */
export const unblockStatement = ({ jobs }: MySQLTables, ids: readonly number[]): Sql => [
  `UPDATE ${jobs} FORCE INDEX (PRIMARY) SET state = IF(wait_ms > 0 AND sort_key > ${now}, 'delayed', 'ready'),
    sort_key = IF(state = 'ready', ${readyKey}, LEAST(sort_key, ${now} + wait_ms))
    WHERE id IN (?) AND state = 'blocked'`,
  [ids]
]

/** Builds the statement that deletes, buries or releases a job, but only if the job meets the condition. */
export function moveStatement (
  tables: MySQLTables,
  id: number,
  token: string | undefined,
  outcome: Outcome,
  [condition, values]: Sql
): Sql {
  const where = `WHERE id = ? AND ${condition}`
  if (outcome.to === 'deleted') return [`DELETE FROM ${tables.jobs} ${where}`, [id, ...values]]
  const delayMs = outcome.to === 'ready' ? outcome.delayMs : 0
  const priority = outcome.priority ?? null
  const [state, key, ...keys] = outcome.to === 'buried'
    ? ['buried', `COALESCE(${now} + keep_failed_ms, 0)`]
    : delayMs > 0
    ? ['delayed', `${now} + ?`, delayMs]
    : ['ready', 'COALESCE(?, priority)', priority]
  const { error, stack } = outcome
  const errors: Value[] = [error === undefined ? null : Buffer.from(error)]
  if (error !== undefined) {
    errors.push(...stack === undefined ? [null, null] : [packStack(error, stack), Buffer.byteLength(stack)])
  }
  const counts = [postponementsOf(outcome), Number(isPostponed(token, outcome))]
  // MySQL applies assignments from left to right, so any that read the old `state` must come before it is set.
  return [
    `UPDATE ${tables.jobs} SET crashes = IF(state = 'buried', 0, crashes), progress = NULL,
      last_error = COALESCE(?, last_error), ${error === undefined ? '' : 'stack = ?, stack_bytes = ?,'}
      postponements = IF(state = 'buried', NULL, COALESCE(?, postponements)),
      attempts = IF(state = 'buried', 0, attempts - ?), state = '${state}', sort_key = ${key},
      priority = COALESCE(?, priority), wait_ms = ?, token = NULL
    ${where}`,
    [...errors, ...counts, ...keys, priority, delayMs, id, ...values]
  ]
}
