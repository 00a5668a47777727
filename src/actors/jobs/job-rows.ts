/** Tells jobs from the other rows of `__jobs`. */
import { type Rows, RowState } from '../../pending/rows.ts'

/** Returns the row of the job with this id, or -1. Rows that are no jobs have ids too, but clients cannot name them. */
export function findJob (rows: Rows, id: number): number {
  const row = rows.find(id)
  const state = rows.state(row)
  return state === RowState.job || state === RowState.reserved || state === RowState.buried ? row : -1
}
