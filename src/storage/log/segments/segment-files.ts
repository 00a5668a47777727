/**
 * Stateless functions for the slow operations on a log's files: creating, closing, truncating, copying and removing
 * segments.
 */
import type { Offset } from '../../../base/ids.ts'
import { baseOffsetOf, nextOffsetOf } from '../../../protocol/record/record-batch.ts'
import type { FoundCheckpoint } from '../recovery/checkpoint.ts'
import { readAt, readWhole, replaceWhole, syncFile, writeAt } from '../../disk/checked-file.ts'
import { briefly, type Disk, type DiskFile, withFile } from '../../disk/disk.ts'
import { offsetEntryBytes, OffsetIndex, segmentSpanMax } from './offset-index.ts'
import { walkBatches } from '../recovery/scan.ts'
import { type Segment, segmentPath } from './segment.ts'
import { timeEntryBytes, TimeIndex } from './time-index.ts'

const copyBytes = 1 << 20

/**
 * Opens a segment's file for writing, and creates it durably if it is new. After an error the file is closed, but may
 * exist.
 */
export async function openSegment (disk: Disk, directory: string, segment: Segment): Promise<void> {
  const isNew = segment.fileId === 0
  const file = await disk.open(segmentPath(directory, segment.base, 'log'), 'write')
  try {
    segment.fileId = (await file.stat()).id
    if (isNew) await disk.syncFolder(directory)
  } catch (error) {
    await file.close()
    throw error
  }
  segment.file = file
}

/**
 * Syncs the data after the checkpoint's durable offset, which a crash may have left unsynced. The data is rewritten
 * first, because a sync that failed just before the crash may have marked its pages clean without writing them.
 */
export async function syncSegments (
  disk: Disk,
  directory: string,
  segments: readonly Segment[],
  checkpoint: FoundCheckpoint | undefined,
  logEndOffset: Offset
): Promise<void> {
  const durable = checkpoint?.state.durable
  // The kernel may have failed to write batches of the previous process, and only a sync would report that error. So if
  // the machine has not rebooted, a sync may be needed even though all data seems to be on disk.
  const mayHaveError = checkpoint?.sameBoot === true && !checkpoint.state.ordered
  // The process may have ended between cutting the file and syncing it. A power loss would then undo the truncation.
  const wasCutting = checkpoint?.state.indexEntries === -1
  if (durable?.offset === logEndOffset && !mayHaveError && !wasCutting) return
  for (const segment of segments) {
    if (segment.base < (durable?.segmentBase ?? 0)) continue
    const file = segment.file ?? await disk.open(segmentPath(directory, segment.base, 'log'), 'write')
    try {
      // If the sync of the cut failed just before the process ended, another sync alone may not store the new size.
      if (wasCutting && segment === segments.at(-1)) await file.truncate(segment.size)
      await writeAgain(file, segment.base === durable?.segmentBase ? durable.segmentSize : 0, segment.size)
      await syncFile(file)
    } finally {
      if (segment.file === undefined) await file.close()
    }
  }
}

async function writeAgain (file: DiskFile, from: number, end: number): Promise<void> {
  const bytes = new Uint8Array(Math.min(copyBytes, Math.max(0, end - from)))
  for (let at = from; at < end;) {
    const count = await readAt(file, bytes.subarray(0, Math.min(bytes.length, end - at)), at)
    if (count === 0) return
    await writeAt(file, [bytes.subarray(0, count)], at, false)
    at += count
  }
}

/** Writes both complete indexes of a segment. The time index ends with an extra entry for the largest timestamp. */
export async function saveIndexes (disk: Disk, directory: string, segment: Segment): Promise<void> {
  const { base } = segment
  const closing = new TimeIndex(base)
  closing.add(segment.maxTimestamp!, segment.maxTimestampOffset)
  await replaceWhole(disk, segmentPath(directory, base, 'timeindex'), [segment.timeIndex!.encode(0), closing.encode(0)])
  if (segment.index!.count > 0) {
    await replaceWhole(disk, segmentPath(directory, base, 'index'), [segment.index!.encode(0)])
  }
  segment.indexSaved = segment.index!.count
}

/** Appends index entries `[indexSaved, count)` to the files. No sync is needed, because recovery can rebuild them. */
export async function appendIndexes (disk: Disk, directory: string, segment: Segment, count: number): Promise<void> {
  const from = segment.indexSaved
  const entries = { index: segment.index!.encode(from), timeindex: segment.timeIndex!.encode(from) }
  for (const [kind, entryBytes] of [['timeindex', timeEntryBytes], ['index', offsetEntryBytes]] as const) {
    await withFile(await disk.open(segmentPath(directory, segment.base, kind), 'write', briefly), async file => {
      await writeAt(file, [entries[kind].subarray(0, (count - from) * entryBytes)], from * entryBytes, false)
    })
  }
  segment.indexSaved = count
}

