/** Changes the codec of a batch. */
import { crc32c } from '../../base/encoding/crc32c.ts'
import type { Codec } from './compression.ts'
import { attributesOf, batchHeaderBytes, batchPrefixBytes } from './record-batch.ts'

/** Returns the batch with its records replaced by `packed`, and with its length, codec and CRC updated. */
export function withRecords (batch: Uint8Array, packed: Uint8Array, codec: Codec): Uint8Array {
  const result = new Uint8Array(batchHeaderBytes + packed.length)
  result.set(batch.subarray(0, batchHeaderBytes))
  result.set(packed, batchHeaderBytes)
  const view = new DataView(result.buffer)
  view.setInt32(8, result.length - batchPrefixBytes)
  view.setInt16(21, (attributesOf(batch, 0) & ~0x07) | codec)
  view.setUint32(17, crc32c(result.subarray(21)))
  return result
}
