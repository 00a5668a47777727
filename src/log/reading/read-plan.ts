/**
 * Describes where the bytes for a fetch are. The log makes the plan, and the thread that sends the response executes
 * it.
 */
import type { Offset, Term } from '../../base/ids.ts'
import { baseOffsetOf } from '../../record/record-batch.ts'
import { type AbortedRange, noneAborted } from '../aborted-range.ts'
import type { Segment } from '../segments/segment.ts'

export interface ReadPlan {
  readonly segmentBase: Offset
  /** The {@link FileStat.id} of the segment's file. */
  readonly fileId: number
  /**
   * The position of a batch at or before the one that contains `offset`. Unless `indexed` is set, it is 0, and the
   * reader must consult the segment's index file.
   */
  readonly position: number
  readonly indexed: boolean
  /** The {@link Segment.version}, which tells the reader whether its cached index is still valid. */
  readonly version: number
  /** An upper bound on the number of bytes that can be read from `position` on. */
  readonly bytes: number
  readonly offset: Offset
  /** The exclusive end of the read. The reader drops batches at or above it. */
  readonly endOffset: Offset
  readonly highWatermark: Offset
  /** Whether the bytes are almost certainly in the page cache, so that the reactor thread may read them. */
  readonly hot: boolean
  /** Whether to omit the control batches that only brokers read. True in reads for clients. */
  readonly visibleOnly: boolean
  /**
   * Set if the log knows that no such batch lies after `position`, so that the reader need not look at each header. It
   * is the {@link OffsetIndex.landmark} of the read, or 0 unless `indexed` is set.
   */
  readonly landmark: number | undefined
  /**
   * The offset ranges of the aborted transactions to omit between `offset` and `endOffset`, ordered by first offset,
   * for a reader of committed messages. If null, the reader loads them from the segment's `.aborted` file.
   */
  readonly aborted: readonly AbortedRange[] | null
  /**
   * Whether readable offsets follow in a later segment. A read ends with its segment, so waiting cannot lengthen it.
   */
  readonly continues: boolean
  /** Set by {@link planFiller}, to the term of the range's last batch. The reader then reads nothing. */
  readonly fillerTerm: Term | undefined
  /**
   * The requested batches, if they are in the log's memory. They are valid only while the current message is handled.
   */
  readonly memory: Uint8Array | undefined
}

/**
 * This many of the newest bytes of the active segment are assumed to be in the page cache, because they were written
 * recently.
 */
const hotBytes = 32 << 20

/**
 * Returns the plan for reading from `offset`, which must be in the log. `memoryPosition` is the position of `memory` in
 * its segment's file.
 */
export function planRead (
  segments: readonly Segment[],
  offset: Offset,
  maxBytes: number,
  endOffset: Offset,
  highWatermark: Offset,
  visibleOnly: boolean,
  aborted: ReadPlan['aborted'],
  memory: Uint8Array | undefined,
  memoryPosition: number
): ReadPlan {
  const newest = segments.at(-1)!
  const index = offset >= newest.base ? segments.length - 1 : segmentIndexOf(segments, offset)
  const segment = segments[index]!
  const exact = memory !== undefined
  const position = exact ? memoryPosition : segment.index === undefined ? 0 : segment.index.floorPosition(offset)
  return {
    segmentBase: segment.base,
    fileId: segment.fileId,
    position,
    indexed: exact || segment.index !== undefined,
    version: segment.version,
    bytes: segment.writtenSize - position,
    // `memory` skips leading hidden batches. A reader that started beyond its offset would take the plan for stale.
    offset: exact ? Math.max(offset, baseOffsetOf(memory, 0)) as Offset : offset,
    endOffset,
    highWatermark,
    hot: position >= segment.coldEnd && segment === newest && position >= segment.size - hotBytes,
    visibleOnly,
    landmark: position < segment.visibleFrom
      ? undefined
      : exact
      ? 0
      : segment.index?.landmark(position + maxBytes, endOffset) ?? 0,
    aborted,
    continues: segment !== newest && segments[index + 1]!.base < endOffset,
    fillerTerm: undefined,
    memory
  }
}

/** The most offsets that one batch can span. */
const fillerOffsetsMax = 2 ** 31 - 1

/**
 * Returns the plan for a filler, a control batch that moves a client from `offset` past the hidden batches up to `end`.
 * Fillers are needed only during an upgrade, while the end offset still includes such batches. The plan counts as 0
 * bytes, so it does not make a waiting fetch respond early.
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
    landmark: undefined,
    aborted: noneAborted,
    continues: false,
    fillerTerm: log.termAt(endOffset - 1 as Offset) ?? 0 as Term,
    memory: undefined
  }
}

function segmentIndexOf (segments: readonly Segment[], offset: Offset): number {
  let low = 0
  let high = segments.length - 1
  while (low < high) {
    const middle = (low + high + 1) >>> 1
    if (segments[middle]!.base <= offset) low = middle
    else high = middle - 1
  }
  return low
}
