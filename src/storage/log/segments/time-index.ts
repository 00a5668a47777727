/**
 * The sparse time index of one segment. For each batch in the offset index, it holds the largest timestamp so far and
 * the offset of the batch with that timestamp, so both values ascend. A search for time T can begin at the last indexed
 * timestamp below T, because no earlier batch reaches T.
 *
 * The file `<base>.timeindex` is big-endian, with 12 bytes per entry: timestamp i64 | offset minus the segment's base
 * u32. When the segment is closed, an extra entry holds the segment's largest timestamp.
 */
import { partitionPoint } from '../../../base/collections/partition-point.ts'
import type { Offset } from '../../../base/ids.ts'
import { copied } from '../../../base/collections/index-heap.ts'

export const timeEntryBytes = 12

export class TimeIndex {
  readonly base: Offset
  #timestamps = new Float64Array(0)
  #offsets = new Uint32Array(0)
  #count = 0

  constructor (base: Offset) {
    this.base = base
  }

  get memoryBytes (): number {
    return this.#offsets.length * timeEntryBytes
  }

  get count (): number {
    return this.#count
  }

  /** The timestamp of the last entry; -1 if there is none. */
  get lastTimestamp (): number {
    return this.#count === 0 ? -1 : this.#timestamps[this.#count - 1]!
  }

  offsetAt (index: number): Offset {
    return this.base + this.#offsets[index]! as Offset
  }

  /** @param timestamp  at least the timestamp of the previous entry */
  add (timestamp: number, offset: Offset): void {
    if (this.#count === this.#offsets.length) {
      const size = Math.max(16, this.#count * 2)
      this.#timestamps = copied(this.#timestamps, new Float64Array(size))
      this.#offsets = copied(this.#offsets, new Uint32Array(size))
    }
    this.#timestamps[this.#count] = timestamp
    this.#offsets[this.#count] = offset - this.base
    this.#count++
  }

  /** Returns where to start scanning for the first record whose time is `timestamp` or later. */
  searchStart (timestamp: number): Offset {
    const low = partitionPoint(this.#count, index => this.#timestamps[index]! < timestamp)
    return low === 0 ? this.base : this.offsetAt(low - 1)
  }

  truncate (count: number): void {
    this.#count = Math.min(this.#count, count)
  }

  /** Encodes the entries `[from, count)` in the file's format. */
  encode (from: number): Uint8Array<ArrayBuffer> {
    const bytes = new Uint8Array((this.#count - from) * timeEntryBytes)
    const view = new DataView(bytes.buffer)
    for (let i = from; i < this.#count; i++) {
      const at = (i - from) * timeEntryBytes
      view.setBigInt64(at, BigInt(this.#timestamps[i]!))
      view.setUint32(at + 8, this.#offsets[i]!)
    }
    return bytes
  }

  /** Decodes a time index file, up to the first index entry that is out of order or points at or past `offsetEnd`. */
  static decode (base: Offset, bytes: Uint8Array, offsetEnd: Offset): TimeIndex {
    const index = new TimeIndex(base)
    const count = Math.floor(bytes.length / timeEntryBytes)
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
    let lastOffset = 0
    for (let i = 0; i < count; i++) {
      const timestamp = Number(view.getBigInt64(i * timeEntryBytes))
      const relative = view.getUint32(i * timeEntryBytes + 8)
      if (
        !Number.isSafeInteger(timestamp) || timestamp < index.lastTimestamp || relative < lastOffset ||
        base + relative >= offsetEnd
      ) break
      index.add(timestamp, base + relative as Offset)
      lastOffset = relative
    }
    return index
  }
}
