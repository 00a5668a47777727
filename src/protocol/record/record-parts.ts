/**
 * Locates the fields of a record within a batch, and rebuilds a batch with some of its records left out.
 *
 * ```
 *  client's batch   0   1   2   3
 *  kept             0           3 (was 2)     the last record takes the batch's last offset, as clients expect
 * ```
 */
import { crc32c } from '../../base/encoding/crc32c.ts'
import { attributesOf, batchHeaderBytes, batchPrefixBytes, isLogAppendTime, lastOffsetDeltaOf } from './record-batch.ts'
import { RecordError } from './records.ts'
import { varintLength, writeVarint } from './varint.ts'

/** The position after the varint that {@link varint} read last. Callers must use it before the next call. */
export let next = 0

/** Reads a varint of a valid record, and sets {@link next} to the position after it. */
export function varint (bytes: Uint8Array, at: number): number {
  let raw = bytes[at]!
  if (raw < 0x80) next = at + 1
  else if (bytes[at + 1]! < 0x80) {
    raw = raw & 0x7f | bytes[at + 1]! << 7
    next = at + 2
  } else return longVarint(bytes, at)
  return (raw >>> 1) ^ -(raw & 1)
}

function longVarint (bytes: Uint8Array, at: number): number {
  let raw = 0
  let scale = 1
  let byte: number
  do {
    byte = bytes[at++]!
    raw += (byte & 0x7f) * scale
    scale *= 128
  } while (byte >= 0x80)
  next = at
  return raw % 2 === 0 ? raw / 2 : -(raw + 1) / 2
}

/** Returns the end of the length-prefixed field at `at`. */
function skipBytes (bytes: Uint8Array, at: number): number {
  const length = varint(bytes, at)
  return next + Math.max(0, length)
}

export class RecordParts {
  deltaAt = 0
  /** The position of the key, which the value follows. Each is prefixed by its length. */
  keyAt = 0
  headersAt = 0
  end = 0

  /** Locates the fields of the record at `at`, and returns its timestamp delta. */
  read (bytes: Uint8Array, at: number): number {
    const length = varint(bytes, at)
    this.end = next + length
    if (!(length > 0 && this.end <= bytes.length)) throw new RecordError('record longer than its batch')
    const timeDelta = varint(bytes, next + 1)
    this.deltaAt = next
    varint(bytes, next)
    this.keyAt = next
    this.headersAt = skipBytes(bytes, skipBytes(bytes, next))
    if (!(this.headersAt < this.end)) throw new RecordError('record cut short')
    return timeDelta
  }
}

const parts = new RecordParts()
/** The attribute bits that a rebuilt batch keeps: whether it is transactional, and its timestamp type. */
const keptAttributes = 0x18

/**
 * Copies selected records of a client's batch into a new, uncompressed batch. The new batch takes over the original's
 * header and covers the same offsets. Its last record takes the batch's last offset, because some clients expect a
 * record there.
 *
 * @param payload  the batch's records, uncompressed
 * @param kept     the start and end in `payload` of each kept record; there must be at least one
 */
export function frameKept (
  batch: Uint8Array,
  payload: Uint8Array,
  kept: readonly number[],
  maxTimestampMs: number
): Uint8Array {
  const lastDelta = lastOffsetDeltaOf(batch, 0)
  const lastStart = kept.at(-2)!
  const lastEnd = kept.at(-1)!
  let size = batchHeaderBytes
  for (let i = 0; i < kept.length; i += 2) size += kept[i + 1]! - kept[i]!
  // Add 10 spare bytes: the last record gets the batch's last offset, so its offset and length varints may grow.
  const bytes = new Uint8Array(size + 10)
  bytes.set(batch.subarray(0, batchHeaderBytes))
  let at = batchHeaderBytes
  for (let i = 0; i < kept.length - 2; i += 2) {
    bytes.set(payload.subarray(kept[i], kept[i + 1]), at)
    at += kept[i + 1]! - kept[i]!
  }
  parts.read(payload, lastStart)
  const { deltaAt, keyAt } = parts
  varint(payload, lastStart)
  const before = payload.subarray(next, deltaAt)
  at = writeVarint(before.length + varintLength(lastDelta) + lastEnd - keyAt, bytes, at)
  bytes.set(before, at)
  at = writeVarint(lastDelta, bytes, at + before.length)
  bytes.set(payload.subarray(keyAt, lastEnd), at)
  at += lastEnd - keyAt
  const rest = bytes.subarray(0, at)
  const view = new DataView(rest.buffer, 0, rest.length)
  view.setInt32(8, rest.length - batchPrefixBytes)
  view.setInt16(21, attributesOf(batch, 0) & keptAttributes)
  if (!isLogAppendTime(batch, 0)) view.setBigInt64(35, BigInt(maxTimestampMs))
  view.setInt32(57, kept.length / 2)
  view.setUint32(17, crc32c(rest.subarray(21)))
  return rest
}
