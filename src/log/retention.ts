/**
 * Which segments are too old or too many: whole ones, oldest first, never the newest.
 *
 * A segment is as old as its youngest record. That one's time is what its producer says, so it is held against when the file was written:
 * a time still to come does not keep a segment, and one that lies before the last write is believed only when the records say so too,
 * since earlier versions stored headers as they came.
 */
import type { Offset } from '../base/domain/ids.ts'
import type { EffectSink } from '../base/effect.ts'
import type { Disk } from '../disk/disk.ts'
import type { LogConfig } from './log-config.ts'
import type { LogFiles } from './log-files.ts'
import type { LogJobs } from './log-jobs.ts'
import { type Scan, scanFile } from './scan.ts'
import { loadMaxTimestamp } from './segment-files.ts'
import { type Segment, segmentPath } from './segment.ts'

export interface RetentionLimits {
  /** -1: no limit. */
  readonly retentionMs: number
  /** -1: no limit. */
  readonly retentionBytes: number
  readonly hiddenBytes: number
  /** Nothing at or above it goes: what is not committed, or still needed to know who is in the group. */
  readonly limit: Offset
}

/** What retention gives up at one look. */
export interface Expired {
  readonly segments: number
  readonly bytes: number
  /** Offsets: records, and the few batches of the broker's own among them. */
  readonly records: number
  /** Of the segments, how many were too old; the others were too much. */
  readonly tooOld: number
}
export type OnExpired = (expired: Expired, limits: Pick<LogConfig, 'retentionMs' | 'retentionBytes'>) => void

/** Whether the youngest record of a closed segment is older than `oldestMs`; undefined: its records must tell. */
function isTooOld (
  { maxTimestamp = -1, writtenMs, timesRead }: Segment,
  oldestMs: number,
  wallMs: number
): boolean | undefined {
  if (writtenMs === undefined) return undefined
  if (maxTimestamp < 0 || maxTimestamp > wallMs) return writtenMs < oldestMs
  if (maxTimestamp >= oldestMs) return false
  return timesRead || writtenMs < oldestMs ? true : undefined
}

/**
 * Returns what of the oldest segments may go: by time when their youngest record is older than `retentionMs`, by size when what is
 * left still holds `retentionBytes`.
 */
export function expiredSegments (
  segments: readonly Segment[],
  limits: RetentionLimits,
  wallMs: number
): { readonly count: number, readonly tooOld: number } {
  let bytes = -limits.hiddenBytes
  for (const segment of segments) bytes += segment.size
  let count = 0
  let tooOld = 0
  while (count < segments.length - 1) {
    const segment = segments[count]!
    if (segments[count + 1]!.base > limits.limit) break
    const isOld = limits.retentionMs >= 0 && isTooOld(segment, wallMs - limits.retentionMs, wallMs) === true
    const isTooMuch = limits.retentionBytes >= 0 && bytes - segment.size >= limits.retentionBytes
    if (!isOld && !isTooMuch) break
    if (isOld) tooOld++
    bytes -= segment.size
    count++
  }
  return { count, tooOld }
}

/** Whether the segment that takes writes is to be closed, so that retention can reach it. */
export function isDue (
  active: Segment,
  { segmentMs, retentionMs, retentionBytes }: LogConfig,
  wallMs: number
): boolean {
  const maxTimestamp = active.maxTimestamp!
  // Elections write to idle partitions too. Where retention would keep those batches, they must not make a file a week.
  if (maxTimestamp < 0 && retentionMs < 0 && (retentionBytes < 0 || active.size < retentionBytes)) return false
  const youngestMs = maxTimestamp >= 0 && maxTimestamp <= wallMs ? maxTimestamp : active.firstMs
  return active.firstMs < wallMs - segmentMs || (retentionMs >= 0 && youngestMs < wallMs - retentionMs)
}

export interface RetentionMoment {
  readonly wallMs: number
  /** In these segments, of no concern to readers: they do not count for `retentionBytes`. */
  readonly hiddenBytes: number
  readonly limit: Offset
}

/** Looks at one log, of whose closed segments it asks the files once. */
export class Retention {
  readonly #disk: Disk
  readonly #scan: Scan
  readonly #onExpired: OnExpired
  readonly #files: LogFiles
  readonly #jobs: LogJobs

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

  /** Returns the offset below which everything is expired, if anything is; or starts a job whose result is for {@link expired}. */
  check (config: LogConfig, moment: RetentionMoment, out: EffectSink): Offset | undefined {
    const closed = this.#closed
    if (closed.length === 0 || this.#jobs.has('retention')) return undefined
    const { retentionMs } = config
    const oldestMs = moment.wallMs - retentionMs
    if (retentionMs < 0 || isTooOld(closed[0]!, oldestMs, moment.wallMs) !== undefined) {
      return this.expired(config, moment)
    }
    this.#jobs.start('retention', out, async () => {
      for (const segment of closed) {
        await this.#learn(segment, oldestMs, moment.wallMs)
        if (isTooOld(segment, oldestMs, moment.wallMs) === false) break
      }
      return moment
    })
    return undefined
  }

  /** None, where all that was written lies below the log's start. */
  get #closed (): readonly Segment[] {
    const { readableSegments: segments, writing } = this.#files
    return segments.slice(0, Math.max(0, segments.indexOf(writing)))
  }

  async #learn (segment: Segment, oldestMs: number, wallMs: number): Promise<void> {
    const { directory } = this.#files
    const { base, size, version } = segment
    const path = segmentPath(directory, base, 'log')
    if (segment.maxTimestamp === undefined) await loadMaxTimestamp(this.#disk, directory, segment)
    const writtenMs = segment.writtenMs ?? (await this.#disk.stat(path))?.modifiedMs ?? segment.firstMs
    if (segment.version !== version) return
    segment.writtenMs = writtenMs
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

  expired (config: LogConfig, { wallMs, limit, hiddenBytes }: RetentionMoment): Offset | undefined {
    const { readableSegments: segments, startOffset } = this.#files
    const expired = expiredSegments(segments, { ...config, limit, hiddenBytes }, wallMs)
    const count = Math.min(expired.count, this.#closed.length)
    if (count === 0) return undefined
    const { base } = segments[count]!
    // What was decided at an earlier look may still wait for the disk.
    if (base > startOffset) {
      const bytes = segments.slice(0, count).reduce((sum, { size }) => sum + size, 0)
      this.#onExpired(
        { segments: count, bytes, records: base - startOffset, tooOld: Math.min(expired.tooOld, count) },
        config
      )
    }
    return base
  }
}
