/**
 * The records that one read of the log found, decompressed and located. A chunk covers a range of offsets
 * completely, so an offset in that range without a record has nothing to deliver.
 */
import { partitionPoint } from '../../../base/collections/partition-point.ts'
import { hash128 } from '../../../base/encoding/murmur3.ts'
import { withUnpacked } from '../../../protocol/record/codecs/unpack.ts'
import { CompressionError, decompress, UnpackedSizeError } from '../../../protocol/record/compression.ts'
import {
  baseOffsetOf,
  batchBytesOf,
  batchHeaderBytes,
  codecOf,
  isControl,
  nextOffsetOf,
  recordBytesMin,
  recordCountOf
} from '../../../protocol/record/record-batch.ts'
import { next, varint } from '../../../protocol/record/record-parts.ts'
import type { BufferPool } from '../buffer-pool.ts'
import { noKey } from './key-chains.ts'
import { narrowHash, wideHash } from '../../../protocol/domain/share-key-hashes.ts'
import { lowerBound } from './slots.ts'

/** A larger batch is not opened. */
const unpackedBytesMax = 64 << 20
const batchRecordsMax = 1 << 20
/** A chunk takes no further batch once it has decompressed this much. */
const chunkBytesMax = 4 << 20
/** Estimates of the memory for a chunk's objects, for those of a batch, and for a record's columns. */
const overheadBytes = { chunk: 1024, batch: 256, record: 20 }

const hash = new Uint32Array(4)
const noBytes = new Uint8Array(0)

export interface Batch {
  readonly stored: Uint8Array
  /** The uncompressed records, or nothing if they cannot be read. */
  readonly payload: Uint8Array
  /** The range of the batch's records among those of the chunk. */
  readonly firstIndex: number
  readonly endIndex: number
}

export class Chunk {
  start = 0
  end = 0
  count = 0
  bytes: number
  /** Whether the chunk is one intact batch whose records cannot be read. Each of its offsets counts as a record. */
  isOpaque = false
  /** The memory to return to the pool when the chunk is dropped. */
  readonly pooled: Uint8Array[] = []
  readonly #batches: Batch[] = []
  readonly #offsets: Float64Array
  /** Where each record ends in the payload of its batch. */
  readonly #ends: Int32Array
  readonly #keys: Float64Array | undefined

  /**
   * @param read  the visible batches from `start` on, or nothing if there are none below `endMax`. The chunk keeps them
   * @throws if decompression fails for a reason that may pass
   */
  constructor (
    start: number,
    endMax: number,
    pool: BufferPool,
    read: Uint8Array = noBytes,
    hashesKeys = false,
    isWide = false
  ) {
    this.start = start
    this.end = read.length === 0 ? endMax : start
    this.bytes = overheadBytes.chunk + read.buffer.byteLength
    const batches = this.#unpack(read, endMax, pool)
    const count = batches.at(-1)?.endIndex ?? 0
    const columns = pool.take(count * overheadBytes.record)
    this.pooled.push(read, columns)
    this.#offsets = new Float64Array(columns.buffer, 0, count)
    this.#ends = new Int32Array(columns.buffer, 16 * count, count)
    this.#keys = hashesKeys ? new Float64Array(columns.buffer, 8 * count, count) : undefined
    this.bytes += columns.length + batches.length * overheadBytes.batch
    for (const batch of batches) {
      if (!this.#locate(batch, isWide)) {
        this.#endAt(batch)
        break
      }
      this.#batches.push(batch)
      this.count = batch.endIndex
    }
  }

