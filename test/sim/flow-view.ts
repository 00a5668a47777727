/** Reads the state of flows from the rows of the job queue, by plain rules. */
import { StoredOutcome, StoredPolicy } from '../../src/actors/partition/jobs/job-rows.ts'
import type { JobOutcome } from '../../src/actors/partition/jobs/messages.ts'
import { RowState } from '../../src/storage/pending/rows.ts'
import type { PlainRow, Step } from './pending-view.ts'

type Rows = Step['rows']

/** Undefined if the job is not done. */
export function outcomeOf (row: PlainRow | undefined): JobOutcome | undefined {
  if (row?.state !== RowState.done) return undefined
  const { outcome } = row.optional
  return outcome === StoredOutcome.failed ? 'failed' : outcome === StoredOutcome.cancelled ? 'cancelled' : 'completed'
}

export const isUnfinished = (row: PlainRow | undefined): boolean =>
  row?.state === RowState.job || row?.state === RowState.reserved || row?.state === RowState.buried

/** Whether the parents in the job's flow run although a child has failed or was cancelled. */
export const runsAnyway = ({ optional }: PlainRow): boolean => optional.onChildFailure === StoredPolicy.run

export const parentOf = (rows: Rows, { optional }: PlainRow): PlainRow | undefined => rows.get(optional.parent ?? -1)

export const childrenOf = (rows: Rows, id: number): PlainRow[] =>
  [...rows.values()].filter(({ optional }) => optional.parent === id)

/** Whether the job's parent or one of its children is unfinished. */
export const isNeeded = (rows: Rows, id: number): boolean =>
  [parentOf(rows, rows.get(id)!), ...childrenOf(rows, id)].some(isUnfinished)

export const blocksParent = (child: PlainRow): boolean =>
  isUnfinished(child) || (outcomeOf(child) === 'cancelled' && !runsAnyway(child))
