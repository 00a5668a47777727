/** Puts a header before records that were written one behind the other. */
import { crc32c } from '../base/encoding/crc32c.ts'
import { batchMagic, batchPrefixBytes } from './record-batch.ts'

export interface BatchHeader {
  readonly lastOffsetDelta: number
  readonly count: number
  /** Of the first record, and of the youngest if that is another one: milliseconds since 1970; -1: none. */
  readonly timestampMs: number
  readonly maxTimestampMs?: number
  readonly attributes?: number
  /** Left out: it is nobody's. */
  readonly producer?: { readonly id: number, readonly epoch: number, readonly baseSequence: number } | undefined
}

/** Writes the header of a batch whose records stand behind it, and its checksum. Offset and term are the leader's to write. @returns the batch */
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
 * Makes a batch of uncompressed records that stand in `bytes` from the end of a batch's header to `end`, all of the time `timestampMs`.
 * @returns the batch, a view of `bytes`
 */
export function frameRecords (bytes: Uint8Array, end: number, count: number, timestampMs: number): Uint8Array {
  return writeHeader(bytes.subarray(0, end), { lastOffsetDelta: count - 1, count, timestampMs })
}
