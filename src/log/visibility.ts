/**
 * Knows where a log's visible batches end, which are those with messages or a transaction marker. It responds from the
 * {@link HiddenRuns} where it can, and otherwise reads the segments backwards. See docs/internals/offsets.md.
 */
import type { Offset } from '../base/ids.ts'
import type { Disk } from '../disk/disk.ts'
import { baseOffsetOf, isHidden, nextOffsetOf } from '../record/record-batch.ts'
import { HiddenRuns } from './hidden-runs.ts'
import type { RecoveredLog } from './recovery/recovery.ts'
import { type LogReplay, walkLog } from './recovery/replay.ts'
import type { Segment } from './segments/segment.ts'

/** Retention tries about once a second. After this many failures it deletes a segment that it cannot read. */
const failedSearchesMax = 60

type OpenTransactions = NonNullable<LogReplay['openTransactions']>

export class Visibility {
  readonly runs = new HiddenRuns()
  readonly #disk: Disk
  readonly #directory: string
  /** The log's own list, which changes with the log. */
  readonly #segments: readonly Segment[]
  readonly #openTransactions: OpenTransactions
  #logStart = 0 as Offset
  #start = 0 as Offset
  #failedSearches = 0

  constructor (disk: Disk, directory: string, segments: readonly Segment[], open: OpenTransactions = () => []) {
    this.#disk = disk
    this.#directory = directory
    this.#segments = segments
    this.#openTransactions = open
  }

  /** The visible end of the durable log start. A consumer that stands here has missed no message. */
  get start (): Offset {
    return this.#start
  }

  /**
   * Finds the runs that the high watermark or the last stable offset can reach. Call it after the log's replay.
   * @throws if a read fails
   */
  async load ({ checkpoint, logStartOffset, logEndOffset }: RecoveredLog): Promise<void> {
    const { runs } = this
    const saved = checkpoint?.state
    const savedStart = saved?.logStartOffset === logStartOffset ? saved.visible?.start : undefined
    this.reset(logStartOffset, savedStart ?? logStartOffset)
    // Batches above the trusted offset may have been lost and replaced since the checkpoint was written.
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

  /** Forgets all runs, for a log that begins anew. */
  reset (logStart: Offset, start: Offset): void {
    this.runs.truncate(0)
    this.startMoved(logStart, start)
  }

  /** Records a log start and the result of {@link findStart}, once both are durable. */
  startMoved (logStart: Offset, start: Offset): void {
    this.#logStart = logStart
    this.#start = start
    this.runs.add(start, logStart)
  }

  /**
   * Records that the offsets in `[start, end)` are hidden.
   *
   * @param settledEnd  the end of the batches that are committed and written
   */
  hide (start: number, end: number, settledEnd: number): void {
    const { runs } = this
    if (runs.needsPruning) {
      // The last stable offset stops at the log start if retention has removed the beginning of an open transaction.
      runs.prune(this.#logStart, settledEnd, [this.#logStart, ...this.#openTransactions(settledEnd)])
    }
    runs.add(start, end)
  }

  /** Returns the result of {@link findEnd} if that needs no read. */
  knownEnd (end: number): Offset | undefined {
    const known = this.runs.visibleEnd(end)
    if (known <= this.#logStart) return this.#start
    return known > this.runs.completeFrom ? known : undefined
  }

  /**
   * Returns the offset after the last visible one below `end`, and at least {@link start}. No segment may be replaced
   * meanwhile.
   * @throws if a read fails
   */
  async findEnd (end: number): Promise<Offset> {
    // Batches can only be read forwards, so each attempt reads a longer part before the previous one.
    for (let back = 1; this.knownEnd(end) === undefined; back *= 4) {
      const to = this.runs.visibleEnd(end)
      const from = Math.max(this.#logStart, to - back) as Offset
      let hiddenFrom: number = from
      let readTo: number = from
      await walkLog(this.#disk, this.#directory, [...this.#segments], from, batch => {
        // Offsets in a damaged part of a file count as visible.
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

  /** Like {@link findEnd}, for a new log start. An unreadable segment must not keep retention from deleting it. */
  async findStart (logStart: Offset): Promise<Offset> {
    const start = await this.findEnd(logStart).catch((error: unknown) => {
      if (++this.#failedSearches < failedSearchesMax) throw error
      return this.runs.visibleEnd(logStart)
    })
    this.#failedSearches = 0
    return start
  }
}
