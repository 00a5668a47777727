/**
 * Builds one record batch at a time directly in a reusable buffer, without allocating an object per record.
 *
 * ```
 *  batch:   header (bytes 0 … 60, written by finish) | record | record | …
 *  record:  varint length | attributes 0 | varint timestamp delta | varint offset delta
 *           | varint key length, key | varint value length, value | varint header count, headers
 * ```
 */
import { crc32c } from '../../base/encoding/crc32c.ts'
import { Codec, compress } from '../../protocol/record/compression.ts'
import { batchHeaderBytes, batchMagic, batchPrefixBytes } from '../../protocol/record/record-batch.ts'
import { readRecords, type RecordHeader } from '../../protocol/record/records.ts'
import { varintLength, writeVarint } from '../../protocol/record/varint.ts'
import type { ProducerIdentity } from '../cluster/cluster.ts'
import type { ImmediateCondition } from '../delayed/immediate-condition.ts'
import { RingMQError } from '../errors/error.ts'
import type { Turn } from '../ordered/group-turns.ts'
import { HeaderBlock } from './header-block.ts'
import type { BatchSettings } from './producer-options.ts'

export interface BuiltRecord {
  readonly key: Uint8Array | null
  readonly value: Uint8Array | null
  readonly timestampMs: number
  readonly headers: readonly RecordHeader[]
}

const varintBytesMax = 5
/** The maximum size of a record's fields, excluding its key, value and headers. */
const recordOverheadMax = 1 + 6 * varintBytesMax
const noHeaders = new HeaderBlock()
/** The initial buffer size. Many batches hold a single message, so the buffer starts small and grows on demand. */
const bytesMin = 4096
/** The bit in a batch's attributes that marks it as transactional. */
const transactionalFlag = 0x10
/**
 * The largest timestamp delta in a batch, chosen to fit a 32-bit varint. A record with a larger one starts a new batch.
 */
const timestampDeltaMax = 2 ** 30

/** Scratch space for a batch header. Filling and copying it is much cheaper than Buffer's bounds-checked writes. */
const headerBytes = new Uint8Array(batchHeaderBytes)
const header = new DataView(headerBytes.buffer)

function setInt64 (at: number, value: number): void {
  header.setInt32(at, Math.floor(value / 2 ** 32))
  header.setUint32(at + 4, value >>> 0)
}

/** A hook that edits an encoded batch before it is sent. It may change only header bytes outside the checksum. */
export type MarkBatch = (topic: string, batch: Uint8Array) => void

export class BatchBuilder {
  readonly targetBytes: number
  /** The cancels and releases that are sent beside the records. */
  signals: ImmediateCondition[] | undefined
  /** For ordered messages, the turn of each record. */
  turns: Turn[] | undefined
  /** A topic drops no duplicates from a batch with delay headers, so such messages get batches of their own there. */
  hasDelayHeaders = false
  #bytes: Buffer
  #at = batchHeaderBytes
  #count = 0
  /** The base for the records' timestamp deltas; by default the timestamp of the first record. */
  #baseTimestamp: number | undefined
  #maxTimestamp = 0

  /** @param targetBytes  the size at which a batch is full; a single record may exceed it */
  constructor (targetBytes: number, baseTimestamp?: number) {
    this.targetBytes = targetBytes
    this.#baseTimestamp = baseTimestamp
    this.#bytes = Buffer.allocUnsafeSlow(Math.min(targetBytes, bytesMin))
  }

  get count (): number {
    return this.#count
  }

  /** The current size of the batch, before compression. */
  get bytes (): number {
    return this.#at
  }

