/**
 * The read-only side of a log: its bounds, the terms of its offsets, and where to find the bytes for a read. Planning a
 * read throws the disk's error if a {@link DeferredWrite} has failed. The log is then about to break.
 */
import type { Offset, Term } from '../../base/ids.ts'
import { noneAborted } from './aborted-range.ts'
import type { Appender } from './writing/appender.ts'
import type { LeaderEpoch } from './leader-epochs.ts'
import type { LogFiles } from './log-files.ts'
import { type Visit, type Walked, walkHeaders } from './reading/batch-headers.ts'
import { planRead, type ReadPlan } from './reading/read-plan.ts'
import type { SeenSpans } from './reading/seen-spans.ts'
import type { RecentSpans } from './recent-spans.ts'
import type { Segment } from './segments/segment.ts'
import { planTimestampSearch, type TimestampPlan } from './reading/timestamp-search.ts'
import { VisibleSpans } from './visible-spans.ts'

/** A plan ends before further terms, so that it stays small. */
const plannedTermsMax = 32
const noSpans = new VisibleSpans()

export abstract class ReadableLog {
  readonly directory: string
  protected readonly files: LogFiles
  protected readonly appender: Appender
  abstract readonly logStartOffset: Offset
  abstract readonly logEndOffset: Offset
  abstract readonly damage: { readonly count: number }

  constructor (directory: string, files: LogFiles, appender: Appender) {
    this.directory = directory
    this.files = files
    this.appender = appender
  }

  /**
   * The first offset in the log's files, a batch boundary at or below {@link logStartOffset}. Batches below the log
   * start are sent to other replicas, but never to clients.
   */
  get firstOffset (): Offset {
    return this.segments[0]!.base
  }

  /** How far the log is written to its files. Each write was also synced if the flush mode at the time required it. */
  get durableEndOffset (): Offset {
    return this.files.written.offset
  }

  /** The exclusive end of the batches that are certainly on disk, whatever the flush mode. */
  get syncedEndOffset (): Offset {
    return this.files.synced.offset
  }

  /** The high watermark from the last {@link advanceHighWatermark}, or initially from the log's checkpoint. */
  get highWatermark (): Offset {
    return this.files.highWatermark
  }

  /** The log start, moved back over any broker-only batches just before it; see {@link Visibility.start}. */
  get visibleStart (): Offset {
    return this.files.visibility.start
  }

  /**
   * Returns the offset after the last batch below `end` that clients can see. The result is exact if `end` is at or
   * above the high watermark, or is the first offset of an open transaction. Otherwise it may be too high.
   */
  visibleEnd (end: number): Offset {
    return this.files.visibility.runs.visibleEnd(end)
  }

  /** Returns the end of the last client-visible batch below `end`; undefined if finding it needs a file read. */
  knownVisibleEnd (end: Offset): Offset | undefined {
    return this.files.visibility.knownEnd(end)
  }

  /** Returns the end of the last client-visible batch below the committed offset `end`, reading files if needed. */
  findVisibleEnd (end: Offset): Promise<Offset> {
    return this.files.closed.run(() => {
      this.files.deferred?.flushForRead()
      return this.files.visibility.findEnd(end)
    })
  }

  /** Returns the end of the known internal batches (which clients never see) at `offset`, or `offset` if none. */
  skipHidden (offset: number): Offset {
    return this.files.visibility.runs.skip(offset)
  }

  /** Records that `[start, end)` holds only broker-only batches, so that fetches can skip them without reading. */
  noteHidden (start: number, end: number): void {
    this.files.visibility.hide(start, end, Math.min(this.highWatermark, this.durableEndOffset))
  }

  /** The offsets that may be sent without a check. */
  get spans (): RecentSpans {
    return this.files.visibility.spans
  }

  noteSeen (seen: SeenSpans): void {
    this.files.visibility.noteSeen(seen, this.highWatermark)
  }

  /** All segments, oldest first. The last one receives appends. */
  get segments (): readonly Segment[] {
    return this.files.segments
  }

  /** The segments that clients can read, which excludes those wholly below the log start. */
  get readableSegments (): readonly Segment[] {
    return this.files.readableSegments
  }

  /** The exclusive end of the closed segments, which receive no more batches. */
  get closedEnd (): Offset {
    return this.files.writing.base
  }

  get bytes (): number {
    let bytes = 0
    for (const segment of this.segments) bytes += segment.size
    return bytes
  }

  /** The size of the batches that are not certainly on disk. */
  get unsyncedBytes (): number {
    const { segmentBase, segmentSize } = this.files.synced
    return this.segments.reduce((sum, { base, size }) => base < segmentBase ? sum : sum + size, -segmentSize)
  }

  get segmentCount (): number {
    return this.segments.length
  }

  /** The newest term in the log; 0 if it was never written. */
  get lastTerm (): Term {
    return this.files.epochs.lastTerm
  }

  /** The first offset of each term. */
  get terms (): readonly LeaderEpoch[] {
    return this.files.epochs.entries
  }

  /** Returns the Raft term that wrote `offset`, or undefined outside the log. `firstOffset - 1` also has a term. */
  termAt (offset: Offset): Term | undefined {
    return offset < this.logEndOffset ? this.files.epochs.termAt(offset) : undefined
  }

