/**
 * Checks received record batches. The network may have changed them, and brokers send recent batches without reading
 * them. Nothing in a batch, not even its header, may be used before this check.
 */
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import {
  baseOffsetOf,
  batchBytesOf,
  BatchFault,
  batchHeaderBytes,
  lastOffsetDeltaOf,
  leaderEpochOf,
  maxTimestampOf,
  recordCountOf,
  setInt32,
  validateStoredBatch
} from '../../protocol/record/record-batch.ts'
import type { FetchedPartition } from '../cluster/wire.ts'
import type { AssignedPartition } from '../consumer/assignment.ts'
import { BrokerError } from '../errors/broker-error.ts'
import { noEpoch } from './fetched-epochs.ts'
import type { DamagedBatch } from './fetched-messages.ts'

export interface IntactBatches {
  /** The batches before the first one that is damaged or truncated. */
  readonly bytes: Uint8Array
  /** The offset after these batches, and at least the requested one. */
  readonly end: number
  /** The highest timestamp in these batches, or -1. */
  readonly newestMs: number
  /** The leader epoch of the last of these batches, and the offset from which they all have it. */
  readonly epoch: number
  readonly epochStart: number
  readonly damage: DamagedBatch | undefined
}

/** Checks the response to a fetch from `offset`. A truncated batch at the end is left for the next fetch. */
export function intactBatches (bytes: Uint8Array, offset: number): IntactBatches {
  let at = 0
  let end = offset
  let newestMs = -1
  let epoch = noEpoch
  let epochStart = offset
  let view: DataView | undefined
  let damage: DamagedBatch | undefined
  while (bytes.length - at >= batchHeaderBytes && batchBytesOf(bytes, at) <= bytes.length - at) {
    const base = baseOffsetOf(bytes, at)
    const delta = lastOffsetDeltaOf(bytes, at)
    damage = damageAt(bytes, view ??= viewOf(bytes), at, end)
    // The checksum does not cover the base offset. Only the first batch may begin before the expected one.
    if (damage === undefined && (base < end ? end > offset : base > end && isAhead(bytes, at, end))) {
      damage = { first: end, last: end + delta, reason: 'its offset is wrong' }
    }
    if (damage !== undefined) break
    if (leaderEpochOf(bytes, at) !== epoch) epochStart = base
    epoch = leaderEpochOf(bytes, at)
    end = Math.max(end, base + delta + 1)
    newestMs = Math.max(newestMs, maxTimestampOf(bytes, at))
    at += batchBytesOf(bytes, at)
  }
  return { bytes: at === bytes.length ? bytes : bytes.subarray(0, at), end, newestMs, epoch, epochStart, damage }
}

/**
 * Like {@link intactBatches}, for a caller that continues at their end, and so meets any damage in its next fetch.
 * @throws BrokerError  CORRUPT_MESSAGE if nothing intact precedes the damage
 */
export function requireIntact (partition: AssignedPartition, bytes: Uint8Array, offset: number): IntactBatches {
  const intact = intactBatches(bytes, offset)
  if (intact.damage !== undefined && intact.end === offset) throw corruptBatch(partition, intact.damage)
  return intact
}

/** Returns the damaged batch at `offset` that the broker has refused to send, if the response says so. */
export function refusedBatch ({ errorCode, damagedEnd }: FetchedPartition, offset: number): DamagedBatch | undefined {
  if (errorCode !== ErrorCode.CORRUPT_MESSAGE) return undefined
  return damagedEnd > offset
    ? { first: offset, last: damagedEnd - 1, reason: "it is damaged on the broker's disk" }
    : { first: offset, last: offset, reason: "it is damaged on the broker's disk, and may reach further" }
}

/** @throws BrokerError  CORRUPT_MESSAGE if the broker has refused to send the batch at `offset` */
export function requireServed (fetched: FetchedPartition, offset: number): FetchedPartition {
  const refused = refusedBatch(fetched, offset)
  if (refused !== undefined) throw corruptBatch(fetched, refused)
  return fetched
}

/** Checks batches that the broker has selected or built, which are never truncated. */
export function damageIn (bytes: Uint8Array): DamagedBatch | undefined {
  const view = viewOf(bytes)
  for (let at = 0; at < bytes.length; at += batchBytesOf(bytes, at)) {
    const damage = damageAt(bytes, view, at, 0)
    if (damage !== undefined) return damage
  }
  return undefined
}

export const corruptBatch = (
  { topic, partition }: AssignedPartition,
  { first, last, reason }: DamagedBatch
): BrokerError =>
  new BrokerError(
    ErrorCode.CORRUPT_MESSAGE,
    `partition ${partition} of ${topic} has a corrupt batch at offsets ${first} to ${last}: ${reason}`,
    false
  )

const viewOf = (bytes: Uint8Array): DataView => new DataView(bytes.buffer, bytes.byteOffset, bytes.length)

/** Whether a batch overlaps the next one, and would fit into the gap between `end` and that one. */
function isAhead (bytes: Uint8Array, at: number, end: number): boolean {
  const nextAt = at + batchBytesOf(bytes, at)
  if (bytes.length - nextAt < batchHeaderBytes) return false
  const baseMax = baseOffsetOf(bytes, nextAt) - lastOffsetDeltaOf(bytes, at) - 1
  return end <= baseMax && baseMax < baseOffsetOf(bytes, at)
}

/** @param offset  the first offset that has not been read */
function damageAt (bytes: Uint8Array, view: DataView, at: number, offset: number): DamagedBatch | undefined {
  const fault = validateStoredBatch(bytes, at, bytes.length, view)
  if (fault === BatchFault.none) return undefined
  const first = baseOffsetOf(bytes, at) >= 0 ? baseOffsetOf(bytes, at) : offset
  // Users skip the reported offsets. If the damage is in the last offset itself, the record count gives the right one.
  const mended = new Uint8Array(bytes.subarray(at))
  setInt32(mended, 23, recordCountOf(bytes, at) - 1)
  const isMended = validateStoredBatch(mended, 0, mended.length) === BatchFault.none
  const delta = isMended ? lastOffsetDeltaOf(mended, 0) : lastOffsetDeltaOf(bytes, at)
  const reason = fault === BatchFault.crc ? 'its checksum (CRC) is wrong' : 'its header is invalid'
  return { first, last: Math.max(offset, first, first + delta), reason }
}
