/**
 * Moves the offset ranges of aborted transactions out of a partition's memory and snapshots, into files beside the
 * segments that they overlap. A partition that runs for months may accumulate millions of ranges.
 *
 * ```
 *  segment    | segment     | segment        | newest
 *  filed      | filed       | an open transaction begins here, and may still be aborted
 *                      5–9           in the files of both
 * ```
 * A file is valid only while the partition's state lists its segment. A segment is listed only once all of its abort
 * markers are committed and durable, so they lie below every snapshot that lists it. A truncation that removes one of
 * these markers therefore removes those snapshots too.
 */
import type { EffectSink } from '../../../base/effect.ts'
import type { SegmentAborted } from '../../../log/segments/aborted-files.ts'
import type { Log } from '../../../log/log.ts'
import type { Transactions } from './transactions.ts'

/**
 * The active segment is rolled when this many aborted ranges are in memory, because only those of closed segments can
 * move to files. Otherwise small transactions would reach the in-memory limit before the segment is full.
 */
export const filingPace = { rangesMax: 10_000 } // lower in simulations
/** The maximum number of files that one call writes. */
const filesMax = 10

/**
 * Moves the aborted ranges of some closed segments into files. Call it periodically: one call starts writing the files,
 * and a later call finds them written and drops their ranges from memory.
 */
export function fileAborted (transactions: Transactions, log: Log, out: EffectSink): void {
  const { readableSegments: segments, closedEnd } = log
  const lastStableOffset = transactions.lastStableOffset(transactions.settledEnd)
  const unwritten: SegmentAborted[] = []
  for (const [index, segment] of segments.entries()) {
    const { base } = segment
    const end = segments[index + 1]?.base ?? Infinity
    if (end <= transactions.filedEnd) continue
    if (base === closedEnd && unwritten.length === 0 && transactions.abortedCount >= filingPace.rangesMax) {
      log.endSegment(out)
    }
    if (base >= closedEnd || end > lastStableOffset || unwritten.length === filesMax) break
    // Skip the part whose ranges are in a file already. It can end mid-segment if compaction has merged segments.
    const start = Math.max(base, transactions.filedEnd)
    const ranges = transactions.abortedIn(start, end, Infinity).ranges!
    if (ranges.length > 0 && !segment.hasAborted) unwritten.push({ segment, ranges })
    else if (unwritten.length === 0) transactions.filed(start, end, ranges.length > 0)
  }
  if (unwritten.length > 0) log.saveAborted(unwritten, out)
}
