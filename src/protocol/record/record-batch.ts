/**
 * Kafka's RecordBatch, version 2, which is the unit of the log. A batch keeps the same bytes from socket to disk and
 * back. The leader only stamps `baseOffset` and `partitionLeaderEpoch`, which the checksum does not cover.
 *
 * ```
 *  0 baseOffset i64 | 8 batchLength i32 | 12 partitionLeaderEpoch i32 | 16 magic i8 | 17 crc u32 | 21 attributes i16
 * 23 lastOffsetDelta i32 | 27 baseTimestamp i64 | 35 maxTimestamp i64 | 43 producerId i64 | 51 producerEpoch i16
 * 53 baseSequence i32 | 57 recordCount i32 | 61 records …
 * ```
 * `batchLength` counts from byte 12, and the checksum covers the bytes from 21 on.
 *
 * The functions here take (bytes, position) and allocate nothing, except one view where they compute the checksum. An
 * int64 outside the safe integers reads as NaN, which fails every comparison.
 */
import { crc32c, crc32cOfRange } from '../../base/encoding/crc32c.ts'

export const batchHeaderBytes = 61
/** The number of bytes before the part that `batchLength` counts. */
export const batchPrefixBytes = 12
export const batchMagic = 2
/** The size of a record without key, value or headers: seven fields of one byte each. */
export const recordBytesMin = 7

/** The reasons for rejecting a batch; 0 means valid. They are integers to keep the check of each batch cheap. */
export const BatchFault = {
  none: 0,
  /** The input is shorter than a header. */
  short: 1,
  /** `batchLength` is less than a header, or more than the given bytes. */
  length: 2,
  magic: 3,
  /** The record count is below 1, not `lastOffsetDelta + 1`, or more than the bytes can hold. */
  count: 4,
  /** A timestamp is below -1 or outside the safe integers. */
  timestamp: 5,
  crc: 6,
  /** The input is empty, or has more bytes after the batch. */
  notOne: 7
} as const
export type BatchFault = typeof BatchFault[keyof typeof BatchFault]

export function int16At (bytes: Uint8Array, at: number): number {
  return (bytes[at]! << 24 >> 16) | bytes[at + 1]!
}

