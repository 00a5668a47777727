/** Writes a batch header in front of records that are already encoded. */
import { crc32c } from '../../base/encoding/crc32c.ts'
import { batchMagic, batchPrefixBytes, setInt16, setInt32, setInt64 } from './record-batch.ts'

export interface BatchHeader {
  readonly lastOffsetDelta: number
  readonly count: number
  /** The first record's time in ms since 1970, or -1 for none. Set `maxTimestampMs` if another record is newer. */
  readonly timestampMs: number
  readonly maxTimestampMs?: number
  readonly attributes?: number
  readonly producer?: { readonly id: number, readonly epoch: number, readonly baseSequence: number } | undefined
}

/**
 * Writes the header and checksum of a batch whose records are already in place, and returns the batch. The leader
 * stamps the offset and term later.
 */
export function writeHeader<Batch extends Uint8Array> (batch: Batch, header: BatchHeader): Batch {
  const { lastOffsetDelta, count, timestampMs, maxTimestampMs = timestampMs, attributes = 0, producer } = header
  setInt64(batch, 0, 0)
  setInt32(batch, 8, batch.length - batchPrefixBytes)
  setInt32(batch, 12, -1)
  batch[16] = batchMagic
  setInt16(batch, 21, attributes)
  setInt32(batch, 23, lastOffsetDelta)
  setInt64(batch, 27, timestampMs)
  setInt64(batch, 35, maxTimestampMs)
  setInt64(batch, 43, producer?.id ?? -1)
  setInt16(batch, 51, producer?.epoch ?? -1)
  setInt32(batch, 53, producer?.baseSequence ?? -1)
  setInt32(batch, 57, count)
  setInt32(batch, 17, crc32c(batch.subarray(21)))
  return batch
}

/**
 * Writes the batch header for the uncompressed records that lie in `bytes` between the header's space and `end`. All of
 * them have the timestamp `timestampMs`.
 * @returns the batch, a view of `bytes`
 */
export function frameRecords (bytes: Uint8Array, end: number, count: number, timestampMs: number): Uint8Array {
  return writeHeader(bytes.subarray(0, end), { lastOffsetDelta: count - 1, count, timestampMs })
}
