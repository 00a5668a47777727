/**
 * The leader's checks of a client's batch beyond header and checksum: whether its records are well-formed, and whether
 * their timestamps are valid.
 *
 * Lookups by time and retention use the header's maximum timestamp. Some clients write it incorrectly: kafkajs ignores
 * messages without a timestamp of their own, and librdkafka writes 0 for them. Like Kafka, the leader therefore
 * recomputes it from the records before storing the batch, so that all replicas have the same value. A record without a
 * timestamp counts with its arrival time.
 *
 * ```
 *                recent timestamps in the header      other timestamps
 *  uncompressed  the first 16 records are checked     all records
 *  compressed    the first batch, later one in 64     every batch
 * ```
 * In a compacted topic every record is checked, because a record without a key could never be compacted.
 *
 * Where delay headers act, all records are also searched for them, and so every compressed batch is checked.
 */
import { AppendProblem, type AppendRejection, appendRejection } from '../../../protocol/domain/append-problem.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import { withPayload, withUnpacked } from '../../../protocol/record/codecs/unpack.ts'
import { Codec, CompressionError, UnpackedSizeError } from '../../../protocol/record/compression.ts'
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
} from '../../../protocol/record/record-batch.ts'
import { RecordScan } from '../../../protocol/record/record-scan.ts'
import { withRecords } from '../../../protocol/record/with-records.ts'
import { mayDelay } from '../../../storage/pending/delayed-batch.ts'
import type { PartitionConfig } from '../messages.ts'

/**
 * Header timestamps up to this age count as recent and are trusted. The margin covers the time that batches spend in
 * the producer and on the network.
 */
const freshMs = 60_000
/** How far apart the unset clocks of machines may be that have booted after the same power cut. */
const bootSpreadMs = 3_600_000
/**
 * The number of records sampled per batch. Checking all records of a large batch would double the cost of appending it.
 */
const sampledRecordsMax = 16
/**
 * The maximum decompressed size of a batch. For a larger batch only the header is checked, unless the topic needs its
 * records.
 */
const unpackedBytesMax = 16 * 1024 * 1024
/**
 * Only some compressed batches are decompressed and checked. The number skipped between two checks doubles after each
 * valid batch, up to this limit.
 */
const unopenedMax = 63

type Limits = Pick<PartitionConfig, 'checkRecords' | 'compaction' | 'timestampAfterMaxMs' | 'timestampBeforeMaxMs'>

export class BatchCheck {
  readonly #wallMs: (now: number) => number
  readonly #machineMs: (now: number) => number
  readonly #isEstimate: () => boolean
  readonly #scan = new RecordScan()
  /**
   * The last reading of the wall clock. The clock is read again only where that could change the result, because for
   * single-record batches a reading costs as much as the rest of the check.
   */
  #clockMs = -Infinity
  /** The machine's time, which batches with old timestamps need, and the turn in which it was read. */
  #machine = { ms: 0, readAt: -Infinity }
  /**
   * Only a sample of compressed batches is decompressed and checked. `#unopened` is how many to skip before the next
   * check. `#unopenedNext` is the following gap, which doubles with each passed check. A failed one resets both to 0.
   */
  #unopened = 0
  #unopenedNext = 0
  /** Whether the batch that was last accepted may have a delay header. It is false unless that was searched for. */
  mayDelay = false

  /**
   * @param wallMs     returns the wall-clock time at the monotonic time `now`
   * @param machineMs  returns the machine's own time, which may be right although the broker does not follow it yet
   * @param isEstimate returns whether the true date may be any later one
   */
  constructor (wallMs: (now: number) => number, machineMs = wallMs, isEstimate = () => false) {
    this.#isEstimate = isEstimate
    this.#machineMs = machineMs
    this.#wallMs = wallMs
  }

  /**
   * Refreshes the cached wall-clock time. Call it periodically, so that the cached time does not stay in the future
   * after the system clock was set back.
   */
  readClock (now: number): void {
    this.#clockMs = this.#wallMs(now)
  }

  /**
   * Returns the error with which a client's batch is rejected, or `NONE`. The header of an accepted batch may be
   * rewritten in place.
   *
   * @param batch  has passed `validateBatch`
   * @param searches  whether to set {@link mayDelay}
   */
  check (batch: Uint8Array, limits: Limits, now: number, searches = false): ErrorCode | AppendRejection {
    this.mayDelay = false
    if (baseSequenceOf(batch, 0) < 0 && hasProducer(batch, 0)) return ErrorCode.INVALID_RECORD
    if (limits.compaction.isEnabled) return this.#checkKeyed(batch, limits, now, searches)
    if (!isPlain(batch, 0)) return this.#checkOther(batch, limits, now, searches)
    this.mayDelay = searches && mayDelay(batch, batchHeaderBytes)
    return this.#checkPlain(batch, limits, now)
  }

  #checkKeyed (batch: Uint8Array, limits: Limits, now: number, searches: boolean): ErrorCode | AppendRejection {
    if (hasBrokerAttributes(batch)) return ErrorCode.INVALID_RECORD
    return unpack(batch, unpackedBytesMax, AppendProblem.tooLargeToCompact, records => {
      const keyless = this.#scan.readKeyed(records, recordCountOf(batch, 0), baseTimestampOf(batch, 0))
      if (keyless === undefined) return ErrorCode.INVALID_RECORD
      this.mayDelay = searches && mayDelay(records)
      return keyless.length > 0
        ? appendRejection(AppendProblem.keyMissing, keyless)
        : this.#checkTimestamps(batch, limits, now)
    })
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

