/**
 * Kafka's compaction replaces the base timestamp of a batch with the time at which its tombstones expire. With a
 * `delete.retention.ms` that means "forever", the records' times are then differences of numbers beyond 2^53.
 */
import { crc32c } from '../../base/encoding/crc32c.ts'
import { type Codec, compress, decompress } from '../../protocol/record/compression.ts'
import { batchHeaderBytes, batchPrefixBytes, codecOf } from '../../protocol/record/record-batch.ts'
import { next, varint } from '../../protocol/record/record-parts.ts'
import { wideVarint } from '../../protocol/record/records.ts'

const unpackedBytesMax = 256 << 20
const [lengthAt, checksumAt, attributesAt, baseTimeAt, maxTimeAt] = [8, 17, 21, 27, 35]

/** Returns a copy whose records have the same times, counted from the newest. It is slow, but such batches are rare. */
export function rebaseTimes (batch: Uint8Array): Uint8Array {
  const [header, stored] = [Buffer.from(batch.subarray(0, batchHeaderBytes)), batch.subarray(batchHeaderBytes)]
  const codec = codecOf(batch, 0) as Codec
  const records = codec === 0 ? stored : decompress(codec, stored, unpackedBytesMax)
  const shift = header.readBigInt64BE(baseTimeAt) - header.readBigInt64BE(maxTimeAt)
  const parts: Uint8Array[] = []
  for (let end = 0; end < records.length;) {
    end = Math.max(1, varint(records, end)) + next
    const timeAt = next + 1
    varint(records, timeAt)
    const head = [records[timeAt - 1]!, ...varlong(BigInt.asIntN(64, wideVarint(records, timeAt) + shift))]
    parts.push(Uint8Array.of(...varlong(BigInt(head.length + end - next)), ...head), records.subarray(next, end))
  }
  const rebased = Buffer.concat([header, codec === 0 ? Buffer.concat(parts) : compress(codec, Buffer.concat(parts))])
  rebased.writeBigInt64BE(header.readBigInt64BE(maxTimeAt), baseTimeAt)
  rebased.writeInt32BE(rebased.length - batchPrefixBytes, lengthAt)
  rebased.writeUInt32BE(crc32c(rebased.subarray(attributesAt)), checksumAt)
  return rebased
}

function* varlong (value: bigint): Generator<number> {
  let raw = value << 1n ^ value >> 63n
  for (; raw > 0x7fn; raw >>= 7n) yield Number(raw & 0x7fn) | 0x80
  yield Number(raw)
}
