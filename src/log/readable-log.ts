/** What may be asked of a log: where it begins and ends, which term wrote what, and where to read. Nothing here changes it. */
import type { Offset, Term } from '../base/domain/ids.ts'
import { noneAborted } from './aborted-range.ts'
import type { Appender } from './appender.ts'
import type { LogFiles } from './log-files.ts'
import { fillerOffsetsMax, planFiller, planRead, type ReadPlan } from './read-plan.ts'
import type { Segment } from './segment.ts'
import { planTimestampSearch, type TimestampPlan } from './timestamp-search.ts'

export abstract class ReadableLog {
  readonly directory: string
  protected readonly files: LogFiles
  protected readonly appender: Appender
  abstract readonly logStartOffset: Offset
  abstract readonly logEndOffset: Offset

  /** See {@link HiddenRuns.visibleEnd}. */
  abstract visibleEnd (endOffset: Offset): Offset

  constructor (directory: string, files: LogFiles, appender: Appender) {
    this.directory = directory
    this.files = files
    this.appender = appender
  }

  /** Where its files begin, between batches: at or below {@link logStartOffset}. What stands between them is given to other replicas, and to nobody else. */
  get firstOffset (): Offset {
    return this.segments[0]!.base
  }

  /** Exclusive end of what is as durable as `flush` promised when it was written. */
  get durableEndOffset (): Offset {
    return this.files.written.offset
  }

  /** Exclusive end of what is on disk for certain, whatever `flush` promises. */
  get syncedEndOffset (): Offset {
    return this.files.synced.offset
  }

  /** As last told by {@link advanceHighWatermark}, or by the checkpoint this log was opened from. */
  get highWatermark (): Offset {
    return this.files.highWatermark
  }

  /** Oldest first; the last one takes the appends. */
  get segments (): readonly Segment[] {
    return this.files.segments
  }

  /** See {@link LogFiles.readableSegments}. */
  get readableSegments (): readonly Segment[] {
    return this.files.readableSegments
  }

  /** Exclusive: segments below take no more batches. */
  get closedEnd (): Offset {
    return this.files.writing.base
  }

  /** Size of all segments. */
  get bytes (): number {
    let bytes = 0
    for (const segment of this.segments) bytes += segment.size
    return bytes
  }

  get segmentCount (): number {
    return this.segments.length
  }

  /** The newest term in the log; 0 if it was never written. */
  get lastTerm (): Term {
    return this.files.epochs.lastTerm
  }

  /** The term of the entry at `offset`, which may also be the one just before `firstOffset`; undefined outside. */
  termAt (offset: Offset): Term | undefined {
    return offset < this.logEndOffset ? this.files.epochs.termAt(offset) : undefined
  }

  /** Up to here the owner's states are on disk for good: what the log tells of them below may go. 0: none are. */
  get snapshotOffset (): Offset {
    return this.files.snapshotOffset
  }

  /** See {@link LogFiles.snapshotLacksSpace}. */
  get snapshotLacksSpace (): boolean {
    return this.files.snapshotLacksSpace
  }

  /** The oldest that is kept: a newer one that is damaged must not be the only one. */
  get oldestSnapshotOffset (): Offset {
    return this.files.oldestSnapshotOffset
  }

  /** See {@link LeaderEpochs.endOf}. */
  epochEndOffset (term: Term): { readonly term: Term, readonly endOffset: Offset } | undefined {
    return this.files.epochs.endOf(term, this.logEndOffset)
  }

  /** What {@link findTimestamp} needs to find the first record at or after `timestamp` (Infinity: the youngest) below `endOffset`. */
  timestampPlan (timestamp: number, endOffset: Offset): TimestampPlan {
    return planTimestampSearch(this.directory, this.segments, timestamp, this.logStartOffset, endOffset)
  }

  /**
   * Says where a client reads from `offset` on; undefined if there is nothing below `endOffset`.
   *
   * @param maxBytes   how much the reader wants; bounds only what memory returns, by whole batches but at least one
   * @param endOffset  exclusive; high watermark, last stable offset or log end: the end of a batch
   * @param aborted    for who is to get none of it: see {@link ReadPlan.aborted}
   */
  read (
    offset: Offset,
    maxBytes: number,
    endOffset: Offset,
    aborted: ReadPlan['aborted'] = noneAborted
  ): ReadPlan | undefined {
    return offset < this.logStartOffset ? undefined : this.#plan(offset, maxBytes, endOffset, true, aborted)
  }

  /** As {@link read}, from {@link firstOffset} on, and with hidden batches: for other replicas. */
  readStored (offset: Offset, maxBytes: number, endOffset: Offset): ReadPlan | undefined {
    return offset < this.firstOffset ? undefined : this.#plan(offset, maxBytes, endOffset, false, noneAborted)
  }

  #plan (
    offset: Offset,
    maxBytes: number,
    endOffset: Offset,
    visibleOnly: boolean,
    aborted: ReadPlan['aborted']
  ): ReadPlan | undefined {
    if (offset >= endOffset) return undefined
    const visibleEnd = visibleOnly ? this.visibleEnd(endOffset) : endOffset
    if (offset >= visibleEnd) {
      const end = Math.min(endOffset, offset + fillerOffsetsMax) as Offset
      return planFiller(offset, end, this.highWatermark, this.termAt(end - 1 as Offset)!)
    }
    const unwritten = offset >= this.durableEndOffset
    // Whoever reads the file sorts out what was aborted.
    const memory = aborted === null || aborted.length > 0
      ? undefined
      : this.appender.read(offset, visibleEnd, maxBytes, unwritten, visibleOnly)
    if (unwritten && memory === undefined) return undefined
    return planRead(
      this.segments,
      offset,
      endOffset,
      this.highWatermark,
      visibleOnly,
      aborted,
      memory,
      this.appender.readPosition
    )
  }

  /** Whole batches from the one at `offset` on, out of memory, for followers: see {@link Appender.gather}. */
  gather (
    offset: Offset,
    endOffset: Offset,
    bytesMax: number,
    into: Uint8Array[]
  ): { readonly bytes: number, readonly endOffset: Offset } | undefined {
    return this.appender.gather(offset, endOffset, bytesMax, into)
  }
}
