/** Decodes messages from the record batches of fetch responses. */
import { CompressionError, decompress } from '../../record/compression.ts'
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
} from '../../record/record-batch.ts'
import { omittedHeaders, readRecords, RecordError, type RecordHeader, timestampOf } from '../../record/records.ts'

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
  for (let at = 0; bytes.length - at >= batchHeaderBytes;) {
    const size = batchBytesOf(bytes, at)
    if (size < batchHeaderBytes || size > bytes.length - at) return
    yield at
    at += size
  }
}

/** Returns the offset after the last complete batch, or `offset` if there is none. */
export function endOf (bytes: Uint8Array, offset: number): number {
  for (const at of batchesIn(bytes)) offset = Math.max(offset, nextOffsetOf(bytes, at))
  return offset
}

/** A batch whose records cannot be decoded. The broker stored it as the producer sent it. */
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
  for (const at of batchesIn(bytes)) {
    if (isControl(bytes, at)) continue
    const base = baseOffsetOf(bytes, at)
    if (base >= end) return
    try {
      const payload = decompress(
        codecOf(bytes, at),
        bytes.subarray(at + batchHeaderBytes, at + batchBytesOf(bytes, at)),
        unpackedBytesMax
      )
      if (isWanted?.(payload) === false) continue
      const appendTime = isLogAppendTime(bytes, at) ? maxTimestampOf(bytes, at) : undefined
      const baseTimestamp = baseTimestampOf(bytes, at)
      for (const record of readRecords(payload, recordCountOf(bytes, at), headersMax)) {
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
