/** Finds records by timestamp. The search reads the files off the hot path, using a snapshot of the log's state. */
import type { Offset } from '../../../base/ids.ts'
import { CompressionError } from '../../../protocol/record/compression.ts'
import {
  baseOffsetOf,
  batchBytesOf,
  BatchFault,
  batchHeaderBytes,
  codecOf,
  isControl,
  isLogAppendTime,
  leaderEpochOf,
  maxTimestampOf,
  nextOffsetOf,
  recordCountOf,
  validateStoredBatch
} from '../../../protocol/record/record-batch.ts'
import { readRecords, RecordError, timestampOf } from '../../../protocol/record/records.ts'
import { type Disk, ignoreMissing } from '../../disk/disk.ts'
import { type LeaderEpoch, termLookup } from '../leader-epochs.ts'
import { segmentSpanMax } from '../segments/offset-index.ts'
import { walkBatches } from '../recovery/scan.ts'
import { copyPath, offsetOfName, type Segment, segmentPath } from '../segments/segment.ts'
import { readOffsetIndex, readTimeIndex } from '../segments/segment-files.ts'

/** The limit on attempts of one search. A search is repeated if compaction replaces a segment while it runs. */
const attemptsMax = 5

interface SegmentView {
  readonly base: Offset
  readonly fileId: number
  /** The number of bytes written to the file. */
  readonly size: number
  /** The offset at which the file must end, if the segment is closed. */
  readonly end?: Offset | undefined
  /** The segment's largest timestamp; undefined if it must be read from the segment's time index file. */
  readonly maxTimestamp: number | undefined
  /** The position at which the search begins, if the segment's indexes were in memory. */
  readonly start: number | undefined
  /** The base offset of the batch at `start`, if it is known. */
  readonly baseAtStart?: Offset | undefined
}

export interface TimestampPlan {
  readonly directory: string
  /**
   * The search finds the first record at or after this timestamp. Infinity finds the record with the largest timestamp.
   */
  readonly timestamp: number
  readonly startOffset: Offset
  /** The search ignores records at or above this offset. */
  readonly endOffset: Offset
  readonly segments: readonly SegmentView[]
  /** The terms that the batches must have, if they are known. */
  readonly terms?: readonly LeaderEpoch[]
}

export interface TimestampFound {
  readonly offset: Offset
  readonly timestamp: number
  /** The term in which the record was written. */
  readonly leaderEpoch: number
}

/** A search has met damage. If it went on, its result could skip messages. */
export class SearchDamage extends Error {
  override name = 'SearchDamage'
  readonly offset: Offset

  constructor (offset: Offset) {
    super(`the batch at offset ${offset} is damaged or missing`)
    this.offset = offset
  }
}

/** Lends a batch's decompressed records to `use`. `codec` is bits 0-2 of the batch's attributes. */
export type Decompress = <Result>(codec: number, stored: Uint8Array, use: (payload: Uint8Array) => Result) => Result

/** A plan, with the means to carry it out. */
interface Search extends TimestampPlan {
  readonly disk: Disk
  readonly decompress: Decompress | undefined
}

/** Captures the log's current state, so that the search can run without access to the log. */
export function planTimestampSearch (
  directory: string,
  segments: readonly Segment[],
  timestamp: number,
  startOffset: Offset,
  endOffset: Offset
): TimestampPlan {
  // Skip unwritten segments and those outside `[startOffset, endOffset)`. Files can remain below the log start.
  const searched = segments.flatMap((segment, index) => {
    const next = segments[index + 1]?.base
    const end = segment.writtenSize === segment.size ? next : undefined
    const isWanted = segment.base < endOffset && (next ?? Infinity) > startOffset
    return isWanted && (segment.writtenSize > 0 || end !== undefined) ? { segment, end } : []
  })
  return {
    directory,
    timestamp,
    startOffset,
    endOffset,
    segments: searched.map(({ segment, end }) => {
      const { base, fileId, writtenSize: size, maxTimestamp, index, timeIndex } = segment
      const view = { base, end, fileId, size, maxTimestamp, start: undefined }
      if (index === undefined || timeIndex === undefined) return view
      const from = timestamp === Infinity ? segment.maxTimestampOffset : timeIndex.searchStart(timestamp)
      return { ...view, start: index.floorPosition(from), baseAtStart: index.floorOffset(from) }
    })
  }
}

/**
 * Returns the first record at or after `plan.timestamp`, or for Infinity the record with the largest timestamp. Returns
 * undefined if there is none.
 *
 * @param decompress  without it, a compressed batch yields its base offset, which may be too early but never too late
 * @throws SearchDamage, or if I/O fails
 */