export function int32At (bytes: Uint8Array, at: number): number {
  return (bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!
}

const twoTo32 = 4294967296
const highMax = 2 ** 21

export function int64At (bytes: Uint8Array, at: number): number {
  const high = int32At(bytes, at)
  return high >= -highMax && high < highMax ? high * twoTo32 + (int32At(bytes, at + 4) >>> 0) : NaN
}

export function setInt16 (bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value >>> 8
  bytes[at + 1] = value
}

export function setInt32 (bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value >>> 24
  bytes[at + 1] = value >>> 16
  bytes[at + 2] = value >>> 8
  bytes[at + 3] = value
}

/** @param value  a safe integer */
export function setInt64 (bytes: Uint8Array, at: number, value: number): void {
  setInt32(bytes, at, Math.floor(value / twoTo32))
  setInt32(bytes, at + 4, value | 0)
}

export const baseOffsetOf = (bytes: Uint8Array, at: number): number => int64At(bytes, at)
/**
 * Returns the batch's full size, including its first 12 bytes. The result is arbitrary if the bytes are not a batch.
 */
export const batchBytesOf = (bytes: Uint8Array, at: number): number => int32At(bytes, at + 8) + batchPrefixBytes
export const leaderEpochOf = (bytes: Uint8Array, at: number): number => int32At(bytes, at + 12)
export const magicOf = (bytes: Uint8Array, at: number): number => bytes[at + 16]!
export const crcOf = (bytes: Uint8Array, at: number): number => int32At(bytes, at + 17) >>> 0
export const attributesOf = (bytes: Uint8Array, at: number): number => int16At(bytes, at + 21)
export const lastOffsetDeltaOf = (bytes: Uint8Array, at: number): number => int32At(bytes, at + 23)
export const baseTimestampOf = (bytes: Uint8Array, at: number): number => int64At(bytes, at + 27)
/**
 * Returns ms since 1970, or -1 for none. If `isLogAppendTime` is true, this time applies to all the records.
 * An imported time beyond the safe integers counts as the largest of them, so that indexes and searches see it.
 */
export function maxTimestampOf (bytes: Uint8Array, at: number): number {
  const timestamp = int64At(bytes, at + 35)
  if (!Number.isNaN(timestamp)) return timestamp
  return bytes[at + 35]! < 0x80 ? Number.MAX_SAFE_INTEGER : -1
}
/** Returns -1 if the producer is not idempotent. */
export const producerIdOf = (bytes: Uint8Array, at: number): number => int64At(bytes, at + 43)
/** Whether the producer is idempotent, which means that its id is not negative. */
export const hasProducer = (bytes: Uint8Array, at: number): boolean => bytes[at + 43]! < 0x80
export const producerEpochOf = (bytes: Uint8Array, at: number): number => int16At(bytes, at + 51)
export const baseSequenceOf = (bytes: Uint8Array, at: number): number => int32At(bytes, at + 53)
export const recordCountOf = (bytes: Uint8Array, at: number): number => int32At(bytes, at + 57)
/** Returns the first offset after the batch. */
export const nextOffsetOf = (bytes: Uint8Array, at: number): number => int64At(bytes, at) + int32At(bytes, at + 23) + 1

/** Returns attribute bits 0-2: 0 none, 1 gzip, 2 snappy, 3 lz4, 4 zstd. */
export const codecOf = (bytes: Uint8Array, at: number): number => bytes[at + 22]! & 0x07
export const isLogAppendTime = (bytes: Uint8Array, at: number): boolean => (bytes[at + 22]! & 0x08) !== 0
export const isTransactional = (bytes: Uint8Array, at: number): boolean => (bytes[at + 22]! & 0x10) !== 0
export const isControl = (bytes: Uint8Array, at: number): boolean => (bytes[at + 22]! & 0x20) !== 0
/** Whether this is a control batch other than a transaction marker. Only brokers read such batches. */
export const isHidden = (bytes: Uint8Array, at: number): boolean => (bytes[at + 22]! & 0x30) === 0x20
/** Whether this is an uncompressed client batch with the producer's own timestamps. */
export const isPlain = (bytes: Uint8Array, at: number): boolean => (bytes[at + 22]! & 0x2f) === 0

/** Sets the batch's base offset and leader term. The checksum stays valid, because it does not cover them. */
export function stamp (bytes: Uint8Array, at: number, baseOffset: number, term: number): void {
  setInt64(bytes, at, baseOffset)
  setInt32(bytes, at + 12, term)
}

/** Writes the maximum timestamp and updates the checksum. `bytes` must end where the batch ends. */
export function setMaxTimestamp (bytes: Uint8Array, at: number, timestamp: number): void {
  setInt64(bytes, at + 35, timestamp)
  setInt32(bytes, at + 17, crc32c(bytes.subarray(at + 21)))
}

/** Gives all records of the batch the broker's timestamp, and updates the checksum. */
export function setLogAppendTime (batch: Uint8Array, timestamp: number): void {
  batch[22]! |= 0x08
  setMaxTimestamp(batch, 0, timestamp)
}

/** Turns a transaction's batch into an ordinary one, and updates the checksum. */
export function clearTransactional (batch: Uint8Array): void {
  batch[22]! &= ~0x10
  setInt32(batch, 17, crc32c(batch.subarray(21)))
}

/** Whether the int64 at `at` is a safe integer of at least -1. Usually only its upper 32 bits need to be read. */
function isTimestamp (bytes: Uint8Array, at: number): boolean {
  const high = int32At(bytes, at)
  return high >= 0 ? high < highMax : high === -1 && int32At(bytes, at + 4) === -1
}

/** Whether a producer may send the header's timestamps. Only an import can store others. */
export const hasValidTimes = (bytes: Uint8Array, at: number): boolean =>
  isTimestamp(bytes, at + 27) && isTimestamp(bytes, at + 35)

/**
 * Validates the header at `at`. These are all checks of {@link validateBatch} except the checksum and the exact end.
 */
function headerFault (bytes: Uint8Array, at: number, end: number): BatchFault {
  if (end - at < batchHeaderBytes) return BatchFault.short
  if (magicOf(bytes, at) !== batchMagic) return BatchFault.magic
  const size = batchBytesOf(bytes, at)
  if (size < batchHeaderBytes) return BatchFault.length
  const count = recordCountOf(bytes, at)
  if (count < 1 || count !== lastOffsetDeltaOf(bytes, at) + 1) return BatchFault.count
  // The record count of a compressed batch can be checked only after decompression.
  if (codecOf(bytes, at) === 0 && count * recordBytesMin > size - batchHeaderBytes) return BatchFault.count
  return hasValidTimes(bytes, at) ? BatchFault.none : BatchFault.timestamp
}

/**
 * Checks that `bytes[at, end)` is exactly one valid batch, without parsing its records.
 *
 * Cost: one view and the checksum, 0.1 to 0.2 ns a byte.
 */
export function validateBatch (bytes: Uint8Array, at: number, end: number): BatchFault {
  if (at === end) return BatchFault.notOne
  const fault = headerFault(bytes, at, end)
  if (fault !== BatchFault.none) return fault
  const size = batchBytesOf(bytes, at)
  if (size !== end - at) return size < end - at ? BatchFault.notOne : BatchFault.length
  return crc32c(bytes.subarray(at + 21, end)) === crcOf(bytes, at) ? BatchFault.none : BatchFault.crc
}

/**
 * Like {@link validateBatch}, for a batch in a log: other batches may follow it, and its base offset must not be
 * negative. The record count is not compared with the offset range, because a compacted batch may have fewer records
 * than offsets.
 * @param view  a view of exactly `bytes`, which makes the check of small batches cheaper
 */
export function validateStoredBatch (bytes: Uint8Array, at: number, end: number, view?: DataView): BatchFault {
  if (end - at < batchHeaderBytes) return BatchFault.short
  if (magicOf(bytes, at) !== batchMagic) return BatchFault.magic
  const size = batchBytesOf(bytes, at)
  if (size < batchHeaderBytes || size > end - at) return BatchFault.length
  if (lastOffsetDeltaOf(bytes, at) < 0 || !(baseOffsetOf(bytes, at) >= 0)) return BatchFault.count
  return crc32cOfRange(bytes, at + 21, at + size, view) === crcOf(bytes, at) ? BatchFault.none : BatchFault.crc
}
