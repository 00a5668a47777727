/** Takes messages out of the batches that brokers answer fetches with. */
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
import { readRecords, RecordError, type RecordHeader } from '../../record/records.ts'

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

/** What one batch may unpack to: far above what producers send, and no danger to a command line. */
const unpackedBytesMax = 2 ** 30

/** Yields where each whole batch begins; one cut short at the end is left for the next fetch. */
function* batchesIn (bytes: Uint8Array): Generator<number> {
  for (let at = 0; bytes.length - at >= batchHeaderBytes;) {
    const size = batchBytesOf(bytes, at)
    if (size < batchHeaderBytes || size > bytes.length - at) return
    yield at
    at += size
  }
}

/** The first offset after the whole batches; `offset` if there is none. */
export function endOf (bytes: Uint8Array, offset: number): number {
  for (const at of batchesIn(bytes)) offset = Math.max(offset, nextOffsetOf(bytes, at))
  return offset
}

/** A batch whose records cannot be read: the broker stored what its producer sent. */
export interface DamagedBatch {
  /** The offsets that it takes up, both inclusive. */
  readonly first: number
  readonly last: number
  readonly reason: string
}

/**
 * Yields the messages of fetched batches from the wanted offset on; control batches hold none.
 *
 * @param onDamage  told of each batch that is damaged inside, which is passed over; without it such a batch ends the reading
 * @throws RecordError or CompressionError for a damaged batch, without `onDamage`
 */
export function* messagesIn (
  { bytes, offset: start, end }: FetchedBatches,
  onDamage?: (batch: DamagedBatch) => void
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
      const appendTime = isLogAppendTime(bytes, at) ? maxTimestampOf(bytes, at) : undefined
      const baseTimestamp = baseTimestampOf(bytes, at)
      for (
        const { offsetDelta, timestampDelta, key, value, headers } of readRecords(payload, recordCountOf(bytes, at))
      ) {
        const offset = base + offsetDelta
        if (offset < start) continue
        if (offset >= end) return
        yield { offset, timestamp: appendTime ?? baseTimestamp + timestampDelta, key, value, headers }
      }
    } catch (error) {
      if (onDamage === undefined || !(error instanceof RecordError || error instanceof CompressionError)) throw error
      onDamage({ first: base, last: nextOffsetOf(bytes, at) - 1, reason: error.message })
    }
  }
}
