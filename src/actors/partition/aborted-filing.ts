/**
 * Moves aborted ranges out of a partition's memory and snapshots, into files beside the segments that they touch: a partition that lives for
 * months may see millions.
 *
 * ```
 *  segment    | segment     | segment        | newest
 *  filed      | filed       | an open transaction begins here, and may still be aborted
 *                      5–9           in the files of both
 * ```
 * A file counts because the state names its segment. All markers in it were settled then, so they lie below each snapshot that names it, and a
 * cut that takes one of them takes these snapshots too.
 */
import type { EffectSink } from '../../base/effect.ts'
import type { SegmentAborted } from '../../log/aborted-files.ts'
import type { Log } from '../../log/log.ts'
import type { Transactions } from './transactions.ts'

/** With so many ranges in memory the newest segment ends, or small transactions would reach the limit before it is full. */
export const filingPace = { rangesMax: 10_000 } // less in simulations
/** Files that are written at a time. */
const filesMax = 10

/** Goes on with it. Call it now and then: what one call asks for is there at a later one. */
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
    const ranges = transactions.abortedIn(base, end, Infinity).ranges!
    if (ranges.length > 0 && !segment.hasAborted) unwritten.push({ segment, ranges })
    else if (unwritten.length === 0) transactions.filed(base, end, ranges.length > 0)
  }
  if (unwritten.length > 0) log.saveAborted(unwritten, out)
}
