/**
 * Stores the aborted transactions of a closed segment in a file next to it. Readers of committed messages load the file
 * on demand, like the index.
 *
 * `<base>.aborted` is a checksummed file. It lists each aborted transaction that overlaps the segment, ordered by first
 * offset: producer id f64 | first offset f64 | offset of the abort marker f64.
 *
 * If the file is missing or damaged, the reader rebuilds the list from the batches. Only the log's owner writes these
 * files.
 */
import type { Offset } from '../../../base/ids.ts'
import { baseOffsetOf, batchBytesOf, isTransactional, producerIdOf } from '../../../protocol/record/record-batch.ts'
import { isMarker, markerOf } from '../../../protocol/record/transaction-marker.ts'
import { readChecked, writeChecked } from '../../disk/checked-file.ts'
import type { Disk } from '../../disk/disk.ts'
import type { AbortedRange } from '../aborted-range.ts'
import { AbortedRanges } from '../aborted-ranges.ts'
import { walkBatches } from '../recovery/scan.ts'
import { offsetOfName, type Segment, segmentPath } from './segment.ts'

const formatVersion = 1
const rangeBytes = 24

/** The content of a closed segment's `.aborted` file. */
export interface SegmentAborted {
  readonly segment: Segment
  /** The offset ranges of all aborted transactions that overlap the segment, ordered by first offset. */
  readonly ranges: readonly AbortedRange[]
}

export async function writeAborted (disk: Disk, directory: string, { segment, ranges }: SegmentAborted): Promise<void> {
  const bytes = new Uint8Array(ranges.length * rangeBytes)
  const view = new DataView(bytes.buffer)
  for (const [index, { producerId, first, marker }] of ranges.entries()) {
    view.setFloat64(index * rangeBytes, producerId)
    view.setFloat64(index * rangeBytes + 8, first)
    view.setFloat64(index * rangeBytes + 16, marker)
  }
  await writeChecked(disk, segmentPath(directory, segment.base, 'aborted'), formatVersion, bytes)
}

/** Reads a segment's `.aborted` file, or scans the batches if it is missing or damaged. @throws if I/O fails */
export async function readAborted (disk: Disk, directory: string, base: Offset): Promise<AbortedRanges> {
  const bytes = await readChecked(disk, segmentPath(directory, base, 'aborted'), formatVersion)
  // A segment without aborted transactions gets no file, so an empty file counts as damaged.
  if (bytes === undefined || bytes.length === 0) return await findAborted(disk, directory, base)
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  return AbortedRanges.from(Array.from({ length: bytes.length / 8 }, (_, index) => view.getFloat64(index * 8)))
}

/**
 * Finds a segment's aborted transactions by reading its batches. If transactions are still open at the segment's end,
 * it reads on into later segments until it has found their commit or abort records.
 */
async function findAborted (disk: Disk, directory: string, base: Offset): Promise<AbortedRanges> {
  const ranges = new AbortedRanges()
  /** The first offset of each producer's open transaction. */
  const open = new Map<number, number>()
  const bases = (await disk.list(directory)).map(name => offsetOfName(name, 'log')).filter(other => other !== undefined)
  for (const segment of [base, ...bases.filter(other => other > base)]) {
    const isBehind = segment > base
    if (isBehind && open.size === 0) break
    const path = segmentPath(directory, segment, 'log')
    await walkBatches(disk, path, 0, (await disk.stat(path))?.size ?? 0, (bytes, at) => {
      if (!isTransactional(bytes, at)) return true
      const [producerId, offset] = [producerIdOf(bytes, at), baseOffsetOf(bytes, at)]
      const first = open.get(producerId)
      if (isMarker(bytes, at)) {
        const { isCommit } = markerOf(bytes.subarray(at, at + batchBytesOf(bytes, at)))
        if (!isCommit && (first !== undefined || !isBehind)) {
          ranges.add({ producerId, first: first ?? offset, marker: offset })
        }
        open.delete(producerId)
      } else if (first === undefined && !isBehind) open.set(producerId, offset)
      return !isBehind || open.size > 0
    })
  }
  if (open.size > 0) {
    throw new Error(
      `${
        segmentPath(directory, base, 'aborted')
      } is missing or damaged, and the log does not say how all transactions ended`
    )
  }
  return ranges
}