/** Loads a closed segment's indexes into memory. */
export async function loadIndexes (disk: Disk, directory: string, segment: Segment): Promise<void> {
  const { base, size } = segment
  const index = await readOffsetIndex(disk, directory, base, size)
  const timeIndex = await readTimeIndex(disk, directory, base)
  segment.adopt(index, timeIndex)
  segment.size = size
}

/** Loads a closed segment's largest timestamp and the time of its last write, unless they are already known. */
export async function loadTimes (disk: Disk, directory: string, segment: Segment): Promise<void> {
  const { base, version } = segment
  if (segment.maxTimestamp === undefined) await loadMaxTimestamp(disk, directory, segment)
  const writtenMs = segment.writtenMs ?? (await disk.stat(segmentPath(directory, base, 'log')))?.modifiedMs
  if (segment.version === version) segment.writtenMs = writtenMs ?? segment.firstMs
}

/** Loads a closed segment's largest timestamp from the end of its time index. An empty index gives -1. */
async function loadMaxTimestamp (disk: Disk, directory: string, segment: Segment): Promise<void> {
  const index = await readTimeIndex(disk, directory, segment.base)
  segment.maxTimestamp = index.lastTimestamp
  if (index.count > 0) segment.maxTimestampOffset = index.offsetAt(index.count - 1)
}

/**
 * Returns the position and base offset of the batch that contains `offset`, or the end of the written data if there is
 * none. `floor` is the position of the index entry at which the search began.
 */
export async function findBatch (
  disk: Disk,
  directory: string,
  segment: Segment,
  offset: Offset
): Promise<{ position: number, base: number, floor: number }> {
  const index = segment.index ?? await readOffsetIndex(disk, directory, segment.base, segment.size)
  let found = { position: segment.writtenSize, base: Infinity }
  await walkBatches(
    disk,
    segmentPath(directory, segment.base, 'log'),
    index.floorPosition(offset),
    segment.writtenSize,
    (bytes, at, position) => {
      if (nextOffsetOf(bytes, at) <= offset) return true
      found = { position, base: baseOffsetOf(bytes, at) }
      return false
    }
  )
  return { ...found, floor: index.floorPosition(offset) }
}

/** Durably truncates a file that is not open. */
export async function cutFile (disk: Disk, path: string, size: number): Promise<void> {
  await withFile(await disk.open(path, 'write', briefly), async file => {
    await file.truncate(size)
    await syncFile(file)
  })
}

/** Cuts both index files to `count` entries. The rest point at truncated data, which new batches may overwrite. */
export async function cutIndexes (disk: Disk, directory: string, segment: Segment, count: number): Promise<void> {
  for (const [kind, entryBytes] of [['index', offsetEntryBytes], ['timeindex', timeEntryBytes]] as const) {
    const path = segmentPath(directory, segment.base, kind)
    const stat = await disk.stat(path)
    if (stat !== undefined && stat.size > count * entryBytes) await cutFile(disk, path, count * entryBytes)
  }
}

/** Durably removes segments and their indexes, in the given order. */
export async function removeSegments (disk: Disk, directory: string, segments: readonly Segment[]): Promise<void> {
  for (const segment of segments) {
    const { file } = segment
    segment.file = undefined
    await file?.close()
    // Remove the `.aborted` file first, because nothing would clean it up if a crash left it without its segment.
    for (const kind of ['aborted', 'log', 'index', 'timeindex'] as const) {
      await disk.remove(segmentPath(directory, segment.base, kind))
    }
  }
  await disk.syncFolder(directory)
}

/**
 * Whether a closed segment's index files are complete. Closing a segment adds one extra entry to its time index, so
 * that index must be one entry longer than the offset index. Incomplete indexes are rebuilt, because a search by time
 * would miss the records that they do not cover.
 */
export async function hasIndexes (disk: Disk, directory: string, base: Offset): Promise<boolean> {
  const [offsets, times] = await Promise.all(
    (['index', 'timeindex'] as const).map(kind => disk.stat(segmentPath(directory, base, kind)))
  )
  return times !== undefined && times.size / timeEntryBytes === (offsets?.size ?? 0) / offsetEntryBytes + 1
}

/** Reads a segment's offset index up to the position `end`. A missing file gives an empty index. */
export async function readOffsetIndex (disk: Disk, directory: string, base: Offset, end: number): Promise<OffsetIndex> {
  const bytes = await readWhole(disk, segmentPath(directory, base, 'index'))
  return OffsetIndex.decode(base, bytes ?? new Uint8Array(0), end)
}

/** Reads a segment's time index up to the offset `end`, or all of it. A missing file gives an empty index. */
export async function readTimeIndex (disk: Disk, directory: string, base: Offset, end?: Offset): Promise<TimeIndex> {
  const bytes = await readWhole(disk, segmentPath(directory, base, 'timeindex'))
  return TimeIndex.decode(base, bytes ?? new Uint8Array(0), end ?? base + segmentSpanMax as Offset)
}
