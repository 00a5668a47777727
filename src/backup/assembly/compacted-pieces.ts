/**
 * Decides whether pieces of differently compacted copies form a log in which no deleted key returns.
 *
 * The *filler* is the copy that fills a hole. If a later part of the log has purged tombstones or abort markers, the
 * filler is used only if it was compacted as far as that part was purged. A filler may also have dropped a record in
 * favour of one that the chosen copy lacks. So if one of its compaction entries reaches beyond the common history, or
 * may do so, only the batches that compaction has not touched are used, up to the last 64 runs of each chunk. The
 * offsets between them stay holes.
 */
import { controlRecordOf } from '../../protocol/record/control-record.ts'
import { ControlType } from '../../protocol/record/control-types.ts'
import { hiddenTypeOf } from '../../protocol/record/hidden-batch.ts'
import { isControl, lastOffsetDeltaOf, recordCountOf } from '../../protocol/record/record-batch.ts'
import { batchesOf } from '../../storage/objects/batches.ts'
import type { CheckedReader } from './checked-reader.ts'
import { type HeldLog, holesIn, type Piece } from './holdings.ts'

type Part = Omit<Piece, 'chunk' | 'holder'>

/** Whether the later part may have purged a tombstone or an abort marker that a record of the earlier one needs. */
export function mayMissDeletion (a: Part, b: Part): boolean {
  const [earlier, later] = a.start < b.start ? [a, b] : [b, a]
  // Kafka does not report how far it has purged.
  if (later.copy.pass?.tombstoneMs !== undefined) return a.copy !== b.copy
  const purgeEnd = Math.min(later.copy.purgeEnd ?? 0, later.end)
  return a.copy !== b.copy && purgeEnd > later.start && purgeEnd > earlier.copy.cleanEnd
}

/**
 * Whether a copy may have dropped records in favour of others from `offset` on. Its `cleanEnd` is only a lower bound,
 * but a replica compacts no further than an entry of its log says.
 */
export async function mayBeCompactedBeyond (
  reader: CheckedReader,
  { copy, losses }: HeldLog,
  offset: number
): Promise<boolean> {
  if (copy.cleanEnd > offset || holesIn(losses).some(({ end }) => end > offset)) return true
  for (const chunk of copy.chunks.filter(({ end }) => end > offset)) {
    const cleanTo = await reader.once(`cleanTo ${chunk.name}`, async () => {
      const bytes = await reader.read(chunk)
      return bytes === undefined ? Infinity : batchesOf(bytes).reduce((to, batch) => Math.max(to, cleanToOf(batch)), 0)
    })
    if (cleanTo > offset) return true
  }
  return false
}

function cleanToOf (batch: Uint8Array): number {
  const control = isControl(batch, 0) ? controlRecordOf(batch) : undefined
  return control?.type === ControlType.compaction ? control.cleanTo : 0
}

/** Whether compaction may have removed records from the batch's offsets. */
export function isThinned (batch: Uint8Array): boolean {
  if (!isControl(batch, 0)) return recordCountOf(batch, 0) <= lastOffsetDeltaOf(batch, 0)
  return hiddenTypeOf(batch, 0) === ControlType.gap || hiddenTypeOf(batch, 0) === ControlType.repeated
}
