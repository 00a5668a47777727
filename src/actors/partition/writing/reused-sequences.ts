/**
 * Tells a new batch that reuses a sequence number from a retry. If some partitions of a request fail, KafkaJS takes
 * back the sequence numbers of all, so a partition that has stored its part would drop the next batch as a duplicate.
 *
 * Such failures are common only while a broker is short of memory, and only then does a leader take checksums. The
 * batch's own CRC would not do, because KafkaJS gives each retry new timestamps.
 *
 * A new leader has no checksums to compare, so it acknowledges such a batch without storing it, as Apache Kafka does.
 */
import { crc32c } from '../../../base/encoding/crc32c.ts'
import { withPayload } from '../../../protocol/record/codecs/unpack.ts'
import { CompressionError } from '../../../protocol/record/compression.ts'
import {
  baseSequenceOf,
  leaderEpochOf,
  producerEpochOf,
  producerIdOf,
  recordCountOf
} from '../../../protocol/record/record-batch.ts'
import { RecordParts } from '../../../protocol/record/record-parts.ts'
import { RecordError } from '../../../protocol/record/records.ts'

const producersMax = 1000
const unpackedBytesMax = 16 * 2 ** 20
const parts = new RecordParts()

export interface Content {
  readonly epoch: number
  readonly baseSequence: number
  readonly count: number
  /** These cover the keys, values and headers. */
  readonly firstCrc: number
  readonly crc: number
}

/** KafkaJS sends a leader epoch of 0, whereas Java and the SDK send -1. */
export const mayBeFromKafkaJs = (batch: Uint8Array): boolean =>
  leaderEpochOf(batch, 0) === 0 && producerIdOf(batch, 0) >= 0

/** Returns undefined if the records cannot be read. */
export function contentOf (batch: Uint8Array): Content | undefined {
  let [firstCrc, crc] = [0, 0]
  try {
    withPayload(batch, unpackedBytesMax, payload => {
      for (let at = 0; at < payload.length; at = parts.end) {
        parts.read(payload, at)
        crc = crc32c(payload.subarray(parts.keyAt, parts.end), crc)
        if (at === 0) firstCrc = crc
      }
    })
  } catch (error) {
    if (error instanceof RecordError || error instanceof CompressionError) return undefined
    throw error
  }
  const count = recordCountOf(batch, 0)
  return { epoch: producerEpochOf(batch, 0), baseSequence: baseSequenceOf(batch, 0), count, firstCrc, crc }
}

export class ReusedSequences {
  /** Each producer's newest batch in the log, the least recent first. */
  #newest: Map<number, Content> | undefined

  /** Call it for each batch that the leader stores. */
  stored (producerId: number, content: Content | undefined): void {
    this.#newest?.delete(producerId)
    if (content === undefined) return
    const newest = (this.#newest ??= new Map<number, Content>()).set(producerId, content)
    if (newest.size > producersMax) newest.delete(newest.keys().next().value!)
  }

  /** Whether the batch has the sequence number of its producer's newest one, but other messages. */
  isReused (batch: Uint8Array): boolean {
    const newest = this.#newest?.get(producerIdOf(batch, 0))
    if (newest?.baseSequence !== baseSequenceOf(batch, 0) || newest.epoch !== producerEpochOf(batch, 0)) return false
    const content = contentOf(batch)
    if (content === undefined) return false
    // Other clients may split or extend a batch when they retry it.
    return content.count === newest.count ? content.crc !== newest.crc : content.firstCrc !== newest.firstCrc
  }

  deposed (): void {
    this.#newest = undefined
  }
}