  /** Checks a batch that is compressed, or has attributes that clients must not set. */
  #checkOther (batch: Uint8Array, limits: Limits, now: number, searches: boolean): ErrorCode {
    const codec = codecOf(batch, 0)
    if (codec > Codec.zstd || hasBrokerAttributes(batch)) return ErrorCode.INVALID_RECORD
    const count = recordCountOf(batch, 0)
    // To save CPU, a plausible batch may be accepted without decompressing it. One that claims more records than it has
    // bytes is always checked, because even the best compression needs about a byte per record.
    if (
      !searches && count <= batch.length && (this.#unopened > 0 || !limits.checkRecords) &&
      this.#hasRecentTimestamps(batch, limits, now)
    ) {
      this.#unopened--
      return ErrorCode.NONE
    }
    return this.#open(batch, count, limits, now, searches)
  }

  /**
   * Returns whether the header's timestamps are those of a batch that was just produced. Returns false if the topic
   * limits the age of records, because the header does not tell the oldest timestamp.
   */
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

  #open (batch: Uint8Array, count: number, limits: Limits, now: number, searches: boolean): ErrorCode {
    let isValid = false
    try {
      const baseTimestamp = baseTimestampOf(batch, 0)
      isValid = withPayload(batch, unpackedBytesMax, records => {
        this.mayDelay = searches && mayDelay(records)
        return this.#scan.read(records, 0, count, baseTimestamp)
      })
    } catch (error) {
      if (!(error instanceof CompressionError)) throw error
      // The intake of delayed messages unpacks further, and refuses what it cannot search.
      this.mayDelay = searches
      if (error instanceof UnpackedSizeError) return this.#checkUnopened(batch, count, limits, now)
    }
    this.#unopenedNext = isValid ? Math.min(unopenedMax, this.#unopenedNext * 2 + 1) : 0
    this.#unopened = this.#unopenedNext
    return isValid ? this.#checkTimestamps(batch, limits, now) : ErrorCode.INVALID_RECORD
  }

  #checkTimestamps (batch: Uint8Array, { timestampAfterMaxMs, timestampBeforeMaxMs }: Limits, now: number): ErrorCode {
    const { oldest, youngest, hasUntimed } = this.#scan
    if (hasUntimed || youngest > this.#clockMs + timestampAfterMaxMs || timestampBeforeMaxMs < this.#clockMs) {
      this.readClock(now)
      if (this.#isFuture(youngest - timestampAfterMaxMs, now) || oldest < this.#clockMs - timestampBeforeMaxMs) {
        return ErrorCode.INVALID_TIMESTAMP
      }
    }
    const maxTimestamp = hasUntimed || this.#sharesStaleClock(youngest, now)
      ? Math.max(youngest, this.#clockMs)
      : youngest
    if (maxTimestamp !== maxTimestampOf(batch, 0)) setMaxTimestamp(batch, 0, maxTimestamp)
    return ErrorCode.NONE
  }

  #isFuture (ms: number, now: number): boolean {
    return ms > this.#clockMs && ms > this.#machineMs(now) && !this.#isEstimate()
  }

  /** Whether a producer has booted with this machine's old date, by which retention would soon delete its records. */
  #sharesStaleClock (ms: number, now: number): boolean {
    if (ms >= this.#clockMs - freshMs) return false
    if (this.#machine.readAt !== now) this.#machine = { ms: this.#machineMs(now), readAt: now }
    const machineMs = this.#machine.ms
    // While no broker has the time, a producer may have booted much later, and the estimate may be ahead.
    const spreadMs = this.#isEstimate() ? Infinity : bootSpreadMs
    if (machineMs >= this.#clockMs - freshMs || Math.abs(ms - machineMs) > spreadMs) return false
    this.readClock(now)
    return machineMs < this.#clockMs - freshMs
  }

  /**
   * Checks only the header of a batch that is too large to decompress. It must not claim more records than could fit in
   * `unpackedBytesMax`. A maximum timestamp in the past is replaced by the arrival time.
   */
  #checkUnopened (batch: Uint8Array, count: number, { timestampAfterMaxMs }: Limits, now: number): ErrorCode {
    this.readClock(now)
    if (count * recordBytesMin > unpackedBytesMax) return ErrorCode.INVALID_RECORD
    if (this.#isFuture(maxTimestampOf(batch, 0) - timestampAfterMaxMs, now)) return ErrorCode.INVALID_TIMESTAMP
    if (maxTimestampOf(batch, 0) < this.#clockMs) setMaxTimestamp(batch, 0, this.#clockMs)
    return ErrorCode.NONE
  }
}

/** Whether the batch is a control batch or has log-append timestamps. Only the broker may write such batches. */
const hasBrokerAttributes = (batch: Uint8Array): boolean => isControl(batch, 0) || isLogAppendTime(batch, 0)

/** Lends the uncompressed records of a batch to `use`, or returns the reason for rejecting it. */
function unpack<Result> (
  batch: Uint8Array,
  bytesMax: number,
  tooLarge: AppendProblem,
  use: (records: Uint8Array) => Result
): Result | ErrorCode | AppendRejection {
  try {
    return withUnpacked(codecOf(batch, 0), batch.subarray(batchHeaderBytes), bytesMax, use)
  } catch (error) {
    if (!(error instanceof CompressionError)) throw error
    return error instanceof UnpackedSizeError ? appendRejection(tooLarge) : ErrorCode.INVALID_RECORD
  }
}

/** Returns the uncompressed form of a batch, or the reason for rejecting it. */
export function uncompressed (batch: Uint8Array, batchBytesMax: number): Uint8Array | ErrorCode | AppendRejection {
  const bytesMax = Math.min(unpackedBytesMax, batchBytesMax - batchHeaderBytes)
  return unpack(batch, bytesMax, AppendProblem.tooLargeUncompressed, records => withRecords(batch, records, Codec.none))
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
