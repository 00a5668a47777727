/** Writes a batch header in front of records that are already encoded. */
import { crc32c } from '../base/encoding/crc32c.ts'
import { batchMagic, batchPrefixBytes } from './record-batch.ts'

export interface BatchHeader {
  readonly lastOffsetDelta: number
  readonly count: number
  /** The timestamps of the first record and, if it differs, of the newest: milliseconds since 1970, or -1 for none. */
  readonly timestampMs: number
  readonly maxTimestampMs?: number
  readonly attributes?: number
  /** Left out for a batch without a producer id. */
  readonly producer?: { readonly id: number, readonly epoch: number, readonly baseSequence: number } | undefined
}

/**
 * Writes the header and checksum of a batch whose records are already in place, and returns the batch. The leader
 * stamps the offset and term later.
 */
export function writeHeader<Batch extends Uint8Array> (batch: Batch, header: BatchHeader): Batch {
  const { lastOffsetDelta, count, timestampMs, maxTimestampMs = timestampMs, attributes = 0, producer } = header
  const view = new DataView(batch.buffer, batch.byteOffset, batch.length)
  view.setBigInt64(0, 0n)
  view.setInt32(8, batch.length - batchPrefixBytes)
  view.setInt32(12, -1)
  view.setInt8(16, batchMagic)
  view.setInt16(21, attributes)
  view.setInt32(23, lastOffsetDelta)
  view.setBigInt64(27, BigInt(timestampMs))
  view.setBigInt64(35, BigInt(maxTimestampMs))
  view.setBigInt64(43, BigInt(producer?.id ?? -1))
  view.setInt16(51, producer?.epoch ?? -1)
  view.setInt32(53, producer?.baseSequence ?? -1)
  view.setInt32(57, count)
  view.setUint32(17, crc32c(batch.subarray(21)))
  return batch
}

/**
 * Frames the uncompressed records in `bytes`, from the end of the batch header up to `end`. All of them have the
 * timestamp `timestampMs`.
 * @returns the batch, a view of `bytes`
 */
export function frameRecords (bytes: Uint8Array, end: number, count: number, timestampMs: number): Uint8Array {
  return writeHeader(bytes.subarray(0, end), { lastOffsetDelta: count - 1, count, timestampMs })
}
