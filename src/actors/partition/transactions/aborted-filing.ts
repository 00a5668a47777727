/**
 * Moves the offset ranges of aborted transactions out of a partition's memory and snapshots, into files beside the
 * segments that they overlap. A partition that runs for months may accumulate millions of ranges.
 *
 * ```
 *  segment    | segment     | segment        | newest
 *  filed      | filed       | an open transaction begins here, and may still be aborted
 *                      5–9           in the files of both
 * ```
 * A file is valid only while the partition's state lists its segment, which happens only after the abort records of all
 * its transactions are committed and durable. Any snapshot that lists the segment is thus newer than those records, so
 * a truncation that removes one of them removes the snapshot too.
 */
import type { EffectSink } from '../../../base/effect.ts'
import type { SegmentAborted } from '../../../storage/log/segments/aborted-files.ts'
import type { Log } from '../../../storage/log/log.ts'
import type { Transactions } from './transactions.ts'

/**
 * The log starts a new segment once this many aborted transactions are tracked in memory, because only those in closed
 * segments can move to files. Small transactions could hit the memory limit long before a segment is full.
 */
export const filingLimits = { rangesMax: 10_000 } // lower in simulations
/** The maximum number of files that one call of {@link fileAborted} writes. */
const filesMax = 10

/**
 * Moves the offset ranges of aborted transactions from memory into files, for a few closed segments at a time. Call it
 * periodically: one call starts writing the files, and a later one frees the memory once they are written.
 */
export function fileAborted (transactions: Transactions, log: Log, out: EffectSink): void {
  const { readableSegments: segments, closedEnd } = log
  const lastStableOffset = transactions.lastStableOffset(transactions.settledEnd)
  const unwritten: SegmentAborted[] = []
  for (const [index, segment] of segments.entries()) {
    const { base } = segment
    const end = segments[index + 1]?.base ?? Infinity
    if (end <= transactions.filedEnd) continue
    if (base === closedEnd && unwritten.length === 0 && transactions.abortedCount >= filingLimits.rangesMax) {
      log.endSegment(out)
    }
    if (base >= closedEnd || end > lastStableOffset || unwritten.length === filesMax) break
    // Aborted transactions below `filedEnd` are saved already. That can be mid-segment if compaction merged segments.
    const start = Math.max(base, transactions.filedEnd)
    const ranges = transactions.abortedIn(start, end, Infinity).ranges!
    if (ranges.length > 0 && !segment.hasAborted) unwritten.push({ segment, ranges })
    else if (unwritten.length === 0) transactions.filed(start, end, ranges.length > 0)
  }
  if (unwritten.length > 0) log.saveAborted(unwritten, out)
}
