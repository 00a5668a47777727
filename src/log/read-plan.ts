/**
 * Describes where the bytes for a fetch are. The log makes the plan, and the thread that sends the response executes
 * it.
 */
import type { Offset, Term } from '../base/domain/ids.ts'
import { type AbortedRange, noneAborted } from './aborted-range.ts'
import type { Segment } from './segment.ts'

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
  /** An upper bound on the bytes that can be read from `position` on. */
  readonly bytes: number
  readonly offset: Offset
  /** The exclusive end of the read. The reader drops batches at or above it. */
  readonly endOffset: Offset
  readonly highWatermark: Offset
  /** Whether the bytes are almost certainly in the page cache, so that the reactor thread may read them. */
  readonly hot: boolean
  /** Whether to omit hidden batches, as reads for clients do. */
  readonly visibleOnly: boolean
  /**
   * For readers of committed messages, the aborted ranges to omit between `offset` and `endOffset`, ordered by first
   * offset. If null, the reader loads them from the segment's file; see `aborted-files.ts`.
   */
  readonly aborted: readonly AbortedRange[] | null
  /**
   * If all batches in the range are hidden, the term of the last one: the reader then returns a filler without reading.
   * Undefined if there may be something to read.
   */
  readonly fillerTerm: Term | undefined
  /** The exact bytes, if they are in the log's memory. They are valid only inside `receive`. */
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
  endOffset: Offset,
  highWatermark: Offset,
  visibleOnly: boolean,
  aborted: ReadPlan['aborted'],
  memory: Uint8Array | undefined,
  memoryPosition: number
): ReadPlan {
  const newest = segments.at(-1)!
  const segment = offset >= newest.base ? newest : segmentOf(segments, offset)
  const exact = memory !== undefined
  const position = exact ? memoryPosition : segment.index === undefined ? 0 : segment.index.floorPosition(offset)
  return {
    segmentBase: segment.base,
    fileId: segment.fileId,
    position,
    indexed: exact || segment.index !== undefined,
    version: segment.version,
    bytes: segment.writtenSize - position,
    offset,
    endOffset,
    highWatermark,
    hot: position >= segment.coldEnd && segment === newest && position >= segment.size - hotBytes,
    visibleOnly,
    aborted,
    fillerTerm: undefined,
    memory
  }
}

/** The most offsets that one batch can span. */
export const fillerOffsetsMax = 2 ** 31 - 1

/**
 * Returns the plan for a client when all batches from `offset` to `endOffset` are hidden. The plan has no bytes, so it
 * does not make a waiting fetch respond early.
 */
export function planFiller (offset: Offset, endOffset: Offset, highWatermark: Offset, term: Term): ReadPlan {
  return {
    segmentBase: offset,
    fileId: 0,
    position: 0,
    indexed: true,
    version: 0,
    bytes: 0,
    offset,
    endOffset,
    highWatermark,
    hot: true,
    visibleOnly: true,
    aborted: noneAborted,
    fillerTerm: term,
    memory: undefined
  }
}

function segmentOf (segments: readonly Segment[], offset: Offset): Segment {
  let low = 0
  let high = segments.length - 1
  while (low < high) {
    const middle = (low + high + 1) >>> 1
    if (segments[middle]!.base <= offset) low = middle
    else high = middle - 1
  }
  return segments[low]!
}
