/**
 * Hidden batches are control batches in which brokers store data that consumers must not see yet, such as pending
 * messages. Clients never receive them.
 *
 * ```
 *  batch header 61 | length varint | attributes 0 | time 0 | offset varint
 *  | key length 4, version i16, type i16 | value length varint, value | headers 0
 * ```
 * However many offsets a batch covers, it has one record, at its last offset, as Kafka's clients expect of control
 * batches.
 */
import { ControlType } from './control-types.ts'
import { type BatchHeader, writeHeader } from './frame-records.ts'
import {
  baseSequenceOf,
  batchHeaderBytes,
  isControl,
  isHidden,
  lastOffsetDeltaOf,
  maxTimestampOf,
  producerEpochOf,
  producerIdOf,
  recordCountOf,
  stamp
} from './record-batch.ts'
import { varintLength, writeVarint } from './varint.ts'

/**
 * The space that {@link frameHidden} needs before the value: the batch header plus the maximum size of the record's
 * leading fields.
 */
export const hiddenValueStart = batchHeaderBytes + 22
const keyBytes = 4
const attributes = 0x20

export interface HiddenFrame {
  readonly type: number
  /** The number of offsets that the batch covers, 1 or more. */
  readonly offsets: number
  readonly timestampMs: number
  /** The producer of the client batch that this batch replaces, if any. */
  readonly producer?: BatchHeader['producer']
}

/**
 * Builds a control batch in place around the value that lies in `bytes` from {@link hiddenValueStart} to `valueEnd`.
 * One more byte must be free at `valueEnd`.
 * @returns the batch, a view of `bytes`
 */
export function frameHidden (
  bytes: Uint8Array,
  valueEnd: number,
  { type, offsets, timestampMs, producer }: HiddenFrame
): Uint8Array {
  const valueBytes = valueEnd - hiddenValueStart
  const delta = offsets - 1
  // The attributes, the timestamp delta, the key length and the header count take one byte each.
  const recordBytes = 4 + keyBytes + varintLength(delta) + varintLength(valueBytes) + valueBytes
  const start = hiddenValueStart - varintLength(valueBytes) - keyBytes - 1 - varintLength(delta) - 2 -
    varintLength(recordBytes) - batchHeaderBytes
  bytes[valueEnd] = 0
  const batch = bytes.subarray(start, valueEnd + 1)
  let at = writeVarint(recordBytes, batch, batchHeaderBytes)
  batch[at++] = 0
  batch[at++] = 0
  at = writeVarint(delta, batch, at)
  at = writeVarint(keyBytes, batch, at)
  batch[at] = batch[at + 1] = 0
  batch[at + 2] = type >>> 8
  batch[at + 3] = type
  writeVarint(valueBytes, batch, at + keyBytes)
  return writeHeader(batch, { attributes, lastOffsetDelta: delta, count: 1, timestampMs, producer })
}

/**
 * Returns a placeholder that a client gets instead of internal batches, so that its fetch position moves past them.
 *
 * @param offset     the first offset that the client requested
 * @param endOffset  exclusive, and at most 2^31 - 1 above `offset`
 * @param term       the term of the last replaced batch, which the client sends in its next fetch
 */
export function fillerBatch (offset: number, endOffset: number, term: number): Uint8Array {
  const batch = frameHidden(new Uint8Array(hiddenValueStart + 1), hiddenValueStart, {
    type: ControlType.filler,
    offsets: endOffset - offset,
    timestampMs: -1
  })
  stamp(batch, 0, offset, term)
  return batch
}

/**
 * Returns the batch that is stored in place of an idempotent producer's batch whose messages were all duplicates. It
 * keeps the sequence numbers, because the producer's next batch continues from them.
 */
export function repeatedBatch (batch: Uint8Array): Uint8Array {
  return frameHidden(new Uint8Array(hiddenValueStart + 1), hiddenValueStart, {
    type: ControlType.repeated,
    offsets: lastOffsetDeltaOf(batch, 0) + 1,
    timestampMs: maxTimestampOf(batch, 0),
    producer: { id: producerIdOf(batch, 0), epoch: producerEpochOf(batch, 0), baseSequence: baseSequenceOf(batch, 0) }
  })
}

/** The start of the value in the batch that {@link hiddenTypeOf} examined last. */
let valueStart = 0

/** Returns the type of the broker-only control batch at `at`, or -1 for other batches or an invalid key. */
export const hiddenTypeOf = (bytes: Uint8Array, at: number): number =>
  isHidden(bytes, at) ? controlTypeOf(bytes, at) : -1

/** Returns the type of any control batch at `at`, including transaction markers, or -1 for other batches. */
export function controlTypeOf (bytes: Uint8Array, at: number): number {
  return isControl(bytes, at) ? typeInKey(bytes, at) : -1
}

const controlTypes: ReadonlySet<number> = new Set(Object.values(ControlType))

/**
 * Whether the batch has a control batch's record, whatever its attributes say. If the two disagree, its checksum must
 * decide. This reads only the first {@link hiddenValueStart} bytes of a control batch.
 */
export const looksLikeControl = (bytes: Uint8Array, at: number): boolean =>
  recordCountOf(bytes, at) === 1 && controlTypes.has(typeInKey(bytes, at))

function typeInKey (bytes: Uint8Array, at: number): number {
  // Skips the record's length, attributes, timestamp delta and offset delta.
  let next = skipVarint(bytes, skipVarint(bytes, skipVarint(bytes, at + batchHeaderBytes) + 1))
  if (bytes[next++] !== 2 * keyBytes) return -1
  valueStart = skipVarint(bytes, next + keyBytes)
  return bytes[next + 2]! << 8 | bytes[next + 3]!
}

/** Returns where the record's value starts in the hidden batch at `at`. The value ends 1 byte before the batch does. */
export function hiddenValueAt (bytes: Uint8Array, at: number): number {
  return hiddenTypeOf(bytes, at) === -1 ? -1 : valueStart
}

function skipVarint (bytes: Uint8Array, at: number): number {
  while (bytes[at++]! >= 0x80);
  return at
}
