/**
 * The sparse offset index of one segment. It holds the offset and position of one batch about every
 * `indexIntervalBytes`, in ascending order.
 *
 * The file `<base>.index` is big-endian, with 8 bytes per entry: offset minus the segment's base u32 | position u32.
 */
import { partitionPoint } from '../../../base/collections/partition-point.ts'
import type { Offset } from '../../../base/ids.ts'
import { assert } from '../../../base/assert.ts'
import { copied } from '../../../base/collections/index-heap.ts'

export const offsetEntryBytes = 8
/** The most offsets, and the most bytes, in one segment. The index stores both kinds of number in 32 bits. */
export const segmentSpanMax = 2 ** 31 - 1

export class OffsetIndex {
  readonly base: Offset
  #entries = new Uint32Array(0)
  #count = 0

  constructor (base: Offset) {
    this.base = base
  }

  get memoryBytes (): number {
    return this.#entries.byteLength
  }

  get count (): number {
    return this.#count
  }

  /** The position of the last entry; 0 if there is none. */
  get lastPosition (): number {
    return this.#count === 0 ? 0 : this.positionAt(this.#count - 1)
  }

  offsetAt (index: number): Offset {
    return this.base + this.#entries[index * 2]! as Offset
  }

  positionAt (index: number): number {
    return this.#entries[index * 2 + 1]!
  }

  add (offset: Offset, position: number): void {
    const at = this.#count * 2
    if (at === this.#entries.length) this.#entries = copied(this.#entries, new Uint32Array(Math.max(16, at * 2)))
    this.#entries[at] = offset - this.base
    this.#entries[at + 1] = position
    this.#count++
  }

  /** Finds the last indexed batch that starts at or before `offset`. Returns its number in this index, or -1. */
  floor (offset: Offset): number {
    const relative = offset - this.base
    return partitionPoint(this.#count, index => this.#entries[index * 2]! <= relative) - 1
  }

  /** Returns a position at or before the batch that contains `offset`. */
  floorPosition (offset: Offset): number {
    const index = this.floor(offset)
    return index < 0 ? 0 : this.positionAt(index)
  }

  /** Returns the base offset of the batch at {@link floorPosition}. */
  floorOffset (offset: Offset): Offset {
    const index = this.floor(offset)
    return index < 0 ? this.base : this.offsetAt(index)
  }

  /**
   * Returns the position of an indexed batch near the end of a read, so that the reader can jump there. The batch ends
   * at or before `positionEnd` and lies below `endOffset`. Returns 0 if the index has no such batch.
   */
  indexHint (positionEnd: number, endOffset: Offset): number {
    const low = partitionPoint(this.floor(endOffset) + 1, index => this.positionAt(index) <= positionEnd)
    // Indexed batch `low - 1` is the last to start within both limits. It may end beyond them, so use the one before.
    return low < 2 ? 0 : this.positionAt(low - 2)
  }

  /** Drops the entries at and after `offset`. */
  truncate (offset: Offset): void {
    this.#count = this.floor(offset - 1 as Offset) + 1
  }

  keep (count: number): void {
    this.#count = Math.min(this.#count, count)
  }

  /** Returns a copy of the entries `[start, end)`. */
  slice (start: number, end: number): OffsetIndex {
    const part = new OffsetIndex(this.base)
    part.#entries = this.#entries.slice(start * 2, end * 2)
    part.#count = end - start
    return part
  }

  /** Encodes the entries `[from, count)` in the file's format. */
  encode (from: number): Uint8Array<ArrayBuffer> {
    const bytes = new Uint8Array((this.#count - from) * offsetEntryBytes)
    const view = new DataView(bytes.buffer)
    for (let i = from * 2; i < this.#count * 2; i++) view.setUint32((i - from * 2) * 4, this.#entries[i]!)
    return bytes
  }

  /**
   * Decodes an index file. Stops at the first index entry that is out of order or points at or past `positionEnd`,
   * because the rest of the file cannot be trusted.
   * @param index  an index of the same segment to overwrite
   */
  static decode (base: Offset, bytes: Uint8Array, positionEnd: number, index = new OffsetIndex(base)): OffsetIndex {
    assert(positionEnd <= segmentSpanMax, 'segment within its span')
    const count = Math.floor(bytes.length / offsetEntryBytes)
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
    index.#count = 0
    if (index.#entries.length < count * 2) index.#entries = new Uint32Array(count * 2)
    let lastOffset = 0
    let lastPosition = 0
    for (let i = 0; i < count; i++) {
      const relative = view.getUint32(i * offsetEntryBytes)
      const position = view.getUint32(i * offsetEntryBytes + 4)
      if (relative <= lastOffset || position <= lastPosition || position >= positionEnd) break
      index.add(base + relative as Offset, position)
      lastOffset = relative
      lastPosition = position
    }
    return index
  }
}
