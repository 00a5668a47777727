/**
 * Describes where the bytes for a fetch are. The log makes the plan, and the thread that sends the response executes
 * it.
 */
import { partitionPoint } from '../../../base/collections/partition-point.ts'
import type { Offset, Term } from '../../../base/ids.ts'
import { baseOffsetOf } from '../../../protocol/record/record-batch.ts'
import { type AbortedRange, noneAborted } from '../aborted-range.ts'
import type { LeaderEpoch } from '../leader-epochs.ts'
import type { OffsetIndex } from '../segments/offset-index.ts'
import type { Segment } from '../segments/segment.ts'
import type { VisibleSpans } from '../visible-spans.ts'

/** The journaled groups that a log's newest file still lacks; see `writing/deferred-write.ts`. */
export interface DeferredGroups {
  readonly isWaiting: boolean
  readonly hasFailed: boolean
  flush(): void
  flushForRead(): void
  checkInvariants(): void
}

export interface ReadPlan {
  readonly segmentBase: Offset
  /** The {@link FileStat.id} of the segment's file, by which the reader detects that the file was replaced. */
  readonly fileId: number
  /**
   * The position of a batch at or before the one that contains `offset`. Unless `indexed` is set, it is 0, and the
   * reader must consult the segment's index file.
   */
  readonly position: number
  /** The base offset of the batch at `position`, if `indexed` is set. It reveals damage to that batch's header. */
  readonly baseAtPosition?: number | undefined
  readonly indexed: boolean
  /** The {@link Segment.version}, which tells the reader whether its cached index is still valid. */
  readonly version: number
  /** An upper bound on the number of bytes that can be read from `position` on. */
  readonly bytes: number
  readonly offset: Offset
  /** The exclusive end of the read. The reader drops batches at or above it. */
  readonly endOffset: Offset
  readonly highWatermark: Offset
  /** Whether the bytes are almost certainly in the page cache, so that they may be read synchronously. */
  readonly hot: boolean
  /** Whether to omit the control batches that only brokers read. True in reads for clients. */
  readonly visibleOnly: boolean
  /**
   * The position of a batch near the read's end, to which the reader may jump without checking each batch header; see
   * {@link OffsetIndex.indexHint}. It is 0 unless `indexed`, and undefined if the jump could leave the span.
   */
  readonly indexHint: number | undefined
  /** The first offset from `offset` on that lies in no span; undefined if there is none below `endOffset`. */
  readonly spanEnd?: Offset | undefined
  /**
   * The offset ranges of aborted transactions between `offset` and `endOffset`, sorted by first offset. A
   * read-committed consumer must not get their records. If null, they are loaded from the segment's `.aborted` file.
   */
  readonly aborted: readonly AbortedRange[] | null
  /**
   * The terms that the batches must have, as far as the log knows them. If undefined, the reader checks neither terms
   * nor checksums, because the caller does.
   */
  readonly terms: readonly LeaderEpoch[] | undefined
  /** Whether a later segment has more data. If so, the fetch should not wait for more, even if this read is short. */
  readonly continues: boolean
  /** If set, the reader reads nothing and returns a placeholder batch with this term; see {@link planFiller}. */
  readonly fillerTerm: Term | undefined
  /** The requested batches, if the log has them in memory. Valid only while the actor handles the current message. */
  readonly memory: Uint8Array | undefined
  /** Set if the file lacks batches. They must be flushed before the file is read, or the plan leaves its thread. */
  readonly deferred?: DeferredGroups
  /** Whether the file is a downloaded chunk of the archive. `segmentBase` is then its number in the folder of those. */
  readonly isCold?: boolean
  /**
   * Set in a read for a follower. It completes the batch in which the size limit falls, so that no byte is read twice.
   * If `endOffset` lies in this segment, `endPosition` is to it what `position` is to `offset`.
   */
  readonly forReplica?: { readonly endPosition: number | undefined }
}

