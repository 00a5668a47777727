/**
 * Notices damage to the offsets in a batch's header, which would make a client renumber or skip intact messages. No
 * checksum covers the base offset, and a read computes none for the batches that it skips. A log's offsets
 * have no gaps, so each batch is compared with its neighbours. `count` is the number of bytes that were read.
 */
import {
  baseOffsetOf,
  batchBytesOf,
  BatchFault,
  batchHeaderBytes,
  batchMagic,
  lastOffsetDeltaOf,
  magicOf,
  nextOffsetOf,
  recordCountOf,
  validateStoredBatch
} from '../../../protocol/record/record-batch.ts'

/**
 * Returns undefined if the batch's offsets can be trusted. Otherwise it returns the offset at which the batch really
 * ends, or Infinity if that is unknown.
 * @param expected  the base offset according to the index or the previous batch, or -1
 */
export function endIfDamaged (bytes: Uint8Array, at: number, count: number, expected: number): number | undefined {
  if (hasDamagedEnd(bytes, at, count)) return baseAfter(bytes, at, count) ?? Infinity
  if (expected === -1 || baseOffsetOf(bytes, at) === expected) return undefined
  // If the next batch agrees with this one, the damage is in the index, which has no checksum either.
  if (baseAfter(bytes, at, count) === nextOffsetOf(bytes, at)) return undefined
  return expected + lastOffsetDeltaOf(bytes, at) + 1
}

/** Whether the batch's last offset is doubtful, and its checksum confirms the doubt. */
export function hasDamagedEnd (bytes: Uint8Array, at: number, count: number): boolean {
  const after = baseAfter(bytes, at, count)
  const isDoubtful = after === undefined
    ? lastOffsetDeltaOf(bytes, at) >= recordCountOf(bytes, at) && at + batchBytesOf(bytes, at) <= count
    : after !== nextOffsetOf(bytes, at)
  return isDoubtful && validateStoredBatch(bytes, at, count) !== BatchFault.none
}

/** Returns the base offset of the next batch, if its header was read. */
function baseAfter (bytes: Uint8Array, at: number, count: number): number | undefined {
  const nextAt = at + batchBytesOf(bytes, at)
  const isRead = count - nextAt >= batchHeaderBytes && magicOf(bytes, nextAt) === batchMagic
  return isRead ? baseOffsetOf(bytes, nextAt) : undefined
}
