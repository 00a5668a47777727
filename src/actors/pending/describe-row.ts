/** Describes a row in responses: its current state or, once it has ended, its outcome. */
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

/** Describes a message that has no row, with its outcome if the store still remembers it. */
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
