/**
 * What a leader looks at in a client's batch besides header and checksum: whether there are records in it, and of when they are.
 *
 * The header's largest timestamp is by what records are found by time and retained. Some clients write it wrongly: kafkajs leaves out the
 * messages that bring no time of their own, librdkafka writes 0 for them. So it is worked out from the records and written anew, as
 * Kafka does, before the batch is stored: the same on every replica. Where a record has no time, that of its arrival counts.
 *
 * ```
 *                usual times in its header            others
 *  uncompressed  the first 16 records are looked at   all records
 *  compressed    the first batch, later one in 64     every batch
 * ```
 */
import { ErrorCode } from '../../base/domain/error-code.ts'
import { Codec, decompress, UnpackedSizeError } from '../../record/compression.ts'
import {
  BatchFault,
  baseSequenceOf,
  baseTimestampOf,
  batchHeaderBytes,
  codecOf,
  hasProducer,
  isControl,
  isLogAppendTime,
  isPlain,
  maxTimestampOf,
  recordBytesMin,
  recordCountOf,
  setMaxTimestamp
} from '../../record/record-batch.ts'
import { RecordScan } from '../../record/record-scan.ts'
import type { PartitionConfig } from './messages.ts'

/** Times in a header that are at most so old are usual, and believed: batches wait in their producers, and on the way. */
const freshMs = 60_000
/** All records of a large batch together would cost as much as what else is done for it. */
const sampledRecordsMax = 16
/** What a batch may unpack to here; of a larger one its header is all that is known. */
const unpackedBytesMax = 16 * 1024 * 1024
/** After as many sound batches in a row, so many are taken unopened. */
const unopenedMax = 63

type Limits = Pick<PartitionConfig, 'checkRecords' | 'timestampAfterMaxMs' | 'timestampBeforeMaxMs'>

export class BatchCheck {
  readonly #wallMs: (now: number) => number
  readonly #scan = new RecordScan()
  /** What the wall clock said last. It is asked again where that could change an answer: for one record each it would cost as much as all the rest. */
  #clockMs = -Infinity
  /** Compressed batches to take unopened, now and after the next sound one. Nothing is taken for granted at first, nor after an unsound one. */
  #unopened = 0
  #unopenedNext = 0

  /** @param wallMs  wall clock at the monotonic moment `now` */
  constructor (wallMs: (now: number) => number) {
    this.#wallMs = wallMs
  }

  /** Call it now and then: a clock that was ahead and is put right must not be believed for long. */
  readClock (now: number): void {
    this.#clockMs = this.#wallMs(now)
  }

  /**
   * Returns why a client's batch is refused, if it is. Of one that is taken the header may be written anew, in place.
   *
   * @param batch  passed `validateBatch`
   */
  check (batch: Uint8Array, limits: Limits, now: number): ErrorCode {
    if (baseSequenceOf(batch, 0) < 0 && hasProducer(batch, 0)) return ErrorCode.INVALID_RECORD
    return isPlain(batch, 0) ? this.#checkPlain(batch, limits, now) : this.#checkOther(batch, limits, now)
  }

