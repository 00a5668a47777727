/**
 * Clients diverge only if entries were lost. One that stands after a committed entry, hidden or not, is never told that
 * the entry's epoch ended earlier.
 */
import { entryAt, type GroupView } from '../group-view.ts'
import type { Invariant, Violate } from '../invariant.ts'
import type { EpochEndTold } from '../offset-observations.ts'

export class NoFalseDivergence implements Invariant {
  readonly #violate: (message: string) => void

  constructor (violate: Violate) {
    this.#violate = message => violate('NoFalseDivergence', message)
  }

  epochEndTold ({ committed, committedIn }: GroupView, told: EpochEndTold): void {
    const { who, term, settledEnd, epoch, endOffset, position } = told
    // A replica need not have what was committed after its term, or after it was asked.
    const known = committed.filter(({ end }, index) => end <= settledEnd || committedIn[index]! < term)
    if (position === undefined) {
      const end = known.findLast(entry => entry.term <= epoch)?.end ?? -1
      if (endOffset < end) this.#violate(`${who}: epoch ${epoch} ends at ${end}, and not at ${endOffset}`)
    } else if (entryAt(known, position - 1)?.term === epoch) {
      this.#violate(`${who}: a fetch from ${position} in epoch ${epoch} diverges, though that is committed`)
    }
  }
}
