/**
 * Where hidden batches stand near the end of a log, so that readers wait for something that they can see.
 *
 * ```
 *  visible | hidden | visible | hidden        a run: hidden batches, one behind the other
 *                             ^ visibleEnd    where the end of what may be read lies in a run or at its end
 * ```
 * Only what was appended since the log was opened is known, and of that the newest runs. All else counts as visible: a reader then gets a
 * filler at once. The other way round it would wait beside a record.
 */
import type { Offset } from '../base/domain/ids.ts'

const runsMax = 64

export class HiddenRuns {
  /** (start, end) pairs, ascending; ends are exclusive. */
  readonly #runs: number[] = []

  /** A hidden batch was appended. */
  add (baseOffset: Offset, endOffset: Offset): void {
    const runs = this.#runs
    if (runs.at(-1) === baseOffset) runs[runs.length - 1] = endOffset
    else {
      if (runs.length === 2 * runsMax) runs.splice(0, 2)
      runs.push(baseOffset, endOffset)
    }
  }

  /** The log ends here now. */
  truncate (endOffset: Offset): void {
    const runs = this.#runs
    while (runs.length > 0 && runs.at(-2)! >= endOffset) runs.length -= 2
    if (runs.length > 0 && runs.at(-1)! > endOffset) runs[runs.length - 1] = endOffset
  }

  /** Returns the end of the last visible batch below `endOffset`, which is the end of a batch; `endOffset` if that is not known. */
  visibleEnd (endOffset: Offset): Offset {
    const runs = this.#runs
    for (let i = runs.length - 2; i >= 0 && runs[i + 1]! >= endOffset; i -= 2) {
      if (runs[i]! < endOffset) return runs[i] as Offset
    }
    return endOffset
  }
}