  #checkPlain (batch: Uint8Array, limits: Limits, now: number): ErrorCode {
    const count = recordCountOf(batch, 0)
    const { checkRecords } = limits
    if ((count > sampledRecordsMax || !checkRecords) && this.#hasRecentTimestamps(batch, limits, now)) {
      return !checkRecords ||
          this.#scan.read(batch, batchHeaderBytes, count, baseTimestampOf(batch, 0), sampledRecordsMax)
        ? ErrorCode.NONE
        : ErrorCode.INVALID_RECORD
    }
    return this.#scan.read(batch, batchHeaderBytes, count, baseTimestampOf(batch, 0))
      ? this.#checkTimestamps(batch, limits, now)
      : ErrorCode.INVALID_RECORD
  }

  /** Looks at a batch that is compressed, or is not a client's to write. */
  #checkOther (batch: Uint8Array, limits: Limits, now: number): ErrorCode {
    const codec = codecOf(batch, 0)
    // Control batches and times of arrival are the broker's own.
    if (codec > Codec.zstd || isControl(batch, 0) || isLogAppendTime(batch, 0)) return ErrorCode.INVALID_RECORD
    const count = recordCountOf(batch, 0)
    // Each record adds a byte or so even to the best compressed batch.
    if (
      count <= batch.length && (this.#unopened > 0 || !limits.checkRecords) &&
      this.#hasRecentTimestamps(batch, limits, now)
    ) {
      this.#unopened--
      return ErrorCode.NONE
    }
    return this.#open(batch, codec, count, limits, now)
  }

  /** Whether the header's times are those of a batch that was written just now. Only the records tell which is the oldest, where that has a limit. */
  #hasRecentTimestamps (
    batch: Uint8Array,
    { timestampAfterMaxMs, timestampBeforeMaxMs }: Limits,
    now: number
  ): boolean {
    const base = baseTimestampOf(batch, 0)
    const max = maxTimestampOf(batch, 0)
    if (max > this.#clockMs + timestampAfterMaxMs) this.readClock(now)
    const freshFromMs = this.#clockMs - freshMs
    return base >= freshFromMs && max >= freshFromMs && max <= this.#clockMs + timestampAfterMaxMs &&
      timestampBeforeMaxMs >= this.#clockMs
  }

  #open (batch: Uint8Array, codec: number, count: number, limits: Limits, now: number): ErrorCode {
    let isSound = false
    try {
      isSound = this.#scan.read(
        decompress(codec, batch.subarray(batchHeaderBytes), unpackedBytesMax),
        0,
        count,
        baseTimestampOf(batch, 0)
      )
    } catch (error) {
      if (error instanceof UnpackedSizeError) return this.#checkUnopened(batch, count, limits, now)
    }
    this.#unopenedNext = isSound ? Math.min(unopenedMax, this.#unopenedNext * 2 + 1) : 0
    this.#unopened = this.#unopenedNext
    return isSound ? this.#checkTimestamps(batch, limits, now) : ErrorCode.INVALID_RECORD
  }

  #checkTimestamps (batch: Uint8Array, { timestampAfterMaxMs, timestampBeforeMaxMs }: Limits, now: number): ErrorCode {
    const { oldest, youngest, hasUntimed } = this.#scan
    if (hasUntimed || youngest > this.#clockMs + timestampAfterMaxMs || timestampBeforeMaxMs < this.#clockMs) {
      this.readClock(now)
      if (youngest > this.#clockMs + timestampAfterMaxMs || oldest < this.#clockMs - timestampBeforeMaxMs) {
        return ErrorCode.INVALID_TIMESTAMP
      }
    }
    const maxTimestamp = hasUntimed ? Math.max(youngest, this.#clockMs) : youngest
    if (maxTimestamp !== maxTimestampOf(batch, 0)) setMaxTimestamp(batch, 0, maxTimestamp)
    return ErrorCode.NONE
  }

  /** It is too large to be opened here: it may count what it surely can hold, and is as young as its arrival. */
  #checkUnopened (batch: Uint8Array, count: number, { timestampAfterMaxMs }: Limits, now: number): ErrorCode {
    this.readClock(now)
    if (count * recordBytesMin > unpackedBytesMax) return ErrorCode.INVALID_RECORD
    if (maxTimestampOf(batch, 0) > this.#clockMs + timestampAfterMaxMs) return ErrorCode.INVALID_TIMESTAMP
    if (maxTimestampOf(batch, 0) < this.#clockMs) setMaxTimestamp(batch, 0, this.#clockMs)
    return ErrorCode.NONE
  }
}

export function errorOfFault (fault: BatchFault): ErrorCode {
  switch (fault) {
    case BatchFault.magic:
      return ErrorCode.UNSUPPORTED_FOR_MESSAGE_FORMAT
    case BatchFault.notOne:
    case BatchFault.count:
      return ErrorCode.INVALID_RECORD
    case BatchFault.timestamp:
      return ErrorCode.INVALID_TIMESTAMP
    default:
      return ErrorCode.CORRUPT_MESSAGE
  }
}
