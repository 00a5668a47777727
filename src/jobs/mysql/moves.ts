/** The statement that moves a job in MySQL to another state, or deletes it. */
import type { Value } from './connection.ts'
import { type MySQLTables, now } from './tables.ts'
import { isPostponed, type Outcome } from '../storage.ts'

/** A statement or a part of one, with the values of its placeholders. */
export type Sql = readonly [sql: string, values: readonly Value[]]

/** The condition that the token holds a job or, without a token, that the job is unreserved. */
export const heldBy = (token: string | undefined): Sql =>
  token === undefined
    ? ["state <> 'reserved'", []]
    : [`state = 'reserved' AND token = ? AND sort_key > ${now}`, [Buffer.from(token)]]

/** The statement changes one row if the job meets the condition, and none otherwise. */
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
    ? ['buried', '0']
    : delayMs > 0
    ? ['delayed', `${now} + ?`, delayMs]
    : ['ready', 'COALESCE(?, priority)', priority]
  const errors = tables.has('kind') ? [outcome.error === undefined ? null : Buffer.from(outcome.error)] : []
  // MySQL assigns columns from left to right, so those that depend on the old state must come before `state`.
  return [
    `UPDATE ${tables.jobs} SET ${tables.set('crashes', "crashes = IF(state = 'buried', 0, crashes)")}
      ${tables.set('kind', 'progress = NULL, last_error = COALESCE(?, last_error)')}
      attempts = IF(state = 'buried', 0, attempts - ?), state = '${state}', sort_key = ${key},
      priority = COALESCE(?, priority), wait_ms = ?, token = NULL
    ${where}`,
    [...errors, Number(isPostponed(token, outcome)), ...keys, priority, delayMs, id, ...values]
  ]
}