/** The active segment's newest bytes, up to this many, are assumed to still be in the page cache. */
const hotBytes = 32 << 20

/**
 * Returns the plan for reading from `offset`, which must be in the log. `memoryPosition` is the position of `memory` in
 * its segment's file.
 */
export function planRead (
  segments: readonly Segment[],
  spans: VisibleSpans,
  offset: Offset,
  maxBytes: number,
  endOffset: Offset,
  highWatermark: Offset,
  visibleOnly: boolean,
  aborted: ReadPlan['aborted'],
  terms: ReadPlan['terms'],
  memory: Uint8Array | undefined,
  memoryPosition: number
): ReadPlan {
  const newest = segments.at(-1)!
  const index = offset >= newest.base ? segments.length - 1 : segmentIndexOf(segments, offset)
  const segment = segments[index]!
  const exact = memory !== undefined
  const position = exact ? memoryPosition : segment.index === undefined ? 0 : segment.index.floorPosition(offset)
  const knownEnd = spans.endOf(offset) as Offset
  const spanEnd = knownEnd < endOffset ? knownEnd : undefined
  return {
    segmentBase: segment.base,
    fileId: segment.fileId,
    position,
    baseAtPosition: exact ? baseOffsetOf(memory, 0) : segment.index?.floorOffset(offset),
    indexed: exact || segment.index !== undefined,
    version: segment.version,
    bytes: segment.writtenSize - position,
    // Broker-only batches are skipped, so the cached bytes in `memory` may begin after `offset`. Advance the offset to
    // match. Otherwise the reader would find a later offset than planned, and conclude that the file was replaced.
    offset: exact ? Math.max(offset, baseOffsetOf(memory, 0)) as Offset : offset,
    endOffset,
    highWatermark,
    hot: position >= segment.coldEnd && segment === newest && position >= segment.size - hotBytes,
    visibleOnly,
    indexHint: exact || segment.index === undefined
      ? 0
      : indexHintIn(segment.index, position + maxBytes, endOffset, spanEnd),
    spanEnd,
    aborted,
    terms,
    continues: segment !== newest && segments[index + 1]!.base < endOffset,
    fillerTerm: undefined,
    memory
  }
}

/** Computes {@link ReadPlan.indexHint}, for a read that may reach `positionEnd`. */
export function indexHintIn (
  index: OffsetIndex,
  positionEnd: number,
  endOffset: Offset,
  spanEnd: Offset | undefined
): number | undefined {
  const indexHint = index.indexHint(positionEnd, endOffset)
  return spanEnd === undefined || indexHint <= index.floorPosition(spanEnd) ? indexHint : undefined
}

/** The most offsets that one batch can span. */
const fillerOffsetsMax = 2 ** 31 - 1

/**
 * Plans a read that returns a placeholder batch, which moves a client from `offset` past the broker-only batches up to
 * `end`. This is needed only in an old log, while the end offset that clients see still includes such batches. The
 * plan counts as 0 bytes, so it does not make a waiting fetch respond early.
 */
export function planFiller (offset: Offset, end: Offset, log: { termAt(offset: Offset): Term | undefined }): ReadPlan {
  const endOffset = Math.min(end, offset + fillerOffsetsMax) as Offset
  return {
    segmentBase: offset,
    fileId: 0,
    position: 0,
    indexed: true,
    version: 0,
    bytes: 0,
    offset,
    endOffset,
    highWatermark: end,
    hot: true,
    visibleOnly: true,
    indexHint: undefined,
    aborted: noneAborted,
    terms: [],
    continues: false,
    fillerTerm: log.termAt(endOffset - 1 as Offset) ?? 0 as Term,
    memory: undefined
  }
}

function segmentIndexOf (segments: readonly Segment[], offset: Offset): number {
  return Math.max(0, partitionPoint(segments.length, index => segments[index]!.base <= offset) - 1)
}
