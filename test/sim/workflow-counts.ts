/** Counts what the committed logs show of schedules, conditions and flows, to prove that a run has exercised them. */
import { PendingStatus } from '../../src/protocol/domain/pending-status.ts'
import { RowState } from '../../src/storage/pending/rows.ts'
import { ControlType } from '../../src/protocol/record/control-types.ts'
import type { TimedStep } from './committed-steps.ts'
import { outcomeOf } from './flow-view.ts'
import type { GroupView } from './group-view.ts'
import type { Invariant } from './invariant.ts'
import { type Counted, dateOf, type PlainRow } from './pending-view.ts'

const isPut = ({ type, row }: Counted): boolean => type === ControlType.put && row === undefined
const enters = ({ row, after }: Counted, state: number): boolean => row?.state !== state && after?.state === state
const endsAs = ({ type, outcome, row }: Counted, status: number): boolean =>
  type === ControlType.end && outcome === status && row?.tube === ''
const isTicked = ({ type, row }: Counted): boolean => type === ControlType.change && row?.state === RowState.schedule
const grows = ({ row, after }: Counted, of: (row: PlainRow) => number | undefined): boolean =>
  row !== undefined && after !== undefined && (of(after) ?? 0) > (of(row) ?? 0)
const isIn = (one: Counted, { rows }: TimedStep, limit: 'concurrency' | 'rate' | 'keyRate'): boolean =>
  enters(one, RowState.reserved) && rows.values().some(row => row.tube === one.row!.tube && limit in row.optional)

/** Whether an entry is an instance of each thing that is counted. */
const kinds: Readonly<Record<string, (one: Counted, step: TimedStep) => boolean>> = {
  'message-ticks': (one, { data }) => isTicked(one) && data !== undefined,
  'job-ticks': one => isPut(one) && one.ownId.includes('@'),
  'dropped-ticks': one => grows(one, row => row.optional.droppedTicks),
  'backlogs': one => grows(one, row => row.optional.backlogMs),
  'paused-schedules': one => grows(one, row => row.optional.isPaused),
  'zone-changes': one => isTicked(one) && one.row!.optional.utcOffsetMs !== one.after!.optional.utcOffsetMs,
  'schedules-put-back': one => isTicked(one) && one.after!.due < one.row!.due,
  'signals': one => enters(one, RowState.signal),
  'chained-signals': (one, { entries }) => isPut(one) && entries.some(({ type }) => type === ControlType.deliver),
  'committed-signals': one => one.type === ControlType.commit && enters(one, RowState.signal),
  'aborted-rows': ({ type }) => type === ControlType.abort,
  'cancelled-messages': one => endsAs(one, PendingStatus.cancelled),
  'replaced-messages': one => endsAs(one, PendingStatus.replaced),
  'released-messages': one => one.row?.state === RowState.held && enters(one, RowState.waiting),
  'expired-holds': one => endsAs(one, PendingStatus.expired),
  'priority-deliveries': ({ type, row }) => type === ControlType.deliver && row?.priority !== 0,
  'compressed-deliveries': ({ type, row }) => type === ControlType.deliver && row?.optional.pack !== undefined,
  'results': one => enters(one, RowState.done) && outcomeOf(one.after) === 'completed',
  'evicted-results': ({ row, after, entry }) =>
    row?.state === RowState.done && after === undefined && row.due > dateOf(entry),
  'last-errors': ({ row, after }) => after?.optional.lastError !== undefined && row?.optional.lastError === undefined,
  'parents-reserved': (one, { rows }) =>
    enters(one, RowState.reserved) && rows.values().some(({ optional }) => optional.parent === one.id),
  'failed-children': one => enters(one, RowState.done) && outcomeOf(one.after) === 'failed',
  'cancelled-jobs': one => enters(one, RowState.done) && outcomeOf(one.after) === 'cancelled',
  'cancelled-reservations': ({ row, after }) => row?.state === RowState.reserved && outcomeOf(after) === 'cancelled',
  'replaced-jobs': ({ row, after }) => row?.optional.debounceId !== undefined && outcomeOf(after) === 'cancelled',
  'late-debounced-puts': one => isPut(one) && outcomeOf(one.after) === 'cancelled',
  'receipts': one => enters(one, RowState.receipt),
  'under-concurrency': (one, step) => isIn(one, step, 'concurrency'),
  'under-rate': (one, step) => isIn(one, step, 'rate'),
  'under-key-rate': (one, step) => isIn(one, step, 'keyRate'),
  'held-keys': one => grows(one, row => row.optional.holdsKey),
  'postponed': ({ row, after }) =>
    after?.state === RowState.job && row?.state === RowState.reserved && after.attempts < row.attempts,
  'attempts-exhausted': one => enters(one, RowState.buried) && one.after!.token === 0,
  'relocated-rows': ({ type, row }) => type === ControlType.relocated && row?.state !== RowState.schedule
}
const kindList = Object.entries(kinds)

export class WorkflowCounts implements Invariant {
  readonly counts = new Map([...Object.keys(kinds), 'waits', 'rows-files', 'failovers'].map(name => [name, 0]))
  /** The term of each partition's last step. */
  readonly #terms = new Map<GroupView, number>()

  stepped (group: GroupView, step: TimedStep): void {
    const { term } = step.entry
    if ((this.#terms.get(group) ?? term) !== term) this.#count('failovers')
    this.#terms.set(group, term)
    for (const one of step.entries) for (const [name, applies] of kindList) if (applies(one, step)) this.#count(name)
  }

  rowsSaved (): void {
    this.#count('rows-files')
  }

  jobStatusSeen (): void {
    this.#count('waits')
  }

  #count (name: string): void {
    this.counts.set(name, this.counts.get(name)! + 1)
  }
}