export async function findTimestamp (
  disk: Disk,
  plan: TimestampPlan,
  decompress?: Decompress
): Promise<TimestampFound | undefined> {
  for (let attempt = 1, { segments } = plan; attempt <= attemptsMax; attempt++) {
    const searching = findAsPlanned(disk, { ...plan, segments }, decompress)
    const found = await searching.catch((error: unknown) =>
      error instanceof SearchDamage ? undefined : ignoreMissing(error)
    )
    // Compaction may have replaced a segment file during the search. Accept the result only if no searched file
    // changed.
    const searched = plan.timestamp === Infinity
      ? segments
      : segments.filter(({ base, maxTimestamp = Infinity }) =>
        maxTimestamp >= plan.timestamp && base <= (found?.offset ?? Infinity)
      )
    if (await areCurrent(disk, plan.directory, searched)) return await searching
    const current = await currentViews(disk, plan.directory, segments)
    const lost = await findLost(disk, plan.directory, segments, searched, current)
    if (lost !== undefined) throw new SearchDamage(Math.max(lost.base, plan.startOffset) as Offset)
    segments = current
  }
  throw new Error(`the segments in ${plan.directory} keep changing`)
}

/** Like {@link findTimestamp}, but for files that are never replaced. @throws if a file that it needs is gone */
export function findAsPlanned (
  disk: Disk,
  plan: TimestampPlan,
  decompress?: Decompress
): Promise<TimestampFound | undefined> {
  return (plan.timestamp === Infinity ? findMaxTimestamp : findFirst)({ ...plan, disk, decompress })
}

async function areCurrent (disk: Disk, directory: string, views: readonly SegmentView[]): Promise<boolean> {
  for (const { base, fileId } of views) {
    if ((await disk.stat(segmentPath(directory, base, 'log')))?.id !== fileId) return false
  }
  return true
}

/** Lists the folder again, and describes the segment files that now hold the offsets of `views`. */
async function currentViews (disk: Disk, directory: string, views: readonly SegmentView[]): Promise<SegmentView[]> {
  const planned = new Map(views.map(view => [view.base, view]))
  const current: SegmentView[] = []
  for (const name of await disk.list(directory)) {
    const base = offsetOfName(name, 'log')
    if (base === undefined || base > views.at(-1)!.base) continue
    const stat = await disk.stat(segmentPath(directory, base, 'log'))
    if (stat === undefined) continue
    const view = planned.get(base)
    current.push(
      view?.fileId === stat.id
        ? view
        : { base, fileId: stat.id, size: stat.size, maxTimestamp: undefined, start: undefined }
    )
  }
  return current
}

/**
 * Returns a searched segment whose file has gone without a reason. Compaction would have replaced the one before it,
 * and retention would have removed that one, and the indexes too.
 */
async function findLost (
  disk: Disk,
  directory: string,
  planned: readonly SegmentView[],
  searched: readonly SegmentView[],
  current: readonly SegmentView[]
): Promise<SegmentView | undefined> {
  const gone = searched.find(view => !current.some(({ base }) => base === view.base))
  if (gone === undefined) return undefined
  const before = planned[planned.indexOf(gone) - 1]
  const isLost = before === undefined
    ? await disk.stat(segmentPath(directory, gone.base, 'timeindex')) !== undefined
    : await areCurrent(disk, directory, [before]) && await disk.stat(copyPath(directory, before.base)) === undefined
  return isLost ? gone : undefined
}

async function findFirst (plan: Search): Promise<TimestampFound | undefined> {
  for (const view of plan.segments) {
    if (view.maxTimestamp !== undefined && view.maxTimestamp < plan.timestamp) continue
    const found = await findIn(plan, view)
    if (found !== undefined) return found
  }
  return undefined
}

async function findMaxTimestamp (plan: Search): Promise<TimestampFound | undefined> {
  const candidates: { view: SegmentView, timestamp: number }[] = []
  for (const view of plan.segments) {
    candidates.push({ view, timestamp: view.maxTimestamp ?? await loadMaxTimestamp(plan, view) })
  }
  // A segment's recorded largest timestamp may be too high after a truncation. If no record has it, read the true one
  // from the segment's batches and choose again.
  for (let tries = 0; tries <= plan.segments.length; tries++) {
    const best = candidates.reduce((a, b) => b.timestamp > a.timestamp ? b : a, {
      view: undefined as SegmentView | undefined,
      timestamp: -1
    })
    if (best.view === undefined) return undefined
    const found = await findIn({ ...plan, timestamp: best.timestamp }, best.view)
    if (found !== undefined) return found
    best.timestamp = await maxTimestampIn(plan, best.view, best.timestamp)
    best.view = { ...best.view, start: 0, baseAtStart: undefined }
  }
  return undefined
}

