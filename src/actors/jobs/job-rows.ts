/** Interprets the rows of `__jobs`: which of them are jobs, and what their optional columns mean. */
import { hasControlOptions, hasOptions } from '../../domain/job-options.ts'
import type { OptionalColumns } from '../../pending/optional-columns.ts'
import { type Rows, RowState } from '../../pending/rows.ts'
import type { JobOutcome, NewJob } from './messages.ts'

/** The values of the column `outcome`, which are stored in the log. */
export const StoredOutcome = { completed: 1, failed: 2, cancelled: 3, resultDropped: 4 } as const
/** The values of the column `onChildFailure`, which are stored in the log. Every job of a flow has one. */
export const StoredPolicy = { fail: 1, run: 2 } as const

/** Returns the store row of the job with this id, or -1. Rows that are not jobs, such as tube limits, give -1. */
export function findJob (rows: Rows, id: number): number {
  const row = rows.find(id)
  const state = rows.state(row)
  return state === RowState.job || state === RowState.reserved || state === RowState.buried || state === RowState.done
    ? row
    : -1
}

/** Returns whether the job completed, failed or was cancelled, or undefined if it has not ended. */
export function outcomeOf ({ optional }: Rows, row: number): JobOutcome | undefined {
  const outcome = optional.number(row, 'outcome')
  if (outcome === 0) return undefined
  return outcome === StoredOutcome.failed ? 'failed' : outcome === StoredOutcome.cancelled ? 'cancelled' : 'completed'
}

export const isResultDropped = ({ optional }: Rows, row: number): boolean =>
  optional.number(row, 'outcome') === StoredOutcome.resultDropped

/** Whether the job's result may be stored, so that its worker should send one. */
export const keepsResult = ({ optional }: Rows, row: number): boolean =>
  optional.number(row, 'keepMs') !== 0 || optional.number(row, 'parent') !== 0

/**
 * Returns the optional fields to store with a new job, or undefined if it has no options and is in no flow.
 * @param parent  the id of the job's parent, or 0
 */
export function optionalColumnsOf (job: NewJob, parent: number, isInFlow: boolean): OptionalColumns | undefined {
  const { key, keepMs, keepFailedMs, debounceId, onChildFailure = 'fail' } = job
  if (!isInFlow && !hasOptions(job)) return undefined
  const hasPolicy = isInFlow || job.onChildFailure !== undefined
  const columns = { key, keepMs, parent, onChildFailure: hasPolicy ? StoredPolicy[onChildFailure] : 0 }
  return hasControlOptions(job) ? { ...columns, keepFailedMs, debounceId } : columns
}