  /**
   * The offset of the owner's newest committed snapshot. The owner's state does not need the log below it. 0 if there
   * is none.
   */
  get snapshotOffset (): Offset {
    return this.files.snapshotOffset
  }

  /** The size of the newest segment that has a file. */
  get openBytes (): number {
    return this.files.writing.size
  }

  /** Whether the disk was too full for the last snapshot. */
  get lacksSnapshotSpace (): boolean {
    return this.files.lacksSnapshotSpace
  }

  /** The offset of the oldest snapshot that is kept, which is the fallback if the newer one is damaged. */
  get oldestSnapshotOffset (): Offset {
    return this.files.oldestSnapshotOffset
  }

  /** Returns the largest known term at or below `term`, and its end offset; see {@link LeaderEpochs.endOf}. */
  epochEndOffset (term: Term): { readonly term: Term, readonly endOffset: Offset } | undefined {
    return this.files.epochs.endOf(term, this.logEndOffset)
  }

  /**
   * Returns the plan with which {@link findTimestamp} finds the first record at or after `timestamp` and below
   * `endOffset`. Infinity finds the record with the largest timestamp.
   */
  timestampPlan (timestamp: number, endOffset: Offset): TimestampPlan {
    this.files.deferred?.flushForRead()
    const plan = planTimestampSearch(this.directory, this.segments, timestamp, this.logStartOffset, endOffset)
    return { ...plan, terms: [...this.terms] }
  }

  /** Visits the batches with messages in `[from, end)`. After a bounded effort, it tells how far it has come. */
  async walkHeaders (from: number, end: Offset, visit: Visit): Promise<Walked> {
    const offset = this.skipHidden(Math.max(from, this.logStartOffset))
    if (offset >= end) return { offset: Math.max(from, end), bytesRead: 0 }
    this.files.deferred?.flushForRead()
    const segment = this.segments.findLast(({ base }) => base <= offset)!
    return await walkHeaders(this.files.disk, this.directory, segment, { offset, end }, visit)
  }

  /**
   * Returns where to find the batches for a client's read from `offset`; undefined if there are none below `endOffset`.
   *
   * @param maxBytes   the size that the reader wants. A read from memory returns as many whole batches as fit into it,
   *   but at least one.
   * @param endOffset  an exclusive batch boundary: the high watermark, the last stable offset or the log end
   * @param aborted    the ranges to omit for a reader of committed messages; see {@link ReadPlan.aborted}
   * @param mayDefer   whether the reader heeds {@link ReadPlan.deferred}
   */
  read (
    offset: Offset,
    maxBytes: number,
    endOffset: Offset,
    aborted: ReadPlan['aborted'] = noneAborted,
    mayDefer = false
  ): ReadPlan | undefined {
    return offset < this.logStartOffset
      ? undefined
      : this.#plan(offset, maxBytes, this.visibleEnd(endOffset), 'client', aborted, mayDefer)
  }

  /**
   * Like {@link read}, but it includes all control batches and may start at {@link firstOffset}.
   * @param reader  a replica checks the batches that it uses itself
   */
  readStored (
    offset: Offset,
    maxBytes: number,
    endOffset: Offset,
    reader: 'replica' | 'backup' = 'replica'
  ): ReadPlan | undefined {
    return offset < this.firstOffset ? undefined : this.#plan(offset, maxBytes, endOffset, reader, noneAborted, false)
  }

  #plan (
    offset: Offset,
    maxBytes: number,
    endOffset: Offset,
    reader: 'client' | 'replica' | 'backup',
    aborted: ReadPlan['aborted'],
    mayDefer: boolean
  ): ReadPlan | undefined {
    if (offset >= endOffset) return undefined
    const visibleOnly = reader === 'client'
    const terms = reader === 'replica' ? undefined : this.files.epochs.from(offset, plannedTermsMax + 1)
    if (terms?.length === plannedTermsMax + 1) endOffset = Math.min(endOffset, terms.pop()!.start) as Offset
    const unwritten = offset >= this.durableEndOffset
    // Reads from memory cannot filter out aborted transactions, so read from the file if the range may contain any.
    const memory = aborted === null || aborted.length > 0
      ? undefined
      : this.appender.read(offset, endOffset, maxBytes, unwritten, visibleOnly)
    if (unwritten && memory === undefined) return undefined
    // A plan with `memory` needs the file too, because its reader may drop that, or run on another thread.
    const { deferred } = this.files
    const defers = mayDefer && memory !== undefined && deferred?.isWaiting === true
    if (!defers) deferred?.flushForRead()
    const plan = planRead(
      this.segments,
      // Known damage may lie in a span, so every read of such a log is checked.
      this.damage.count > 0 ? noSpans : this.spans.current(),
      offset,
      maxBytes,
      endOffset,
      this.highWatermark,
      visibleOnly,
      aborted,
      terms,
      memory,
      this.appender.readPosition
    )
    return defers ? { ...plan, deferred } : plan
  }

  /** Collects whole batches from memory for a follower, starting at `offset`; see {@link Appender.gather}. */
  gather (
    offset: Offset,
    endOffset: Offset,
    bytesMax: number,
    into: Uint8Array[]
  ): { readonly bytes: number, readonly endOffset: Offset } | undefined {
    return this.appender.gather(offset, endOffset, bytesMax, into)
  }
}