  /**
   * Adds a record, or returns false if it does not fit and the caller must start a new batch. The first record always
   * fits.
   */
  append (
    key: Uint8Array | null,
    value: Uint8Array | string | null,
    nowMs: number,
    headers: HeaderBlock = noHeaders
  ): boolean {
    const valueBytes = typeof value === 'string' ? Buffer.byteLength(value) : value?.length ?? -1
    const needed = recordOverheadMax + (key?.length ?? 0) + Math.max(valueBytes, 0) + headers.length
    const base = this.#baseTimestamp ??= nowMs
    if (this.#count > 0 && (this.#at + needed > this.targetBytes || Math.abs(nowMs - base) > timestampDeltaMax)) {
      return false
    }
    if (this.#at + needed > this.#bytes.length) this.#grow(this.#at + needed)
    if (this.#count === 0 || nowMs > this.#maxTimestamp) this.#maxTimestamp = nowMs
    const timestampDelta = nowMs - base
    this.#varint(
      1 + varintLength(timestampDelta) + varintLength(this.#count) + fieldBytes(key?.length ?? -1) +
        fieldBytes(valueBytes) + varintLength(headers.count) + headers.length
    )
    this.#bytes[this.#at++] = 0
    this.#varint(timestampDelta)
    this.#varint(this.#count)
    this.#varint(key?.length ?? -1)
    if (key !== null) this.#put(key)
    this.#varint(valueBytes)
    if (typeof value === 'string') this.#at += this.#bytes.write(value, this.#at)
    else if (value !== null) this.#put(value)
    this.#varint(headers.count)
    if (headers.length > 0) this.#put(headers.bytes)
    this.#count++
    return true
  }

  /** Attaches a cancel or release to the last record. */
  attach (condition: ImmediateCondition): void {
    condition.index = this.#count - 1
    ;(this.signals ??= []).push(condition)
  }

  /** Splits the records into two new batches, of which the first gets `count` records. */
  split (count: number): [BatchBuilder, BatchBuilder] {
    return this.divide(index => index < count)
  }

  /** Returns a new batch with all records except the one at `index`. */
  without (index: number): BatchBuilder {
    return this.divide(other => other !== index)[0]
  }

  /** Returns two new batches: one with the records that `isFirst` selects, and one with the rest. */
  divide (isFirst: (index: number) => boolean): [BatchBuilder, BatchBuilder] {
    const base = this.#baseTimestamp!
    const parts: [BatchBuilder, BatchBuilder] = [
      new BatchBuilder(this.targetBytes, base),
      new BatchBuilder(this.targetBytes, base)
    ]
    const block = new HeaderBlock()
    const signals = new Map(this.signals?.map(condition => [condition.index, condition]))
    for (const [index, { key, value, timestampMs, headers }] of this.records().entries()) {
      const part = parts[isFirst(index) ? 0 : 1]
      part.append(key, value, timestampMs, block.fillFrom(headers))
      if (signals.has(index)) part.attach(signals.get(index)!)
      if (this.turns !== undefined) (part.turns ??= []).push(this.turns[index]!)
    }
    return parts
  }

  /** Decodes the records, so that they can be appended to other batches. */
  records (): BuiltRecord[] {
    return Array.from(
      readRecords(this.#bytes.subarray(batchHeaderBytes, this.#at), this.#count),
      ({ key, value, headers, timestampDelta }) => ({
        key,
        value,
        headers,
        timestampMs: this.#baseTimestamp! + timestampDelta
      })
    )
  }

  /** Returns the encoded batch. It is a view that is valid until {@link reset}, or a copy if it is compressed. */
  finish (codec: Codec, producer: ProducerIdentity | undefined, baseSequence: number, isTransactional = false): Buffer {
    let batch = this.#bytes.subarray(0, this.#at)
    if (codec !== 0) {
      const packed = pack(codec, this.#bytes.subarray(batchHeaderBytes, this.#at))
      batch = Buffer.allocUnsafeSlow(batchHeaderBytes + packed.length)
      batch.set(packed, batchHeaderBytes)
    }
    header.setInt32(8, batch.length - batchPrefixBytes)
    header.setInt32(12, -1)
    header.setInt8(16, batchMagic)
    header.setInt16(21, isTransactional ? codec | transactionalFlag : codec)
    header.setInt32(23, this.#count - 1)
    setInt64(27, this.#baseTimestamp ?? 0)
    setInt64(35, this.#maxTimestamp)
    setInt64(43, producer?.producerId ?? -1)
    header.setInt16(51, producer?.epoch ?? -1)
    header.setInt32(53, producer === undefined ? -1 : baseSequence)
    header.setInt32(57, this.#count)
    batch.set(headerBytes)
    batch.writeUInt32BE(crc32c(batch.subarray(21)), 17)
    return batch
  }

  reset (): void {
    this.#at = batchHeaderBytes
    this.#count = 0
    this.#baseTimestamp = this.signals = this.turns = undefined
    if (this.#bytes.length > this.targetBytes) this.#bytes = Buffer.allocUnsafeSlow(this.targetBytes)
  }

  #grow (needed: number): void {
    const larger = Buffer.allocUnsafeSlow(Math.max(needed, Math.min(2 * this.#bytes.length, this.targetBytes)))
    larger.set(this.#bytes.subarray(0, this.#at))
    this.#bytes = larger
  }

  #put (bytes: Uint8Array): void {
    this.#bytes.set(bytes, this.#at)
    this.#at += bytes.length
  }

  #varint (value: number): void {
    this.#at = writeVarint(value, this.#bytes, this.#at)
  }
}

function pack (codec: Codec, bytes: Uint8Array): Uint8Array {
  try {
    return compress(codec, bytes)
  } catch (cause) {
    throw new RingMQError('INVALID_CONFIG', `a batch cannot be compressed: ${(cause as Error).message}`, { cause })
  }
}

/** Returns the encoded size of a key or value. @param length  -1 for null */
const fieldBytes = (length: number): number => varintLength(length) + Math.max(length, 0)

/** Returns the codec for a batch. Small batches stay uncompressed, because compression would not shrink them. */
export const codecFor = (
  { bytes }: BatchBuilder,
  { compression, compressionThreshold }: Pick<BatchSettings, 'compression' | 'compressionThreshold'>
): Codec => bytes < compressionThreshold ? Codec.none : Codec[compression]