  /** Returns the index of the first record at or after `offset`, or {@link count}. */
  indexFrom (offset: number): number {
    return this.isOpaque
      ? Math.min(this.count, Math.max(0, offset - this.offsetAt(0)))
      : lowerBound(this.#offsets, offset, 0, this.count)
  }

  offsetAt (index: number): number {
    return this.isOpaque ? this.end - this.count + index : this.#offsets[index]!
  }

  /** Returns the key's hash. The records of opaque batches count as one key. */
  keyAt (index: number): number {
    return this.#keys === undefined ? noKey : this.isOpaque ? 0 : this.#keys[index]!
  }

  batchOf (index: number): Batch {
    const batches = this.#batches
    return batches[partitionPoint(batches.length - 1, at => batches[at]!.endIndex <= index)]!
  }

  /** Returns where a record starts in the payload of its batch, or for `endIndex` where the last one ends. */
  positionOf (batch: Batch, index: number): number {
    return index === batch.firstIndex || this.isOpaque ? 0 : this.#ends[index - 1]!
  }

  /** Returns the data batches, and moves {@link end} past them. */
  #unpack (read: Uint8Array, endMax: number, pool: BufferPool): Batch[] {
    const batches: Batch[] = []
    for (let at = 0; at < read.length && this.end < endMax; at += batchBytesOf(read, at)) {
      const base = baseOffsetOf(read, at)
      if (at > 0 && this.bytes > chunkBytesMax) break
      this.start = Math.min(this.start, base)
      this.end = Math.min(endMax, nextOffsetOf(read, at))
      if (isControl(read, at) || base >= endMax) continue
      const stored = read.subarray(at, at + batchBytesOf(read, at))
      const payload = payloadOf(stored, pool)
      const firstIndex = batches.at(-1)?.endIndex ?? 0
      const count = payload === noBytes ? 0 : recordCountOf(read, at)
      batches.push({ stored, payload, firstIndex, endIndex: firstIndex + count })
      if (count === 0) break
      if (codecOf(read, at) === 0) continue
      this.bytes += payload.buffer.byteLength
      this.pooled.push(payload)
    }
    return batches
  }

  /** Fills the columns for a batch. Returns false if its records are malformed. */
  #locate ({ stored, payload, firstIndex, endIndex }: Batch, isWide: boolean): boolean {
    const keys = this.#keys
    const view = keys && new DataView(payload.buffer, payload.byteOffset, payload.length)
    const base = baseOffsetOf(stored, 0)
    let previous = -1
    let at = 0
    for (let index = firstIndex; index < endIndex; index++) {
      at = varint(payload, at) + next
      varint(payload, next + 1) // the timestamp, after one byte of attributes
      const delta = varint(payload, next)
      const keyBytes = varint(payload, next)
      if (!(delta > previous && next + Math.max(0, keyBytes) < at && at <= payload.length)) return false
      previous = delta
      this.#offsets[index] = base + delta
      this.#ends[index] = at
      if (keys === undefined) continue
      if (keyBytes >= 0) hash128(view!, next, next + keyBytes, hash)
      keys[index] = keyBytes < 0 ? noKey : isWide ? wideHash(hash) : narrowHash(hash)
    }
    return at > 0 && at === payload.length && base + previous < nextOffsetOf(stored, 0)
  }

  /** Ends the chunk before a batch that cannot be opened, or with that batch if it is the first. */
  #endAt ({ stored }: Batch): void {
    const base = baseOffsetOf(stored, 0)
    this.isOpaque = this.count === 0
    this.end = this.isOpaque ? nextOffsetOf(stored, 0) : base
    if (!this.isOpaque) return
    this.count = this.end - base
    this.#batches.push({ stored, payload: noBytes, firstIndex: 0, endIndex: this.count })
  }
}

function payloadOf (stored: Uint8Array, pool: BufferPool): Uint8Array {
  const count = recordCountOf(stored, 0)
  if (count < 1 || count > batchRecordsMax) return noBytes
  try {
    const payload = unpacked(codecOf(stored, 0), stored.subarray(batchHeaderBytes), pool)
    return count * recordBytesMin <= payload.length ? payload : noBytes
  } catch (error) {
    if (error instanceof CompressionError) return noBytes
    throw error
  }
}

/** Larger contents get a buffer from the library, because a copy of borrowed ones would double their memory. */
const copiedBytesMax = 2 ** 20

function unpacked (codec: number, bytes: Uint8Array, pool: BufferPool): Uint8Array {
  try {
    if (codec !== 0) return withUnpacked(codec, bytes, copiedBytesMax, borrowed => pool.copy(borrowed))
  } catch (error) {
    if (!(error instanceof UnpackedSizeError)) throw error
  }
  return decompress(codec, bytes, unpackedBytesMax)
}
