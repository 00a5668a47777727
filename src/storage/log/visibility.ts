/**
 * Finds where a log's client-visible batches (messages and transaction markers) end. It uses {@link HiddenRuns}, the
 * index of broker-only batches, or else reads the segments backwards. It also keeps the log's {@link RecentSpans}
 * current. See docs/internals/storage.md.
 */
import type { Clock } from '../../base/clock.ts'
import type { Offset } from '../../base/ids.ts'
import type { Disk } from '../disk/disk.ts'
import { baseOffsetOf, isHidden, nextOffsetOf } from '../../protocol/record/record-batch.ts'
import { HiddenRuns } from './hidden-runs.ts'
import type { SeenSpans } from './reading/seen-spans.ts'
import { RecentSpans } from './recent-spans.ts'
import type { RecoveredLog } from './recovery/recovery.ts'
import { type LogReplay, walkLog } from './recovery/replay.ts'
import type { Segment } from './segments/segment.ts'

/**
 * Before an expired segment is deleted, it is read to find its last batch that clients can see. A failed read is
 * retried about once a second. After this many failures, the segment is deleted anyway.
 */
const failedSearchesMax = 60

type OpenTransactions = NonNullable<LogReplay['openTransactions']>

export class Visibility {
  readonly runs = new HiddenRuns()
  readonly spans: RecentSpans
  readonly #disk: Disk
  readonly #directory: string
  /** The log's own array of segments, not a copy, so it is always current. */
  readonly #segments: readonly Segment[]
  readonly #openTransactions: OpenTransactions
  #logStart = 0 as Offset
  #start = 0 as Offset
  #failedSearches = 0

  constructor (
    { disk, directory, clock }: { readonly disk: Disk, readonly directory: string, readonly clock: Clock },
    segments: readonly Segment[],
    open: OpenTransactions = () => []
  ) {
    this.spans = new RecentSpans(clock)
    this.#disk = disk
    this.#directory = directory
    this.#segments = segments
    this.#openTransactions = open
  }

  /** The end of the last client-visible batch below the log start. A consumer at this offset has missed nothing. */
  get start (): Offset {
    return this.#start
  }

  /**
   * Finds the broker's internal batches near the end of the log and just before open transactions, so that the end
   * offsets reported to clients can exclude them. Call it after the log has been replayed.
   * @param archivedEnd  see {@link LogReplay.archivedEnd}
   * @throws if a read fails
   */
  async load ({ checkpoint, logStartOffset, logEndOffset }: RecoveredLog, archivedEnd = Infinity): Promise<void> {
    const { runs } = this
    const saved = checkpoint?.state
    const savedStart = saved?.logStartOffset === logStartOffset ? saved.visible?.start : undefined
    // Beyond the archive's end, local retention deletes only hidden batches. Files that a checkpoint misses are lost.
    const inferredStart = Math.min(logStartOffset, saved === undefined ? archivedEnd : Infinity) as Offset
    this.reset(logStartOffset, savedStart ?? inferredStart)
    // Trust what the checkpoint says about batches only up to this offset. Later ones may have been lost and replaced.
    const trusted = Math.min(saved?.highWatermark ?? 0, checkpoint?.trusted.offset ?? 0, logEndOffset)
    const from = runs.completeFrom = Math.max(logStartOffset, trusted) as Offset
    if (saved?.longestRun !== undefined) runs.add(saved.longestRun.start, Math.min(saved.longestRun.end, trusted))
    const savedEnd = saved?.visible?.end ?? Infinity
    if (savedEnd <= trusted) {
      runs.add(savedEnd, trusted)
      if (from === trusted) runs.completeFrom = savedEnd - 1
    }
    for (const end of [...this.#openTransactions(from), from]) {
      if (end <= from) runs.add(await this.findEnd(end), end)
    }
    runs.completeFrom = runs.visibleEnd(from) - 1
    if (from >= logEndOffset) return
    await walkLog(this.#disk, this.#directory, this.#segments, from, batch => {
      if (isHidden(batch, 0)) runs.add(baseOffsetOf(batch, 0), nextOffsetOf(batch, 0))
    })
  }

