/**
 * One segment of a log: a file of batches, named after its first offset, plus metadata in memory. Only the newest
 * segment keeps its sparse indexes in memory. For closed segments, readers load the indexes from disk.
 */
import { assert } from '../../../base/assert.ts'
import { sep } from 'node:path'
import type { Offset } from '../../../base/ids.ts'
import type { DiskFile } from '../../disk/disk.ts'
import type { ScannedIndex } from '../recovery/scan.ts'
import { OffsetIndex } from './offset-index.ts'
import { TimeIndex } from './time-index.ts'

export type SegmentFileKind = 'log' | 'index' | 'timeindex' | 'aborted'

/** Pads an offset to 20 digits, so that file names sort numerically. */
export function offsetName (offset: number): string {
  assert(typeof offset === 'number', 'an offset from a snapshot is a number, and so cannot lead to another folder')
  return String(offset).padStart(20, '0')
}

/** Returns the path of a segment's file. Every file read calls this, so it avoids the slower `path.join`. */
export function segmentPath (directory: string, base: number, kind: SegmentFileKind): string {
  return `${directory}${sep}${offsetName(base)}.${kind}`
}

/** The path of the compacted copy that is to replace the segment. Recovery removes such files. */
export const copyPath = (directory: string, base: number): string => `${segmentPath(directory, base, 'log')}.new`

/** Returns the offset in a file name of the form `<20 digits>.<ending>`; otherwise undefined. */
export function offsetOfName (name: string, ending: string): Offset | undefined {
  if (name.length !== 21 + ending.length || !name.endsWith(`.${ending}`)) return undefined
  const digits = name.slice(0, 20)
  const offset = /^\d{20}$/.test(digits) ? Number(digits) : NaN
  return Number.isSafeInteger(offset) ? offset as Offset : undefined
}

/**
 * The last value of {@link Segment.version} on this thread. All segments share the counter, so that a reopened segment
 * gets a new version.
 */
let newestVersion = 0

export class Segment {
  readonly base: Offset
  /** Changes whenever the file is truncated, which invalidates cached copies of its indexes. */
  version = ++newestVersion
  /** The position after the last appended batch, written or not. Any bytes after it in the file are zeros. */
  size = 0
  /** The position after the last batch that was written to the file. */
  writtenSize = 0
  /** The end of the preallocated zeros; 0 if there are none. */
  preallocatedEnd = 0
  /** Bytes below this position existed when the log was opened, so they may not be in the page cache. */
  coldEnd = 0
  /**
   * The largest timestamp of the segment's batches. It is -1 if none has one, and undefined for a closed segment until
   * it is loaded.
   */
  maxTimestamp: number | undefined = -1
  /** The base offset of the batch with `maxTimestamp`. */
  maxTimestampOffset: Offset
  /**
   * The wall-clock time at which the segment began, for rolling by age. Falls back to the file's modification time if
   * no checkpoint has it.
   */
  firstMs: number
  /** The wall-clock time of the last write of records to a closed segment; undefined until it is loaded. */
  writtenMs: number | undefined
  /** A date by which all its records were written, if `writtenMs` may be too early. See `Log.dateSegments`. */
  seenMs: number | undefined
  /**
   * The date of the first retention check after its last message, in this process. `writtenMs` may be far later,
   * because elections and failed writes touch the file too, and the machine's clock may be ahead.
   */
  quietMs: number | undefined
  /** The indexes, which stay in memory until the segment is closed and their files are complete. */
  index: OffsetIndex | undefined
  timeIndex: TimeIndex | undefined
  /** Whether the segment's `.aborted` file was written since the log was opened. */
  hasAborted = false
  /** How many index entries are saved to disk. The number is the same for the offset index and the time index. */
  indexSaved = 0
  /** The file, open for writing. Undefined for a closed segment and for one that has not been created yet. */
  file: DiskFile | undefined
  /** The {@link FileStat.id} of the log file; 0 until it is created. */
  fileId = 0
  /**
   * Whether compaction has replaced this segment's file, or is about to. The log then gets a new `Segment` for these
   * offsets.
   */
  isReplaced = false
  /** The position of the last index entry. */
  #indexedPosition = 0

  constructor (base: Offset, firstMs: number) {
    this.base = base
    this.maxTimestampOffset = base
    this.firstMs = firstMs
    this.index = new OffsetIndex(base)
    this.timeIndex = new TimeIndex(base)
  }

