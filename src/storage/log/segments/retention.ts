/**
 * Decides which segments exceed the time or size limit. Retention removes whole segments, oldest first, and never the
 * newest.
 *
 * A segment's age is that of its newest record. Producers set the timestamps, so if one lies in the future, the file's
 * modification time is used instead. If the timestamp has expired but the file was written more recently, the records
 * themselves are read, because earlier versions stored batch headers without checking them.
 */
import type { Offset } from '../../../base/ids.ts'
import type { EffectSink } from '../../../base/effect.ts'
import { clockToleranceMs } from '../../../base/timing/dates.ts'
import type { Disk } from '../../disk/disk.ts'
import type { LogConfig } from '../log-config.ts'
import type { LogFiles } from '../log-files.ts'
import type { LogJobs } from '../log-jobs.ts'
import { type Scan, scanFile } from '../recovery/scan.ts'
import { loadTimes } from './segment-files.ts'
import { type Segment, segmentPath } from './segment.ts'

export interface RetentionLimits {
  /** -1 means no time limit. */
  readonly retentionMs: number
  /** -1 means no size limit. */
  readonly retentionBytes: number
  readonly hiddenBytes: number
  /** Whether the messages stay in the archive. */
  readonly isArchived?: boolean
  /**
   * Nothing at or above this offset is removed, because it is uncommitted or still needed for the Raft group's
   * configuration.
   */
  readonly limit: Offset
}

/** The data that one retention check removes. */
export interface Expired {
  readonly segments: number
  readonly bytes: number
  /** The number of offsets, which includes the broker's few control batches as well as records. */
  readonly records: number
  /** How many of the segments exceeded the time limit. The others exceeded the size limit. */
  readonly tooOld: number
}
export type OnExpired = (expired: Expired, limits: Pick<LogConfig, 'retentionMs' | 'retentionBytes'>) => void

/** How far a producer's clock may be ahead by default. */
const aheadMsMax = 3_600_000

/**
 * Whether the time of the file's last write replaces the segment's largest timestamp, which is missing or in the
 * future. A file has the time of the machine's clock, which may be wrong. So it does not count against a timestamp that
 * is only slightly ahead, and far later than the file's.
 */
function isDatedByFile ({ maxTimestamp = -1, writtenMs, firstMs }: Segment, wallMs: number): boolean {
  if (maxTimestamp <= wallMs) return maxTimestamp < 0
  return maxTimestamp - wallMs > aheadMsMax || maxTimestamp - (writtenMs ?? firstMs) <= aheadMsMax
}

/** Returns the time of the newest record in a closed segment whose timestamps are loaded. */
export function youngestMs (segment: Segment, wallMs: number): number {
  if (!isDatedByFile(segment, wallMs)) return segment.maxTimestamp!
  // A segment without timestamps holds no messages. If each boot dated it anew, it would keep all later ones.
  const seenMs = segment.maxTimestamp! < 0 ? undefined : segment.seenMs
  return Math.max(segment.writtenMs ?? segment.firstMs, seenMs ?? -Infinity)
}

/**
 * Whether the newest record of a closed segment is older than `oldestMs`; undefined if its files must be read to tell.
 */
function isTooOld (segment: Segment, oldestMs: number, wallMs: number): boolean | undefined {
  const { maxTimestamp = -1, writtenMs, timesRead } = segment
  if (writtenMs === undefined) return undefined
  if (isDatedByFile(segment, wallMs)) return youngestMs(segment, wallMs) < oldestMs
  if (maxTimestamp >= oldestMs) return false
  return timesRead || writtenMs < oldestMs ? true : undefined
}

/**
 * Counts the oldest segments that may be removed. A segment expires by time if its newest record is older than
 * `retentionMs`, and by size if the remaining segments still hold `retentionBytes`.
 */
export function expiredSegments (
  segments: readonly Segment[],
  limits: RetentionLimits,
  wallMs: number,
  expiryMs = wallMs
): { readonly count: number, readonly tooOld: number } {
  let bytes = -limits.hiddenBytes
  for (const segment of segments) bytes += segment.size
  let count = 0
  let tooOld = 0
  while (count < segments.length - 1) {
    const segment = segments[count]!
    if (segments[count + 1]!.base > limits.limit) break
    // A file that was dated while the machine's clock was ahead would keep all later ones on a small disk.
    const isMisdated = limits.isArchived === true && youngestMs(segment, wallMs) > wallMs + clockToleranceMs
    const isOld = limits.retentionMs >= 0 &&
      (isMisdated || isTooOld(segment, expiryMs - limits.retentionMs, wallMs) === true)
    const isTooMuch = limits.retentionBytes >= 0 && bytes - segment.size >= limits.retentionBytes
    if (!isOld && !isTooMuch) break
    if (isOld) tooOld++
    bytes -= segment.size
    count++
  }
  return { count, tooOld }
}

/** Whether the active segment should be rolled, so that retention can remove it later. */
export function isDue (
  active: Segment,
  { segmentMs, retentionMs, retentionBytes }: LogConfig,
  wallMs: number
): boolean {
  const maxTimestamp = active.maxTimestamp!
  // A segment without timestamps holds only internal batches, which elections write even to idle partitions. Keep it
  // open if retention could never remove it, or an idle partition would gain a segment every week.
  if (maxTimestamp < 0 && retentionMs < 0 && (retentionBytes < 0 || active.size < retentionBytes)) return false
  const newestMs = maxTimestamp >= 0 && maxTimestamp <= wallMs ? maxTimestamp : active.firstMs
  return active.firstMs < wallMs - segmentMs || (retentionMs >= 0 && newestMs < wallMs - retentionMs)
}

