/** Describes a pending message to a client: its current state, or what became of it if it is no longer pending. */
import { SignalAction } from '../../../protocol/domain/conditions.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import { PendingStatus } from '../../../protocol/domain/pending-status.ts'
import { bodyHeadBytes } from '../../../storage/pending/body.ts'
import { afterReleaseMsOf, carriedSignalOf, priorityOf, replacingStateOf } from '../../../storage/pending/conditions.ts'
import { type Rows, RowState } from '../../../storage/pending/rows.ts'
import type { PendingStore } from '../../../storage/pending/store.ts'
import type { PendingMessage } from '../messages.ts'

/** Returns the status that clients see for a pending message, or undefined for other stored items, such as jobs. */
export function statusOf (rows: Rows, row: number, state = rows.state(row)): PendingStatus | undefined {
  switch (state) {
    case RowState.waiting:
      return PendingStatus.waiting
    case RowState.held:
      return PendingStatus.held
    case RowState.prepared:
      return PendingStatus.prepared
    case RowState.inDoubt:
      return PendingStatus.inDoubt
    case RowState.signal:
      return rows.rare(row).idempotencyKey === '' ? undefined : statusOf(rows, row, replacingStateOf(rows, row))
    case 0:
    case RowState.open:
    case RowState.schedule:
    case RowState.job:
    case RowState.reserved:
    case RowState.buried:
    case RowState.pause:
    case RowState.done:
    case RowState.limits:
    case RowState.receipt:
      return undefined
  }
}

/** Describes a pending message to a client. Call it only if {@link statusOf} returns a status for the message. */
export function describeRow (row: number, { rows }: PendingStore): PendingMessage {
  const { idempotencyKey, attempts, priority } = rows.rare(row)
  const state = statusOf(rows, row)!
  const signal = carriedSignalOf(rows, row)
  return {
    errorCode: ErrorCode.NONE,
    offset: rows.id(row),
    ownId: idempotencyKey === '' ? null : idempotencyKey,
    state,
    dueMs: rows.due(row),
    attempts,
    bytes: rows.bodyBytes(row) - bodyHeadBytes,
    deliveredOffset: -1,
    ...priority !== 0 && { priority: priorityOf(rows, row) },
    ...state === PendingStatus.held && { afterReleaseMs: afterReleaseMsOf(rows, row) },
    ...signal && (signal.action === SignalAction.cancel ? { cancels: signal.target } : { releases: signal.target })
  }
}

/** Describes a message that is no longer pending, with its outcome if the store still remembers it. */
export function describeGone (offset: number, ownId: string | null, { outcomes }: PendingStore): PendingMessage {
  const state = (outcomes.of(offset) ?? PendingStatus.unknown) as PendingStatus
  return {
    errorCode: ErrorCode.NONE,
    offset,
    ownId,
    state,
    dueMs: -1,
    attempts: 0,
    bytes: 0,
    deliveredOffset: outcomes.offsetOf(offset)
  }
}
