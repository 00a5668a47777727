/**
 * Opens a stored batch for compaction: locates the key of each record, and builds the batch that remains when some
 * records are removed. One instance serves batch after batch, and allocates nothing per record.
 *
 * ```
 *  stored batch   0   1   2   3
 *  thinned            1   2         still covers 0 to 3, so that batches have the same bounds on every replica
 * ```
 */
import { pack, withPayload } from './codecs/unpack.ts'
import { type Codec, CompressionError } from './compression.ts'
import {
  baseTimestampOf,
  batchHeaderBytes,
  batchPrefixBytes,
  codecOf,
  isLogAppendTime,
  lastOffsetDeltaOf,
  maxTimestampOf,
  recordBytesMin,
  recordCountOf,
  setMaxTimestamp
} from './record-batch.ts'
import { next, RecordParts, varint } from './record-parts.ts'
import { RecordError } from './records.ts'

/** Compaction treats a larger batch as unreadable. Such a batch may date from before compaction was enabled. */
const unpackedBytesMax = 64 << 20
const keyBytesMax = 16 << 20

/** The layout of the five integers that `#fields` stores for each record. A record ends where the next one starts. */
const Column = { start: 0, offsetDelta: 1, keyAt: 2, keyBytes: 3, flags: 4 } as const
const columns = 5
const tombstoneFlag = 1
const removedFlag = 2

const noBytes = new Uint8Array(0)
const noView = new DataView(noBytes.buffer)

export class KeyedRecords {
  /** The open batch's uncompressed records. {@link keyAt} returns positions in this view. */
  view: DataView = noView
  count = 0
  removedCount = 0
  readonly #parts = new RecordParts()
  #fields = new Int32Array(0)
  #payload: Uint8Array = noBytes
  #batch: Uint8Array = noBytes
  #thinned = new Uint8Array(0)

  /**
   * Opens a data batch without copying it, calls `use`, and closes the batch again.
   * @returns the result of `use`, or undefined if the records cannot be read or their offsets do not ascend
   * @throws if the failure may be temporary. Skipping the batch just once would keep a deleted key's old value, which
   *   would come back when a later compaction removes the record of the deletion (the tombstone).
   */
  open<Result> (batch: Uint8Array, use: () => Result): Result | undefined {
    try {
      return withPayload(batch, unpackedBytesMax, payload => {
        this.#batch = batch
        this.#payload = payload
        this.view = new DataView(payload.buffer, payload.byteOffset, payload.length)
        this.count = recordCountOf(batch, 0)
        this.removedCount = 0
        return this.count > 0 && this.count * recordBytesMin <= payload.length && this.#locate() ? use() : undefined
      })
    } catch (error) {
      if (error instanceof CompressionError || error instanceof RecordError) return undefined
      throw error
    } finally {
      this.#payload = noBytes
      this.view = noView
    }
  }

  offsetDelta (index: number): number {
    return this.#fields[index * columns + Column.offsetDelta]!
  }

  keyAt (index: number): number {
    return this.#fields[index * columns + Column.keyAt]!
  }

  /** Returns -1 for a record without a key. */
  keyBytes (index: number): number {
    return this.#fields[index * columns + Column.keyBytes]!
  }

  hasNullValue (index: number): boolean {
    return (this.#fields[index * columns + Column.flags]! & tombstoneFlag) !== 0
  }

  /** Marks a record to be left out of the batch that {@link thinned} builds. Call it at most once per record. */
  remove (index: number): void {
    this.#fields[index * columns + Column.flags]! |= removedFlag
    this.removedCount++
  }

  /**
   * Returns the batch without the removed records; at least one must remain. The others keep their bytes, and the batch
   * keeps its offsets, producer, base timestamp and codec. The result is valid until the next call.
   */
  thinned (): Uint8Array {
    const batch = this.#batch
    const codec = codecOf(batch, 0) as Codec
    let end = this.#copyKept(this.#reserve(this.#payload.length))
    if (codec !== 0) {
      const packed = pack(codec, this.#thinned.subarray(batchHeaderBytes, end))
      this.#reserve(packed.length).set(packed, batchHeaderBytes)
      end = batchHeaderBytes + packed.length
    }
    const thinned = this.#thinned.subarray(0, end)
    thinned.set(batch.subarray(0, batchHeaderBytes))
    const view = new DataView(thinned.buffer)
    view.setInt32(8, end - batchPrefixBytes)
    view.setInt32(57, this.count - this.removedCount)
    setMaxTimestamp(thinned, 0, this.#maxTimestamp())
    return thinned
  }

  #locate (): boolean {
    const payload = this.#payload
    const parts = this.#parts
    const { count } = this
    if (this.#fields.length <= count * columns) this.#fields = new Int32Array((count + 1) * columns)
    const fields = this.#fields
    const deltaMax = lastOffsetDeltaOf(this.#batch, 0)
    let at = 0
    for (let base = 0, before = -1; base < count * columns; base += columns) {
      parts.read(payload, at)
      const delta = varint(payload, parts.deltaAt)
      const keyBytes = Math.max(-1, varint(payload, parts.keyAt))
      if (!(delta > before && delta <= deltaMax && keyBytes <= keyBytesMax)) return false
      fields[base + Column.start] = at
      fields[base + Column.offsetDelta] = before = delta
      fields[base + Column.keyAt] = next
      fields[base + Column.keyBytes] = keyBytes
      fields[base + Column.flags] = varint(payload, next + Math.max(0, keyBytes)) < 0 ? tombstoneFlag : 0
      at = parts.end
    }
    fields[count * columns + Column.start] = at
    return at === payload.length
  }

  #isRemoved (index: number): boolean {
    return (this.#fields[index * columns + Column.flags]! & removedFlag) !== 0
  }

  #startOf (index: number): number {
    return this.#fields[index * columns + Column.start]!
  }

  #reserve (payloadBytes: number): Uint8Array {
    const bytes = batchHeaderBytes + payloadBytes
    if (this.#thinned.length < bytes) this.#thinned = new Uint8Array(bytes + (bytes >>> 2))
    return this.#thinned
  }

  /** Copies the kept records behind the header, adjacent ones in one step, and returns where they end. */
  #copyKept (into: Uint8Array): number {
    let end = batchHeaderBytes
    for (let index = 0; index < this.count; index++) {
      const first = index
      while (index < this.count && !this.#isRemoved(index)) index++
      if (index === first) continue
      const run = this.#payload.subarray(this.#startOf(first), this.#startOf(index))
      into.set(run, end)
      end += run.length
    }
    return end
  }

  /**
   * Returns the newest timestamp among the remaining records. Falls back to the value in the batch header if the broker
   * set the timestamps (log-append time), or if any remaining record's timestamp is invalid.
   */
  #maxTimestamp (): number {
    const stored = maxTimestampOf(this.#batch, 0)
    if (isLogAppendTime(this.#batch, 0)) return stored
    const base = baseTimestampOf(this.#batch, 0)
    let max = -1
    for (let index = 0; index < this.count; index++) {
      if (this.#isRemoved(index)) continue
      const timestamp = base + this.#parts.read(this.#payload, this.#startOf(index))
      if (timestamp < 0 || !Number.isSafeInteger(timestamp)) return stored
      max = Math.max(max, timestamp)
    }
    return max
  }
}
