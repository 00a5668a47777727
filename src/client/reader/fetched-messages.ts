/** Decodes messages from the record batches of fetch responses, which `intact-batches.ts` must have checked. */
import { Codec, CompressionError, decompress } from '../../protocol/record/compression.ts'
import {
  baseOffsetOf,
  baseTimestampOf,
  batchBytesOf,
  batchHeaderBytes,
  codecOf,
  isControl,
  isLogAppendTime,
  maxTimestampOf,
  nextOffsetOf,
  recordCountOf
} from '../../protocol/record/record-batch.ts'
import {
  omittedHeaders,
  RecordError,
  type RecordHeader,
  RecordReader,
  timestampOf
} from '../../protocol/record/records.ts'

export interface FetchedBatches {
  readonly partition: number
  readonly offset: number
  readonly end: number
  readonly bytes: Uint8Array
}

export interface ReceivedMessage {
  readonly offset: number
  /** Milliseconds since 1970. */
  readonly timestamp: number
  readonly key: Uint8Array | null
  readonly value: Uint8Array | null
  readonly headers: readonly RecordHeader[]
}

/** The maximum decompressed size of a batch. It is far above what producers send, but safe for a command-line tool. */
let unpackedBytesMax = 2 ** 30
let headersMax: number | undefined

/**
 * Bounds the memory for reading messages in the whole process. A batch that decompresses to more is treated as damaged,
 * and a message's further headers are left out.
 */
export function limitReading (limits: { readonly unpackedBytesMax: number, readonly headersMax: number }): void {
  unpackedBytesMax = limits.unpackedBytesMax
  headersMax = limits.headersMax
}

/** Whether {@link limitReading} has left out some of these headers. */
export const lacksHeaders = (headers: object): boolean => headersMax !== undefined && omittedHeaders in headers

/** Yields the position of each complete batch. A truncated batch at the end is left for the next fetch. */
export function* batchesIn (bytes: Uint8Array): Generator<number> {
  for (let at = 0; isComplete(bytes, at); at += batchBytesOf(bytes, at)) yield at
}

function isComplete (bytes: Uint8Array, at: number): boolean {
  if (bytes.length - at < batchHeaderBytes) return false
  const size = batchBytesOf(bytes, at)
  return size >= batchHeaderBytes && size <= bytes.length - at
}

/** Returns the offset after the last complete batch, or `offset` if there is none. */
export function endOf (bytes: Uint8Array, offset: number): number {
  for (const at of batchesIn(bytes)) offset = Math.max(offset, nextOffsetOf(bytes, at))
  return offset
}

/** A batch that has changed since it was written, or whose records cannot be decoded. */
export interface DamagedBatch {
  /** The batch's first and last offset, both inclusive. */
  readonly first: number
  readonly last: number
  readonly reason: string
}

/**
 * Yields the messages of fetched batches from the requested offset on. Control batches are skipped.
 *
 * @param onDamage  called for each batch with damaged records, which is then skipped
 * @param isWanted  gets the decompressed records of each batch, and returns false to skip it without decoding
 * @param onFailure  called before any other error is thrown, since later `next` calls would just report `done`
 * @throws RecordError or CompressionError for a damaged batch if there is no `onDamage`
 */
export function* messagesIn (
  { bytes, offset: start, end }: FetchedBatches,
  onDamage?: (batch: DamagedBatch) => void,
  isWanted?: (records: Uint8Array) => boolean,
  onFailure?: (error: unknown) => void
): Generator<ReceivedMessage> {
  // Nested generators would cost about as much as the checksums.
  for (let at = 0; isComplete(bytes, at); at += batchBytesOf(bytes, at)) {
    if (isControl(bytes, at)) continue
    const base = baseOffsetOf(bytes, at)
    if (base >= end) return
    try {
      const reader = openRecords(bytes, at, isWanted)
      if (reader === undefined) continue
      const appendTime = isLogAppendTime(bytes, at) ? maxTimestampOf(bytes, at) : undefined
      const baseTimestamp = baseTimestampOf(bytes, at)
      for (let left = recordCountOf(bytes, at); left > 0; left--) {
        const record = reader.record(headersMax)
        const { offsetDelta, timestampDelta, key, value, headers } = record
        const offset = base + offsetDelta
        if (offset < start) continue
        if (offset >= end) return
        const time = appendTime ?? baseTimestamp + timestampDelta
        yield { offset, timestamp: Number.isNaN(time) ? timestampOf(bytes, at, record) : time, key, value, headers }
      }
    } catch (error) {
      const isDamage = error instanceof RecordError || error instanceof CompressionError
      if (!isDamage) onFailure?.(error)
      if (!isDamage || onDamage === undefined) throw error
      onDamage({ first: base, last: nextOffsetOf(bytes, at) - 1, reason: error.message })
    }
  }
}

function openRecords (
  bytes: Uint8Array,
  at: number,
  isWanted?: (records: Uint8Array) => boolean
): RecordReader | undefined {
  const start = at + batchHeaderBytes
  const end = at + batchBytesOf(bytes, at)
  const codec = codecOf(bytes, at)
  // For a small batch, a view of its records would be a large part of the cost.
  if (codec === Codec.none && isWanted === undefined && end - start <= unpackedBytesMax) {
    return new RecordReader(bytes, start, end)
  }
  const payload = decompress(codec, bytes.subarray(start, end), unpackedBytesMax)
  return isWanted?.(payload) === false ? undefined : new RecordReader(payload, 0)
}
