/**
 * Collects the records of one response. A batch whose records are all wanted is sent as it is stored. Any other is
 * thinned: it keeps its header and offsets, but holds only the wanted records, uncompressed.
 */
import { crc32c } from '../../../base/encoding/crc32c.ts'
import { baseOffsetOf, batchHeaderBytes, batchPrefixBytes, setInt32 } from '../../../protocol/record/record-batch.ts'
import type { BufferPool } from '../buffer-pool.ts'
import type { Batch, Chunk } from './chunk.ts'
import type { Window } from './window.ts'

interface Part {
  readonly batch: Batch
  /** The start and end, in the batch's payload, of each run of wanted records. */
  readonly runs: number[]
  count: number
  /** The size of the thinned batch. */
  bytes: number
  /** Further records of the same batch, from another chunk. A client may skip a batch that it gets a second time. */
  rest: Part | undefined
}

const isWhole = ({ batch, count, rest }: Part): boolean =>
  (count === batch.endIndex - batch.firstIndex && rest === undefined) || batch.payload.length === 0

const thinnedBytesOf = ({ bytes, rest }: Part): number =>
  rest === undefined ? bytes : bytes + thinnedBytesOf(rest) - batchHeaderBytes

export class Selection {
  /** The window's slots of the records. */
  readonly slots: number[] = []
  /** The limit on the group if the records are suspects, or else 0. */
  suspectsMax = 0
  readonly #parts: Part[] = []
  #chunk: Chunk | undefined
  #part: Part | undefined
  #bytesLeft: number

  constructor (bytesMax: number) {
    this.#bytesLeft = bytesMax
  }

  /** Adds a record, unless it exceeds the size limit and is not the first. Only ascending records can be sent. */
  add (slot: number, chunk: Chunk, index: number): boolean {
    let part = this.#part
    if (part === undefined || chunk !== this.#chunk || index >= part.batch.endIndex || index < part.batch.firstIndex) {
      part = { batch: chunk.batchOf(index), runs: [], count: 0, bytes: batchHeaderBytes, rest: undefined }
      // The stored batch is larger than its payload by the header, and by more if compression did not pay.
      this.#bytesLeft -= Math.max(batchHeaderBytes, part.batch.stored.length - part.batch.payload.length)
    }
    const start = chunk.positionOf(part.batch, index)
    const end = chunk.positionOf(part.batch, index + 1)
    this.#bytesLeft -= end - start
    if (this.#bytesLeft < 0 && this.slots.length > 0) return false
    const { runs } = part
    if (part.count++ === 0) {
      const last = this.#part
      if (last !== undefined && baseOffsetOf(last.batch.stored, 0) === baseOffsetOf(part.batch.stored, 0)) {
        last.rest = part
      } else this.#parts.push(part)
      this.#part = part
      this.#chunk = chunk
    }
    if (runs.length > 0 && runs[runs.length - 1] === start) runs[runs.length - 1] = end
    else runs.push(start, end)
    part.bytes += end - start
    this.slots.push(slot)
    return true
  }

  /**
   * Adds up to `countMax` further records of the batch, as long as they follow the last one in the window too.
   * @param index  the last record's index in its chunk
   * @returns how many it has added, which is none unless they all fit
   */
  extend ({ offsets, available }: Window, index: number, countMax: number): number {
    const { slots } = this
    const chunk = this.#chunk!
    const part = this.#part!
    const slot = slots[slots.length - 1]!
    const count = available.runLength(slot + 1, Math.min(countMax, part.batch.endIndex - index - 1))
    const lastOffset = offsets[slot]! + count
    if (count === 0 || offsets[slot + count] !== lastOffset || chunk.offsetAt(index + count) !== lastOffset) return 0
    const end = chunk.positionOf(part.batch, index + count + 1)
    const bytes = end - part.runs[part.runs.length - 1]!
    if (bytes > this.#bytesLeft) return 0
    this.#bytesLeft -= bytes
    part.runs[part.runs.length - 1] = end
    part.bytes += bytes
    part.count += count
    for (let next = 1; next <= count; next++) slots.push(slot + next)
    return count
  }

  /** Copies the records out of their chunks, which the cache may evict while the response waits for its save. */
  toBatches (pool: BufferPool): Uint8Array {
    const sizeOf = (part: Part): number => isWhole(part) ? part.batch.stored.length : thinnedBytesOf(part)
    const bytes = pool.take(this.#parts.reduce((sum, part) => sum + sizeOf(part), 0))
    let at = 0
    for (const part of this.#parts) {
      if (isWhole(part)) bytes.set(part.batch.stored, at)
      else writeThinned(part, bytes, at)
      at += sizeOf(part)
    }
    return bytes
  }
}

function writeThinned (first: Part, into: Uint8Array, start: number): void {
  const { stored } = first.batch
  for (let i = 0; i < batchHeaderBytes; i++) into[start + i] = stored[i]!
  let bytes = batchHeaderBytes
  let count = 0
  for (let part: Part | undefined = first; part !== undefined; part = part.rest) {
    const { runs, batch: { payload: { buffer, byteOffset } } } = part
    for (let i = 0; i < runs.length; i += 2) {
      const length = runs[i + 1]! - runs[i]!
      into.set(new Uint8Array(buffer, byteOffset + runs[i]!, length), start + bytes)
      bytes += length
    }
    count += part.count
  }
  into[start + 22]! &= ~0x07 // no codec
  setInt32(into, start + 8, bytes - batchPrefixBytes)
  setInt32(into, start + 57, count)
  setInt32(into, start + 17, crc32c(into.subarray(start + 21, start + bytes)))
}
