/** What is said of a row: while it is there, and of what became of it. */
import { ErrorCode } from '../../base/domain/error-code.ts'
import { PendingStatus } from '../../base/domain/pending-status.ts'
import { bodyHeadBytes } from '../../pending/body.ts'
import { RowState } from '../../pending/rows.ts'
import type { PendingStore } from '../../pending/store.ts'
import type { PendingMessage } from '../partition/messages.ts'

const statusOf: Readonly<Record<number, PendingStatus>> = {
  [RowState.waiting]: PendingStatus.waiting,
  [RowState.prepared]: PendingStatus.prepared,
  [RowState.inDoubt]: PendingStatus.inDoubt
}

export function describeRow (row: number, { rows }: PendingStore): PendingMessage {
  const { idempotencyKey, attempts } = rows.rare(row)
  return {
    errorCode: ErrorCode.NONE,
    offset: rows.id(row),
    ownId: idempotencyKey === '' ? null : idempotencyKey,
    state: statusOf[rows.state(row)]!,
    dueMs: rows.due(row),
    attempts,
    bytes: rows.bodyBytes(row) - bodyHeadBytes,
    deliveredOffset: -1
  }
}

/** A message that is not here, and how it ended if that is remembered. */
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
