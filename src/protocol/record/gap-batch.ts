/**
 * A gap is the control batch that compaction leaves in place of consecutive removed batches, so that the offsets of a
 * log stay contiguous. Clients never see it, and it never crosses a term or a segment.
 *
 * Its value is an i64: the highest id of a producer that wrote a removed batch and is no longer tracked, or -1. A
 * replica that receives the gap cannot know such a producer's last sequence number, so it must accept any.
 */
import { assert } from '../../base/assert.ts'
import { ControlType } from './control-types.ts'
import { frameHidden, hiddenTypeOf, hiddenValueAt, hiddenValueStart } from './hidden-batch.ts'
import { baseOffsetOf, leaderEpochOf, nextOffsetOf, stamp } from './record-batch.ts'

const valueBytes = 8

export interface Gap {
  readonly offset: number
  /** The exclusive end of the removed offsets, at most 2^31 - 1 above `offset`. */
  readonly endOffset: number
  readonly term: number
  readonly forgottenMax: number
}

/** Builds the placeholder batch for offsets that compaction removed, stamped with its offset and term. */
export function gapBatch ({ offset, endOffset, term, forgottenMax }: Gap): Uint8Array {
  assert(offset < endOffset, 'a gap covers at least one offset')
  const bytes = new Uint8Array(hiddenValueStart + valueBytes + 1)
  new DataView(bytes.buffer).setBigInt64(hiddenValueStart, BigInt(forgottenMax))
  const batch = frameHidden(bytes, hiddenValueStart + valueBytes, {
    type: ControlType.gap,
    offsets: endOffset - offset,
    timestampMs: -1
  })
  stamp(batch, 0, offset, term)
  return batch
}

export const isGap = (bytes: Uint8Array, at: number): boolean => hiddenTypeOf(bytes, at) === ControlType.gap

/** Returns the highest id of a producer that wrote in the gap at `at` and is no longer tracked, or -1. */
export function forgottenMaxOf (bytes: Uint8Array, at: number): number {
  return Number(new DataView(bytes.buffer, bytes.byteOffset).getBigInt64(hiddenValueAt(bytes, at)))
}

/** Shortens a placeholder for removed batches to start at `offset`, for a follower whose log ends inside it. */
export function trimGap (bytes: Uint8Array, at: number, offset: number): Uint8Array {
  assert(isGap(bytes, at) && offset >= baseOffsetOf(bytes, at), 'only a gap is trimmed, and it never grows')
  return gapBatch({
    offset,
    endOffset: nextOffsetOf(bytes, at),
    term: leaderEpochOf(bytes, at),
    forgottenMax: forgottenMaxOf(bytes, at)
  })
}