/** The limits for the segments below `end`, whose messages are in the archive too. */
export interface LocalRetention extends Pick<LogConfig, 'retentionMs' | 'retentionBytes'> {
  readonly end: number
  /** Is told that the segments below `end` are due, and returns how far they may go now. */
  readonly permit?: (end: number) => number
}

export interface RetentionMoment {
  /** Replaces the log's own limits. It stays with the check, which may end after the archive has changed. */
  readonly local?: LocalRetention | undefined
  readonly wallMs: number
  /** The date from which the time limit counts back. */
  readonly expiryMs: number
  /** The number of bytes in the segments that clients cannot read. They do not count towards `retentionBytes`. */
  readonly hiddenBytes: number
  readonly limit: Offset
}

function limitsAt (config: LogConfig, { local, limit, hiddenBytes }: RetentionMoment): RetentionLimits {
  const isArchived = local !== undefined
  return { ...local ?? config, limit: Math.min(limit, local?.end ?? limit) as Offset, hiddenBytes, isArchived }
}

/** Applies retention to one log. It reads the timestamps of each closed segment from its files only once. */
export class Retention {
  /** The newest check. One that comes while timestamps are being read takes the place of the earlier one. */
  #moment: RetentionMoment | undefined
  readonly #disk: Disk
  readonly #scan: Scan
  readonly #onExpired: OnExpired
  readonly #files: LogFiles
  readonly #jobs: LogJobs
  /** The segments from this offset on could still grow at the last {@link dateSegments}. */
  #growingFrom = 0

  constructor (
    options: { readonly disk: Disk, readonly scan?: Scan, readonly onExpired?: OnExpired },
    files: LogFiles,
    jobs: LogJobs
  ) {
    this.#disk = options.disk
    this.#scan = options.scan ?? (async request => await scanFile(options.disk, request))
    this.#onExpired = options.onExpired ?? (() => {})
    this.#files = files
    this.#jobs = jobs
  }

  /**
   * Returns the end offset of the expired data, or undefined if nothing has expired. If timestamps must first be read
   * from disk, it starts a background job instead, and the log later passes that job's result to {@link expired}.
   */
  check (config: LogConfig, moment: RetentionMoment, out: EffectSink): Offset | undefined {
    this.#moment = moment
    const closed = this.#closed
    if (closed.length === 0 || this.#jobs.has('retention')) return undefined
    const { retentionMs } = moment.local ?? config
    const oldestMs = moment.expiryMs - retentionMs
    if (retentionMs < 0 || isTooOld(closed[0]!, oldestMs, moment.wallMs) !== undefined) {
      return this.expired(config, moment)
    }
    this.#jobs.start('retention', out, async () => {
      for (const segment of closed) {
        await this.#loadTimestamps(segment, oldestMs, moment.wallMs)
        if (isTooOld(segment, oldestMs, moment.wallMs) === false) break
      }
      return this.#moment
    })
    return undefined
  }

  dateSegments (wallMs: number): void {
    const { readableSegments, writing } = this.#files
    for (const segment of readableSegments) {
      if (segment.seenMs === undefined || segment.base >= this.#growingFrom) segment.seenMs = wallMs
    }
    this.#growingFrom = writing.base
  }

  mayHaveExpired (config: LogConfig, moment: RetentionMoment): boolean {
    const [oldest] = this.#closed
    if (oldest === undefined) return false
    const { wallMs, expiryMs } = moment
    const limits = limitsAt(config, moment)
    if (limits.retentionMs >= 0 && isTooOld(oldest, expiryMs - limits.retentionMs, wallMs) === undefined) return true
    return expiredSegments(this.#files.readableSegments, limits, wallMs, expiryMs).count > 0
  }

  /** The closed segments that are not below the log start. Empty if all written data lies below the start. */
  get #closed (): readonly Segment[] {
    const { readableSegments: segments, writing } = this.#files
    return segments.slice(0, Math.max(0, segments.indexOf(writing)))
  }

  async #loadTimestamps (segment: Segment, oldestMs: number, wallMs: number): Promise<void> {
    const { directory } = this.#files
    const { base, size, version } = segment
    const path = segmentPath(directory, base, 'log')
    await loadTimes(this.#disk, directory, segment)
    const { writtenMs } = segment
    if (segment.version !== version || writtenMs === undefined) return
    if (isTooOld(segment, oldestMs, wallMs) !== undefined) return
    const { fault, maxTimestamp } = await this.#scan({
      path,
      fromPosition: 0,
      fromOffset: base,
      toPosition: size,
      indexIntervalBytes: Infinity,
      proofDistance: Infinity,
      untimedMs: writtenMs
    })
    if (segment.version !== version) return
    segment.maxTimestamp = fault ? writtenMs : maxTimestamp
    segment.timesRead = true
  }

  expired (config: LogConfig, moment: RetentionMoment): Offset | undefined {
    const { readableSegments: segments, startOffset } = this.#files
    const expired = expiredSegments(segments, limitsAt(config, moment), moment.wallMs, moment.expiryMs)
    let count = Math.min(expired.count, this.#closed.length)
    const permitted = count > 0 ? moment.local?.permit?.(segments[count]!.base) : undefined
    while (count > 0 && segments[count]!.base > (permitted ?? Infinity)) count--
    if (count === 0) return undefined
    const { base } = segments[count]!
    // Do not report the same segments twice. An earlier check may have expired them, and they stay in the log until the
    // new log start is durable. Archived segments are not reported, because their messages remain.
    if (base > startOffset && moment.local === undefined) {
      const bytes = segments.slice(0, count).reduce((sum, { size }) => sum + size, 0)
      this.#onExpired(
        { segments: count, bytes, records: base - startOffset, tooOld: Math.min(expired.tooOld, count) },
        config
      )
    }
    return base
  }
}
