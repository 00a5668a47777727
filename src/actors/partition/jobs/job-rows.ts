/** Helpers for the records stored in `__jobs`: they tell jobs from other records, and interpret optional fields. */
import { hasControlOptions, hasOptions } from '../../../protocol/domain/job-options.ts'
import { runTrace } from '../../../protocol/domain/schedules/run-trace.ts'
import type { OptionalColumns } from '../../../storage/pending/optional-columns.ts'
import { type Rows, RowState } from '../../../storage/pending/rows.ts'
import type { JobOutcome, NewJob } from './messages.ts'

/** The due time of a job without a delay. Using 0 means that setting the clock back cannot delay the job. */
export const atOnce = 0
/** The values of the column `outcome`, which are stored in the log. */
export const StoredOutcome = { completed: 1, failed: 2, cancelled: 3, resultDropped: 4 } as const
/** How the log encodes a job's `onChildFailure` setting. Every job of a flow has one of these values. */
export const StoredPolicy = { fail: 1, run: 2 } as const

/** Returns a job's index in the store. Returns -1 if the id is unknown or names something else, like tube limits. */
export function findJob (rows: Rows, id: number): number {
  const row = rows.find(id)
  return isJob(rows, row) ? row : -1
}

export function isJob (rows: Rows, row: number): boolean {
  const state = rows.state(row)
  return state === RowState.job || state === RowState.reserved || state === RowState.buried || state === RowState.done
}

/** Returns whether the job completed, failed or was cancelled, or undefined if it has not ended. */
export function outcomeOf ({ optional }: Rows, row: number): JobOutcome | undefined {
  const outcome = optional.number(row, 'outcome')
  if (outcome === 0) return undefined
  return outcome === StoredOutcome.failed ? 'failed' : outcome === StoredOutcome.cancelled ? 'cancelled' : 'completed'
}

export const isResultDropped = ({ optional }: Rows, row: number): boolean =>
  optional.number(row, 'outcome') === StoredOutcome.resultDropped

/** Whether the job is buried and had a debounce id, so that a kick may run it after a newer job with that id. */
export const wasDebounced = (rows: Rows, row: number): boolean =>
  rows.state(row) === RowState.buried && rows.optional.number(row, 'wasDebounced') === 1

/** Whether the job's result may be stored, so that its worker should send one. */
export const keepsResult = ({ optional }: Rows, row: number): boolean =>
  optional.number(row, 'keepMs') !== 0 || optional.number(row, 'parent') !== 0

/** If a schedule has put the job, returns its run's key, and the trace that the jobs of a flow share. */
export function runOf (rows: Rows, row: number): { runKey: string, trace?: string } | undefined {
  if (row === -1) return undefined
  const parent = rows.optional.number(row, 'parent')
  if (parent !== 0) return runOf(rows, rows.find(parent))
  if (rows.optional.number(row, 'isRun') === 0) return undefined
  const runKey = rows.jobs!.idempotencyKey(row)
  const isFlow = rows.optional.number(row, 'onChildFailure') !== 0
  return isFlow ? { runKey, trace: runTrace(`${rows.id(row)} ${runKey}`) } : { runKey }
}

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
