/** Consecutive entries of a closed segment's offset index. A sequential reader needs only those just ahead of it. */
import type { Offset } from '../../../base/ids.ts'
import { readAt } from '../../disk/checked-file.ts'
import { briefly, type Disk, ignoreMissing, withFile } from '../../disk/disk.ts'
import { offsetEntryBytes, OffsetIndex, segmentSpanMax } from '../segments/offset-index.ts'

/** A search that its first read does not end goes on in steps of at least this size. */
const searchBytes = 64 * 1024

/** An entry's number in the index file, and its offset. All entries before it were found to be in order. */
export interface IndexPlace {
  readonly entry: number
  readonly offset: number
}

export const indexStart: IndexPlace = { entry: 0, offset: 0 }

export class IndexWindow {
  index: OffsetIndex
  first: IndexPlace
  /** Its offset is the exclusive end of those that the window finds, and is infinite at the end of the index. */
  last: IndexPlace
  /** Where the window that this one has replaced began. Another reader may still be there. */
  behind = indexStart
  /** The offset of the latest read. */
  wanted: Offset

  constructor (index: OffsetIndex, entry: number, isLast: boolean, wanted: Offset) {
    this.index = index
    this.first = entry === 0 || index.count === 0 ? indexStart : { entry, offset: index.offsetAt(0) }
    this.last = { entry: entry + index.count - 1, offset: isLast ? Infinity : index.offsetAt(index.count - 1) }
    this.wanted = wanted
  }

  has (offset: Offset): boolean {
    return offset >= this.first.offset && offset < this.last.offset
  }

  /** Keeps at most this many bytes of entries, from the latest read on. */
  shrink (bytes: number): void {
    const { index, first: { entry } } = this
    if (index.memoryBytes <= bytes) return
    const start = Math.max(0, index.floor(this.wanted))
    const end = Math.min(index.count, start + bytes / offsetEntryBytes)
    if (start > 0) this.first = { entry: entry + start, offset: index.offsetAt(start) }
    if (end < index.count) this.last = { entry: entry + end - 1, offset: index.offsetAt(end - 1) }
    this.index = index.slice(start, end)
  }
}

/**
 * Reads an index file from the entry `from` on, until it finds the window for `offset`. A missing file counts as empty,
 * and a damaged one as ending at the damage.
 */
export async function readWindow (
  disk: Disk,
  path: string,
  { segmentBase, offset }: { readonly segmentBase: Offset, readonly offset: Offset },
  from: IndexPlace,
  windowBytes: number
): Promise<IndexWindow> {
  const file = await disk.open(path, 'read', briefly).catch(ignoreMissing)
  if (file === undefined) return new IndexWindow(new OffsetIndex(segmentBase), 0, true, offset)
  return await withFile(file, async () => {
    const { size } = await file.stat()
    const index = new OffsetIndex(segmentBase)
    let bytes = new Uint8Array(0)
    for (let { entry } = from, step = windowBytes;; step = Math.max(step, searchBytes)) {
      const position = Math.min(size, entry * offsetEntryBytes)
      const wanted = Math.min(step, size - position)
      if (bytes.length !== wanted) bytes = new Uint8Array(wanted)
      const count = await readAt(file, bytes, position)
      OffsetIndex.decode(segmentBase, bytes.subarray(0, count), segmentSpanMax, index)
      const window = new IndexWindow(index, entry, index.count * offsetEntryBytes < step, offset)
      if (offset < window.last.offset) return window
      entry = window.last.entry
    }
  })
}
