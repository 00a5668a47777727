/**
 * Serves {@link FenceSlots}: writes a log entry that makes the partition reject ordered producers whose
 * key-to-partition map is outdated. Until that entry is committed, the request fails with a retriable error.
 */
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import { SlotState } from '../../../storage/pending/slots.ts'
import { slotFenceBatch } from '../../../protocol/record/control-record.ts'
import type { Replica } from '../../../replication/replica/replica.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import type { Pending } from '../pending/pending.ts'
import type { ClientOffsets } from '../reading/client-offsets.ts'
import { type FenceSlots, rejection, type SlotsFenced } from '../messages.ts'
import type { PartitionState } from '../partition-state.ts'

export interface FencingDependencies {
  readonly replica: Replica
  readonly state: PartitionState
  readonly offsets: ClientOffsets
  readonly pending: Pending
}

/** @param writeProblem  the error code that explains why this replica cannot write, or NONE */
export function fenceSlots (
  request: FenceSlots,
  writeProblem: number,
  dependencies: FencingDependencies,
  out: Outbox
): void {
  const { replica, state, offsets, pending: { store } } = dependencies
  const { generation, replyTo, correlation } = request
  if (writeProblem !== ErrorCode.NONE) return out.tell(replyTo, rejection(request, writeProblem))
  const end = offsets.readableEnd
  const isCommitted = (): boolean => state.slotFence?.isCommitted(end) ?? true
  if (generation > (state.slotFence?.generation ?? 0) && isCommitted()) {
    state.fence(replica.append(slotFenceBatch(generation), out) - 1, generation)
  }
  // The reply counts the pending messages written before producers were shut out, so the store must be up to date.
  const isCounted = state.pendingFrom === undefined || (store !== undefined && store.end >= end)
  if (!isCommitted() || !isCounted || !replica.established) {
    return out.tell(replyTo, rejection(request, ErrorCode.OFFSET_NOT_AVAILABLE))
  }
  out.tell<SlotsFenced>(replyTo, {
    kind: 'slots-fenced',
    correlation,
    errorCode: ErrorCode.NONE,
    startOffset: offsets.reportedStart,
    endOffset: offsets.visibleEnd(end),
    pending: store === undefined ? 0 : store.slots.count - store.slots.countIn(SlotState.schedule),
    hasOpenTransaction: (state.transactions?.lastStableOffset(end) ?? Infinity) < end
  })
}
