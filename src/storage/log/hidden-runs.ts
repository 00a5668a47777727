/**
 * An index of a log's hidden batches, which are the control batches that only brokers read. It tells where the batches
 * that clients can see end, and lets a fetch skip the others without reading them.
 *
 * ```
 *  visible | hidden | visible | hidden        a run is a sequence of adjacent hidden batches
 *                             ^ visibleEnd    of every offset within the run or at its end
 * ```
 * The end offsets reported to clients (high watermark and last stable offset) exclude trailing hidden batches, so the
 * index keeps every run in which those offsets may still fall. Of the older runs it keeps the newest and the longest.
 * An offset in a dropped run counts as visible, which only makes a fetch slower.
 */
import { assert } from '../../base/assert.ts'
import { partitionPoint } from '../../base/collections/partition-point.ts'
import type { Offset } from '../../base/ids.ts'
import type { HiddenRun } from '../../protocol/record/control-record.ts'

/** How many of the newest and of the longest ranges of internal batches are kept when the index is pruned. */
export const keptRuns = { newest: 64, longest: 256 } // lower in simulations, whose logs are short
/** Ranges of internal batches up to this many offsets are not checkpointed: a fetch scans them in milliseconds. */
const shortRunMax = 10_000

export class HiddenRuns {
  /** The offset ranges of broker-only batches, in ascending (start, exclusive end) pairs with gaps between them. */
  #runs: number[] = []
  #prunedCount = 0
  /** The index knows all broker-only batches from this offset on. It may lack earlier ones. */
  completeFrom = 0

  get count (): number {
    return this.#runs.length / 2
  }

  /** Whether the index has doubled since it was last pruned. Waiting that long keeps the amortized cost low. */
  get needsPruning (): boolean {
    return this.count > 2 * Math.max(this.#prunedCount, keptRuns.newest + keptRuns.longest)
  }

  /** Returns the longest range of internal batches above `logStart`, if it is worth saving in the checkpoint. */
  longest (logStart: number): HiddenRun | undefined {
    const runs = this.#runs
    let longest: HiddenRun | undefined
    for (let i = 0, length = shortRunMax; i < runs.length; i += 2) {
      const start = Math.max(logStart, runs[i]!)
      if (runs[i + 1]! - start <= length) continue
      longest = { start, end: runs[i + 1]! }
      length = longest.end - start
    }
    return longest
  }

  /** Records that `[start, end)` holds only batches that are hidden from clients. */
  add (start: number, end: number): void {
    const runs = this.#runs
    if (start >= end) return
    const first = this.#reaching(start)
    let next = first
    while (next < runs.length && runs[next]! <= end) next += 2
    if (first === runs.length) runs.push(start, end)
    else if (next === first) runs.splice(first, 0, start, end)
    else {
      runs[first] = Math.min(start, runs[first]!)
      runs[first + 1] = Math.max(end, runs[next - 1]!)
      if (next > first + 2) runs.splice(first + 2, next - first - 2)
    }
  }

  /** Forgets all broker-only batches at and after `end`, because the log was truncated there. */
  truncate (end: number): void {
    const runs = this.#runs
    while (runs.length > 0 && runs.at(-2)! >= end) runs.length -= 2
    if (runs.length > 0 && runs.at(-1)! > end) runs[runs.length - 1] = end
    this.completeFrom = Math.min(this.completeFrom, end)
  }

  /**
   * Limits the index's size by dropping ranges of broker-only batches, except the newest and the longest.
   *
   * @param logStart  ranges below this offset are no longer needed
   * @param keptFrom the results of {@link visibleEnd} must stay the same from this offset on
   * @param pinned  further offsets for which the results of {@link visibleEnd} must stay the same
   */
  prune (logStart: number, keptFrom: number, pinned: readonly number[]): void {
    const runs = this.#runs
    const newest = Math.min(this.#reaching(keptFrom), runs.length - 2 * keptRuns.newest)
    const older: number[] = []
    for (let i = this.#reaching(logStart); i < newest; i += 2) older.push(i)
    older.sort((a, b) => (runs[b + 1]! - runs[b]!) - (runs[a + 1]! - runs[a]!))
    const kept = new Set([...older.slice(0, keptRuns.longest), ...pinned.map(offset => this.#reaching(offset))])
    this.#runs = []
    for (let i = 0; i < runs.length; i += 2) {
      if (i >= newest || kept.has(i)) this.#runs.push(runs[i]!, runs[i + 1]!)
      else this.completeFrom = Math.max(this.completeFrom, runs[i + 1]!)
    }
    this.#prunedCount = this.count
  }

  /** Returns `end`, moved back over any broker-only batches that are known to lie directly before it. */
  visibleEnd (end: number): Offset {
    const i = this.#reaching(end)
    return (i < this.#runs.length ? Math.min(end, this.#runs[i]!) : end) as Offset
  }

  /** Returns `offset`, moved forward past any known internal batches, which clients never see. */
  skip (offset: number): Offset {
    const i = this.#reaching(offset)
    return (i < this.#runs.length && this.#runs[i]! <= offset ? this.#runs[i + 1] : offset) as Offset
  }

  checkInvariants (logEndOffset: number): void {
    const runs = this.#runs
    assert(runs.every((offset, i) => i === 0 || offset > runs[i - 1]!), 'runs ascend, are not empty, and have gaps')
    assert(runs.length % 2 === 0 && (runs.at(-1) ?? 0) <= logEndOffset, 'every run ends in the log')
  }

  /** Returns the index in `#runs` of the first range that ends at or after `offset`, or `#runs.length` if none does. */
  #reaching (offset: number): number {
    const runs = this.#runs
    return 2 * partitionPoint(runs.length >>> 1, index => runs[2 * index + 1]! < offset)
  }
}
