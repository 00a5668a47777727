/**
 * Transaction markers are the control batches that end a transaction in a partition. Clients receive them too, and read
 * the outcome from the record's key.
 *
 * ```
 *  batch header 61, attributes 0x30, base sequence -1
 *  61 length 24 | attributes 0 | time 0 | offset 0
 *  65 key length 4 | version i16 = 0 | 68 type i16: 0 abort, 1 commit
 *  70 value length 14 | version i16 = 0 | 73 coordinator's term i32 | 77 number i64 | 85 headers 0
 * ```
 * The `number` field is RingMQ's addition to Kafka's format, and counts the transactions of a transactional id. It lets
 * a partition tell a late or duplicate marker from the marker of the currently open transaction.
 */
import { ControlType } from './control-types.ts'
import { writeHeader } from './frame-records.ts'
import {
  int16At,
  int32At,
  int64At,
  isControl,
  isTransactional,
  producerEpochOf,
  producerIdOf,
  setInt16,
  setInt32,
  setInt64
} from './record-batch.ts'

const attributes = 0x30
const typeAt = 68
const termAt = 73
const numberAt = 77
export const markerBytes = 86
/** The constant bytes of a commit or abort record. Lengths are doubled, because they are zigzag varints. */
const record = { start: 61, fields: [2 * 24, 0, 0, 0, 2 * 4, 0, 0, 0, 0, 2 * 14] }

export interface Marker {
  readonly producerId: number
  /** The epoch (version) of the producer id. After this record, batches with an earlier epoch are rejected. */
  readonly epoch: number
  /** The transaction's sequence number, which is counted separately for each transactional id. */
  readonly number: number
  readonly isCommit: boolean
  readonly coordinatorTerm: number
}

/**
 * @param timestampMs  the leader's wall-clock time
 * @param batch  the buffer to write into, which must be zeroed or be the result of an earlier call
 */
export function markerBatch (
  { producerId, epoch, number, isCommit, coordinatorTerm }: Marker,
  timestampMs: number,
  batch = new Uint8Array(markerBytes)
): Uint8Array {
  batch.set(record.fields, record.start)
  setInt16(batch, typeAt, isCommit ? ControlType.commit : ControlType.abort)
  setInt32(batch, termAt, coordinatorTerm)
  setInt64(batch, numberAt, number)
  return writeHeader(batch, {
    attributes,
    lastOffsetDelta: 0,
    count: 1,
    timestampMs,
    producer: { id: producerId, epoch, baseSequence: -1 }
  })
}

export const isMarker = (batch: Uint8Array, at: number): boolean => isControl(batch, at) && isTransactional(batch, at)

/** @param batch  a batch for which {@link isMarker} is true */
export function markerOf (batch: Uint8Array): Marker {
  return {
    producerId: producerIdOf(batch, 0),
    epoch: producerEpochOf(batch, 0),
    number: int64At(batch, numberAt),
    isCommit: int16At(batch, typeAt) === ControlType.commit,
    coordinatorTerm: int32At(batch, termAt)
  }
}
