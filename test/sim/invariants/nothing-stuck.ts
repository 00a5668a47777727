/**
 * After the faults, and with a worker waiting at each tube, a moment comes at which no work is left: no signal or open
 * row remains, nothing is overdue, no job could be reserved, and no cancellation of a flow is half done.
 */
import { RowState } from '../../../src/storage/pending/rows.ts'
import { holdMsMax } from '../clients/flow-worker.ts'
import { blocksParent, childrenOf, isNeeded, isUnfinished, outcomeOf, parentOf, runsAnyway } from '../flow-view.ts'
import type { Invariant, Violate } from '../invariant.ts'
import type { PlainRow, Step } from '../pending-view.ts'
import type { WorkflowsEnded } from '../workflow-observations.ts'

const aheadMsMax = 3 * 3_600_000

export class NothingStuck implements Invariant {
  readonly #violate: Violate

  constructor (violate: Violate) {
    this.#violate = violate
  }

  workflowsEnded ({ undone }: WorkflowsEnded): void {
    if (undone !== undefined) this.#violate('NothingStuck', undone)
  }
}

/**
 * Describes the first row that still needs the leader, or returns undefined.
 * @param tubes   the tubes at which workers wait; other tubes are ignored
 * @param dateMs  the date by the slowest clock
 */
export function undoneIn (rows: Step['rows'], tubes: readonly string[], dateMs: number): string | undefined {
  for (const [id, row] of rows) {
    const problem = row.tube === '' || tubes.includes(row.tube) ? problemOf(id, row, rows, dateMs) : undefined
    if (problem !== undefined) return `at ${dateMs}, row ${id} ${problem}: ${JSON.stringify(row)}`
  }
  return undefined
}

function problemOf (id: number, row: PlainRow, rows: Step['rows'], dateMs: number): string | undefined {
  const { state, due, optional } = row
  if (state === RowState.signal || state === RowState.open || state === RowState.reserved) return 'is unresolved'
  // A receipt has no rule, and is removed up to a minute after it has expired.
  if (state === RowState.schedule && (optional.isPaused === 1 || optional.rule === undefined)) return undefined
  if (state === RowState.schedule && optional.sinceMs! > dateMs + aheadMsMax) return 'is hours ahead of the clock'
  if (state === RowState.schedule && due <= (optional.backlogMs ?? 0)) {
    // A backlog waits for the last run, whose retry a clock that was ahead may have put minutes into the future.
    const run = rows.get(optional.lastRun ?? 0)
    if (run?.state === RowState.job && run.due > dateMs) return undefined
  }
  if (state === RowState.limits || state === RowState.receipt) return undefined
  const parent = parentOf(rows, row)
  const children = row.tube === '' ? [] : childrenOf(rows, id)
  if (isUnfinished(row)) {
    const isDoomed = [parent, ...runsAnyway(row) ? [] : children].some(other => outcomeOf(other) === 'cancelled')
    if (isDoomed) return 'is not cancelled with its flow'
    if (state === RowState.buried || children.some(blocksParent)) return undefined
    // A clock that was ahead may have put the end of a hold hours into the future.
    const holds = (other: PlainRow): boolean =>
      other.state === RowState.job && other.optional.holdsKey === 1 && other.due > dateMs + holdMsMax &&
      other.tube === row.tube && other.optional.key === optional.key
    if (rows.values().some(holds)) return undefined
  } else if (isNeeded(rows, id)) return undefined
  return due <= dateMs ? 'is overdue' : undefined
}