/**
 * Returns a segment's largest timestamp from its time index. While compaction is replacing the segment it has no time
 * index, so its batches are read instead.
 */
async function loadMaxTimestamp (plan: Search, view: SegmentView): Promise<number> {
  const times = await readTimeIndex(plan.disk, plan.directory, view.base)
  return times.count > 0 ? times.lastTimestamp : await maxTimestampIn(plan, view, Infinity)
}

/** Returns the segment's largest batch timestamp that is less than `below`, within the searched offset range. */
async function maxTimestampIn (plan: Search, view: SegmentView, below: number): Promise<number> {
  let max = -1
  await walkBatches(plan.disk, segmentPath(plan.directory, view.base, 'log'), 0, view.size, (bytes, at) => {
    if (baseOffsetOf(bytes, at) >= plan.endOffset) return false
    const timestamp = maxTimestampOf(bytes, at)
    if (timestamp > max && timestamp < below && nextOffsetOf(bytes, at) > plan.startOffset && !isControl(bytes, at)) {
      max = timestamp
    }
    return true
  })
  return max
}

async function findIn (plan: Search, view: SegmentView): Promise<TimestampFound | undefined> {
  const { disk, directory, timestamp } = plan
  const termAt = termLookup(plan.terms ?? [])
  let { start, baseAtStart: expected } = view
  // The name of a downloaded chunk's file is no offset.
  let next = Math.min(view.base, plan.endOffset - 1) as Offset
  if (start === undefined) {
    const times = await readTimeIndex(disk, directory, view.base)
    if (view.maxTimestamp === undefined && times.lastTimestamp < timestamp && times.count > 0) return undefined
    const index = await readOffsetIndex(disk, directory, view.base, segmentSpanMax)
    start = index.floorPosition(times.searchStart(timestamp))
    next = expected = index.floorOffset(times.searchStart(timestamp))
  }
  let found: TimestampFound | undefined
  await walkBatches(disk, segmentPath(directory, view.base, 'log'), start, view.size, (bytes, at) => {
    if (next >= plan.endOffset) return false
    const [base, term] = [baseOffsetOf(bytes, at), leaderEpochOf(bytes, at)]
    const isIntact = base === (expected ?? base) && term === (termAt(base) ?? term) &&
      validateStoredBatch(bytes, at, at + batchBytesOf(bytes, at)) === BatchFault.none
    // Damage below the log's start does not matter, so it must not stop the search.
    const matters = nextOffsetOf(bytes, at) > plan.startOffset || (expected ?? -1) >= plan.startOffset
    if (!isIntact && matters) throw new SearchDamage(expected ?? next)
    next = nextOffsetOf(bytes, at) as Offset
    expected = isIntact ? next : undefined
    if (base >= plan.endOffset) return false
    if (maxTimestampOf(bytes, at) < timestamp || nextOffsetOf(bytes, at) <= plan.startOffset || isControl(bytes, at)) {
      return true
    }
    found = findRecord(bytes, at, plan)
    return found === undefined
  })
  if (found === undefined && next < Math.min(view.end ?? next, plan.endOffset)) throw new SearchDamage(next)
  return found
}

function findRecord (bytes: Uint8Array, at: number, plan: Search): TimestampFound | undefined {
  const base = baseOffsetOf(bytes, at) as Offset
  const leaderEpoch = leaderEpochOf(bytes, at)
  const whole = {
    offset: Math.max(base, plan.startOffset) as Offset,
    timestamp: maxTimestampOf(bytes, at),
    leaderEpoch
  }
  if (isLogAppendTime(bytes, at)) return whole
  const codec = codecOf(bytes, at)
  const stored = bytes.subarray(at + batchHeaderBytes, at + batchBytesOf(bytes, at))
  const search = (payload: Uint8Array): TimestampFound | undefined => {
    for (const record of readRecords(payload, recordCountOf(bytes, at))) {
      const ownTimestamp = Math.min(timestampOf(bytes, at, record), Number.MAX_SAFE_INTEGER)
      // A record without a timestamp takes the batch's largest timestamp, in which the broker has stored the arrival
      // time.
      const timestamp = ownTimestamp < 0 ? whole.timestamp : ownTimestamp
      const offset = base + record.offsetDelta as Offset
      if (timestamp >= plan.timestamp && offset >= plan.startOffset && offset < plan.endOffset) {
        return { offset, timestamp, leaderEpoch }
      }
    }
    return undefined
  }
  try {
    if (codec === 0) return search(stored)
    return plan.decompress === undefined ? whole : plan.decompress(codec, stored, search)
  } catch (error) {
    if (!(error instanceof CompressionError || error instanceof RecordError)) throw error
    // A producer may have sent records that cannot be decoded. Treat such a batch as one record at its first offset.
    return whole
  }
}
