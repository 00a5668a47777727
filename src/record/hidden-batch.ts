/**
 * Hidden batches: control batches in which brokers keep what is no message yet. Clients never get them.
 *
 * ```
 *  batch header 61 | length varint | attributes 0 | time 0 | offset varint | key length 4, version i16, type i16 | value length varint, value | headers 0
 * ```
 * A batch has one record, at its last offset, however many offsets it covers: what Kafka's clients expect of control batches.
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
  stamp
} from './record-batch.ts'
import { varintLength, writeVarint } from './varint.ts'

/** Room that {@link frameHidden} needs in front of the value: the header, and the record's fields before its value at their longest. */
export const hiddenValueStart = batchHeaderBytes + 22
const keyBytes = 4
const attributes = 0x20

export interface HiddenFrame {
  readonly type: number
  /** That the batch covers: 1 or more. */
  readonly offsets: number
  readonly timestampMs: number
  /** Of a client whose batch this stands for; left out: nobody's. */
  readonly producer?: BatchHeader['producer']
}

/**
 * Makes a batch around a value that stands in `bytes` from {@link hiddenValueStart} to `valueEnd`, where one more byte is free.
 * @returns the batch, a view of `bytes`
 */
export function frameHidden (
  bytes: Uint8Array,
  valueEnd: number,
  { type, offsets, timestampMs, producer }: HiddenFrame
): Uint8Array {
  const valueBytes = valueEnd - hiddenValueStart
  const delta = offsets - 1
  // Attributes, time, key with its length, and no headers: a byte each but for the key.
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
 * Returns what a client is given in place of hidden batches, so that it reads on behind them.
 *
 * @param offset     the first offset that the client asked for
 * @param endOffset  exclusive; at most 2^31 - 1 behind `offset`
 * @param term       of the last batch that it stands for: the client names it in its next fetch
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

/** Returns what is stored in place of an idempotent producer's batch whose messages were all there already: its next one follows the sequence of this one. */
export function repeatedBatch (batch: Uint8Array): Uint8Array {
  return frameHidden(new Uint8Array(hiddenValueStart + 1), hiddenValueStart, {
    type: ControlType.repeated,
    offsets: lastOffsetDeltaOf(batch, 0) + 1,
    timestampMs: maxTimestampOf(batch, 0),
    producer: { id: producerIdOf(batch, 0), epoch: producerEpochOf(batch, 0), baseSequence: baseSequenceOf(batch, 0) }
  })
}

/** Where the value of a hidden batch begins that {@link hiddenTypeOf} was asked about last. */
let valueStart = 0

/** Returns which kind of hidden batch stands at `at`; -1 for other batches, and where no such record is. */
export const hiddenTypeOf = (bytes: Uint8Array, at: number): number =>
  isHidden(bytes, at) ? controlTypeOf(bytes, at) : -1

/** As {@link hiddenTypeOf}, also for what ends a transaction. */
export function controlTypeOf (bytes: Uint8Array, at: number): number {
  if (!isControl(bytes, at)) return -1
  // Length of the record, attributes, time, offset.
  let next = behindVarint(bytes, behindVarint(bytes, behindVarint(bytes, at + batchHeaderBytes) + 1))
  if (bytes[next++] !== 2 * keyBytes) return -1
  valueStart = behindVarint(bytes, next + keyBytes)
  return bytes[next + 2]! << 8 | bytes[next + 3]!
}

/** Returns where the value begins in the batch at `at`, a hidden one; it ends a byte before the batch. */
export function hiddenValueAt (bytes: Uint8Array, at: number): number {
  return hiddenTypeOf(bytes, at) === -1 ? -1 : valueStart
}

function behindVarint (bytes: Uint8Array, at: number): number {
  while (bytes[at++]! >= 0x80);
  return at
}
