/**
 * Tracks the hidden batches (control batches that only brokers read) near the end of a log, so that a fetch keeps
 * waiting until there is a batch for the client.
 *
 * ```
 *  visible | hidden | visible | hidden        a run is a sequence of adjacent hidden batches
 *                             ^ visibleEnd    if the readable end lies within a run or at its end
 * ```
 * Only the newest runs since the log was opened are known, and all other batches count as visible. That errs on the
 * safe side: the fetch returns early with a placeholder batch, whereas the opposite error would make it wait although a
 * record is available. The log of a compacted topic also loads its last runs when it is opened, because its clients are
 * told the visible end as the end offset.
 */
import type { Offset } from '../base/domain/ids.ts'
import type { Disk } from '../disk/disk.ts'
import { baseOffsetOf, isHidden, nextOffsetOf } from '../record/record-batch.ts'
import { walkLog } from './replay.ts'
import type { Segment } from './segment.ts'

const runsMax = 64
/**
 * The number of offsets below the high watermark that {@link HiddenRuns.load} searches at most. Each election or
 * compaction entry adds only one hidden offset.
 */
const loadedOffsetsMax = 4 ** 8

export class HiddenRuns {
  /** Ascending (start, end) pairs with exclusive ends. */
  readonly #runs: number[] = []

  /**
   * Finds the hidden batches at the end of the log, back to the last visible batch below the high watermark. Batches
   * can only be read forwards, so each attempt starts further back until it includes a visible one.
   *
   * @throws if a read fails
   */
  static async load (
    disk: Disk,
    directory: string,
    segments: readonly Segment[],
    highWatermark: Offset
  ): Promise<HiddenRuns> {
    const first = segments[0]!.base
    for (let back = 4;; back *= 4) {
      const from = Math.max(first, highWatermark - back) as Offset
      const runs = new HiddenRuns()
      await walkLog(disk, directory, segments, from, batch => {
        if (isHidden(batch, 0)) runs.add(baseOffsetOf(batch, 0) as Offset, nextOffsetOf(batch, 0) as Offset)
      })
      if (runs.visibleEnd(highWatermark) > from || from === first || back === loadedOffsetsMax) return runs
    }
  }

  /** Records that a hidden batch was appended. */
  add (baseOffset: Offset, endOffset: Offset): void {
    const runs = this.#runs
    if (runs.at(-1) === baseOffset) runs[runs.length - 1] = endOffset
    else {
      if (runs.length === 2 * runsMax) runs.splice(0, 2)
      runs.push(baseOffset, endOffset)
    }
  }

  /** Drops the runs, or their parts, at and after `endOffset`. */
  truncate (endOffset: Offset): void {
    const runs = this.#runs
    while (runs.length > 0 && runs.at(-2)! >= endOffset) runs.length -= 2
    if (runs.length > 0 && runs.at(-1)! > endOffset) runs[runs.length - 1] = endOffset
  }

  /**
   * Returns the end of the last visible batch below `endOffset`, which must be a batch boundary. Returns `endOffset` if
   * that is not known.
   */
  visibleEnd (endOffset: Offset): Offset {
    const runs = this.#runs
    for (let i = runs.length - 2; i >= 0 && runs[i + 1]! >= endOffset; i -= 2) {
      if (runs[i]! < endOffset) return runs[i] as Offset
    }
    return endOffset
  }
}