  /** Records what a read has found, unless its segment has changed since the read was planned. */
  noteSeen ({ fileId, version, spans }: SeenSpans, highWatermark: Offset): void {
    const index = this.#segments.findIndex(segment => segment.version === version && segment.fileId === fileId)
    if (index < 0 || spans.at(-1)! > Math.min(highWatermark, this.#segments[index + 1]?.base ?? Infinity)) return
    this.spans.add(spans)
  }

  /** Forgets the spans of a segment's offsets. Call it in the step that puts a new copy of them into the log. */
  forgetSpans (segment: Segment): void {
    const segments = this.#segments
    this.spans.forget(segment.base, segments[segments.indexOf(segment) + 1]?.base ?? Infinity)
  }

  truncate (end: number): void {
    this.runs.truncate(end)
    this.spans.forget(end, Infinity)
  }

  /** Forgets all known ranges of broker-only batches, for a log that is opened or reset. */
  reset (logStart: Offset, start: Offset): void {
    this.truncate(0)
    this.startMoved(logStart, start)
  }

  /** Records a new log start and the end of the last client-visible batch below it, once both are durable. */
  startMoved (logStart: Offset, start: Offset): void {
    this.#logStart = logStart
    this.#start = start
    this.runs.add(start, logStart)
    this.spans.forget(0, logStart)
  }

  /**
   * Records that `[start, end)` holds only batches that are hidden from clients.
   *
   * @param settledEnd  the end of the batches that are committed and written
   */
  hide (start: number, end: number, settledEnd: number): void {
    const { runs } = this
    if (runs.needsPruning) {
      // Readers of committed data stop where an open transaction begins, or at the log start if retention has deleted
      // that beginning. Lookups at those offsets must stay exact, so keep their ranges.
      runs.prune(this.#logStart, settledEnd, [this.#logStart, ...this.#openTransactions(settledEnd)])
    }
    runs.add(start, end)
  }

  /** Returns the end of the last client-visible batch below `end`; undefined if finding it needs a file read. */
  knownEnd (end: number): Offset | undefined {
    const known = this.runs.visibleEnd(end)
    if (known <= this.#logStart) return this.#start
    return known > this.runs.completeFrom ? known : undefined
  }

  /**
   * Returns the end of the last client-visible batch below `end`, and at least {@link start}. This may read the files,
   * so no segment may be replaced while it runs.
   * @throws if a read fails
   */
  async findEnd (end: number): Promise<Offset> {
    // Search backwards in windows of growing size. Each window is read forwards, the only way to parse batches.
    for (let back = 1; this.knownEnd(end) === undefined; back *= 4) {
      const to = this.runs.visibleEnd(end)
      const from = Math.max(this.#logStart, to - back) as Offset
      let hiddenFrom: number = from
      let readTo: number = from
      await walkLog(this.#disk, this.#directory, [...this.#segments], from, batch => {
        // A jump in the offsets means that part of the file is damaged. Treat the missing offsets as visible to
        // clients.
        if (baseOffsetOf(batch, 0) > readTo) hiddenFrom = baseOffsetOf(batch, 0)
        readTo = nextOffsetOf(batch, 0)
        if (!isHidden(batch, 0)) hiddenFrom = readTo
      }, to)
      if (readTo < to) return to
      if (hiddenFrom > from) return Math.min(hiddenFrom, to) as Offset
      end = from
    }
    return this.knownEnd(end)!
  }

  /**
   * Finds where the last client-visible batch before `logStart` ends. If reading the segments fails repeatedly, it
   * returns an estimate from the index instead, so that retention can go on deleting old segments.
   */
  async findStart (logStart: Offset): Promise<Offset> {
    const start = await this.findEnd(logStart).catch((error: unknown) => {
      if (++this.#failedSearches < failedSearchesMax) throw error
      return this.runs.visibleEnd(logStart)
    })
    this.#failedSearches = 0
    return start
  }
}
