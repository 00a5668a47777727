/**
 * Decides which segments exceed the time or size limit. Retention removes whole segments, oldest first, and never the
 * newest.
 *
 * A segment expires once its newest timestamp and its last append are both old, because producers choose the
 * timestamps. The last append is taken from the file's modification time. The timestamps alone decide for a segment
 * that is archived, and for one that the leader has removed: a replica that has copied a log has newer files.
 */
import type { Offset } from '../../../base/ids.ts'
import type { EffectSink } from '../../../base/effect.ts'
import { clockToleranceMs } from '../../../base/timing/dates.ts'
import type { Disk } from '../../disk/disk.ts'
import type { LogConfig } from '../log-config.ts'
import type { LogFiles } from '../log-files.ts'
import type { LogJobs } from '../log-jobs.ts'
import { loadTimes } from './segment-files.ts'
import type { Segment } from './segment.ts'

export interface RetentionLimits {
  /** -1 means no time limit. */
  readonly retentionMs: number
  /** -1 means no size limit. */
  readonly retentionBytes: number
  readonly hiddenBytes: number
  /** Whether the messages stay in the archive. */
  readonly isArchived?: boolean
  /** The leader has removed the messages below this offset. */
  readonly leaderStart?: number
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
function stampedMs (segment: Segment, wallMs: number): number {
  if (!isDatedByFile(segment, wallMs)) return segment.maxTimestamp!
  // A segment without timestamps holds no messages. If each boot dated it anew, it would keep all later ones.
  const seenMs = segment.maxTimestamp! < 0 ? undefined : segment.seenMs
  return Math.max(segment.writtenMs ?? segment.firstMs, seenMs ?? -Infinity)
}

/** Returns a time by which all messages of a closed segment had been appended, or Infinity if none is known yet. */
export const appendedMs = ({ writtenMs = Infinity, quietMs = Infinity }: Segment): number =>
  Math.min(writtenMs, quietMs)

/** Returns the time from which a closed segment ages, once its timestamps are loaded. */
export const youngestMs = (segment: Segment, wallMs: number): number =>
  Math.max(stampedMs(segment, wallMs), appendedMs(segment))

/** Whether a closed segment that ends at `end` has exceeded the time limit. False until its timestamps are loaded. */
function isTooOld (segment: Segment, end: Offset, limits: RetentionLimits, wallMs: number, expiryMs: number): boolean {
  const { maxTimestamp = -1, writtenMs } = segment
  const oldestMs = expiryMs - limits.retentionMs
  if (writtenMs === undefined) return false
  if (end <= (limits.leaderStart ?? 0) && maxTimestamp < oldestMs) return true
  return (limits.isArchived === true ? stampedMs : youngestMs)(segment, wallMs) < oldestMs
}

/**
 * Counts the oldest segments that may be removed. A segment expires by time if it is older than `retentionMs`, and by
 * size if the remaining segments still hold `retentionBytes`.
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
    const isMisdated = limits.isArchived === true && stampedMs(segment, wallMs) > wallMs + clockToleranceMs
    const isOld = limits.retentionMs >= 0 &&
      (isMisdated || isTooOld(segment, segments[count + 1]!.base, limits, wallMs, expiryMs))
    const isTooMuch = limits.retentionBytes >= 0 && bytes - segment.size >= limits.retentionBytes
    if (!isOld && !isTooMuch) break
    if (isOld) tooOld++
    bytes -= segment.size
    count++
  }
  return { count, tooOld }
}

/**
 * Whether the active segment should be rolled, so that retention can remove it later.
 * @param isRemoved  whether the leader has removed all of its messages
 */
export function isDue (
  active: Segment,
  { segmentMs, retentionMs, retentionBytes }: LogConfig,
  wallMs: number,
  isRemoved = false
): boolean {
  const { firstMs, maxTimestamp = -1 } = active
  // A segment without timestamps holds only internal batches, which elections write even to idle partitions. Keep it
  // open if retention could never remove it, or an idle partition would gain a segment every week.
  if (maxTimestamp < 0 && retentionMs < 0 && (retentionBytes < 0 || active.size < retentionBytes)) return false
  const stampMs = maxTimestamp >= 0 && maxTimestamp <= wallMs ? maxTimestamp : firstMs
  // Messages with old timestamps must not end a segment at every check.
  const newestMs = isRemoved || firstMs > wallMs ? stampMs : Math.max(stampMs, firstMs)
  return firstMs < wallMs - segmentMs || (retentionMs >= 0 && newestMs < wallMs - retentionMs)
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

/** Applies retention to one log. It reads the timestamps of each closed segment from its files only once. */
export class Retention {
  /** Where the leader's files begin, as far as this replica has been told. */
  leaderStart = 0
  /** The newest check. One that comes while timestamps are being read takes the place of the earlier one. */
  #moment: RetentionMoment | undefined
  readonly #disk: Disk
  readonly #onExpired: OnExpired
  readonly #files: LogFiles
  readonly #jobs: LogJobs
  /** The segments from this offset on could still grow at the last {@link dateSegments}. */
  #growingFrom = 0

  constructor (options: { readonly disk: Disk, readonly onExpired?: OnExpired }, files: LogFiles, jobs: LogJobs) {
    this.#disk = options.disk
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
    for (const segment of this.#files.readableSegments) segment.quietMs ??= moment.wallMs
    const closed = this.#closed
    if (closed.length === 0 || this.#jobs.has('retention')) return undefined
    const limits = this.#limitsAt(config, moment)
    if (limits.retentionMs < 0 || closed[0]!.writtenMs !== undefined) return this.expired(config, moment)
    const ends = this.#files.readableSegments.slice(1).map(({ base }) => base)
    this.#jobs.start('retention', out, async () => {
      for (const [index, segment] of closed.entries()) {
        await loadTimes(this.#disk, this.#files.directory, segment)
        if (!isTooOld(segment, ends[index]!, limits, moment.wallMs, moment.expiryMs)) break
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
    const limits = this.#limitsAt(config, moment)
    if (limits.retentionMs >= 0 && oldest.writtenMs === undefined) return true
    return expiredSegments(this.#files.readableSegments, limits, wallMs, expiryMs).count > 0
  }

  /** The closed segments that are not below the log start. Empty if all written data lies below the start. */
  get #closed (): readonly Segment[] {
    const { readableSegments: segments, writing } = this.#files
    return segments.slice(0, Math.max(0, segments.indexOf(writing)))
  }

  #limitsAt (config: LogConfig, { local, limit, hiddenBytes }: RetentionMoment): RetentionLimits {
    // A segment may end with internal batches beyond the leader's start. One that begins there was not removed.
    const kept = this.#files.readableSegments.find(({ base }) => base >= this.leaderStart)
    return {
      ...local ?? config,
      limit: Math.min(limit, local?.end ?? limit) as Offset,
      hiddenBytes,
      isArchived: local !== undefined,
      leaderStart: Math.min(this.#files.visibility.runs.skip(this.leaderStart), kept?.base ?? Infinity)
    }
  }

  expired (config: LogConfig, moment: RetentionMoment): Offset | undefined {
    const { readableSegments: segments, startOffset } = this.#files
    const expired = expiredSegments(segments, this.#limitsAt(config, moment), moment.wallMs, moment.expiryMs)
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