  /** Accounts for an appended batch. Indexes it if it starts at least `intervalBytes` after the last indexed batch. */
  add (baseOffset: Offset, bytes: number, maxTimestamp: number, intervalBytes: number): void {
    if (this.size - this.#indexedPosition >= intervalBytes) {
      this.index!.add(baseOffset, this.size)
      this.timeIndex!.add(this.maxTimestamp!, this.maxTimestampOffset)
      this.#indexedPosition = this.size
    }
    this.size += bytes
    if (maxTimestamp >= 0) this.quietMs = undefined
    if (maxTimestamp > this.maxTimestamp!) {
      this.maxTimestamp = maxTimestamp
      this.maxTimestampOffset = baseOffset
    }
  }

  /**
   * Takes over the indexes that were loaded from the segment's files, as far as they are trusted. The caller then adds
   * the rest of the segment with {@link addScanned}, or calls {@link endAt} if no scan was needed.
   */
  adopt (index: OffsetIndex, timeIndex: TimeIndex): void {
    if (timeIndex.count > 0) {
      this.maxTimestamp = timeIndex.lastTimestamp
      this.maxTimestampOffset = timeIndex.offsetAt(timeIndex.count - 1)
    }
    const count = Math.min(index.count, timeIndex.count)
    index.keep(count)
    timeIndex.truncate(count)
    this.index = index
    this.timeIndex = timeIndex
    this.indexSaved = count
    this.size = this.#indexedPosition = index.lastPosition
  }

  addScanned (scan: ScannedIndex): void {
    for (let i = 0; i < scan.index.length; i += 4) {
      const timestamp = Math.max(this.maxTimestamp!, scan.index[i + 2]!)
      const from = timestamp > scan.index[i + 2]! ? this.maxTimestampOffset : scan.index[i + 3]! as Offset
      this.index!.add(scan.index[i]! as Offset, scan.index[i + 1]!)
      this.timeIndex!.add(timestamp, from)
    }
    if (scan.maxTimestamp > this.maxTimestamp!) {
      this.maxTimestamp = scan.maxTimestamp
      this.maxTimestampOffset = scan.maxTimestampOffset
    }
    this.endAt(scan.endPosition)
  }

  endAt (size: number): void {
    this.size = this.writtenSize = this.coldEnd = size
    this.#indexedPosition = this.index!.lastPosition
  }

  /** Marks the segment as closed. Its indexes are on disk by now, so the copies in memory are dropped. */
  close (size: number): void {
    this.size = this.writtenSize = size
    this.index = undefined
    this.timeIndex = undefined
  }

  /**
   * Drops everything from `offset` on, which begins at `position`. `maxTimestamp` may stay too large, and searches
   * allow for that.
   */
  truncate (offset: Offset, position: number): void {
    this.version = ++newestVersion
    this.writtenMs = this.seenMs = undefined
    this.hasAborted = false
    this.size = position
    this.writtenSize = Math.min(this.writtenSize, position)
    this.coldEnd = Math.min(this.coldEnd, position)
    if (position === 0) this.maxTimestamp = -1
    this.maxTimestampOffset = Math.max(this.base, Math.min(this.maxTimestampOffset, offset - 1)) as Offset
    this.index!.truncate(offset)
    this.timeIndex!.truncate(this.index!.count)
    this.indexSaved = Math.min(this.indexSaved, this.index!.count)
    this.#indexedPosition = this.index!.lastPosition
  }

  /** Call it only while the indexes are in memory. */
  checkInvariants (): void {
    const index = this.index!
    assert(index.count === this.timeIndex!.count, 'both indexes have an entry for the same batches')
    assert(this.#indexedPosition === index.lastPosition, 'the next entry is counted from the last one')
    assert(index.count === 0 || index.lastPosition < this.size, 'the index points at batches of the segment')
    for (let i = 1; i < index.count; i++) {
      const ascends = index.offsetAt(i) > index.offsetAt(i - 1) && index.positionAt(i) > index.positionAt(i - 1)
      assert(ascends, "the index's offsets and positions ascend")
    }
    assert(this.coldEnd <= this.writtenSize && this.writtenSize <= this.size, 'only appended bytes are written')
  }
}
