/**
 * The end offset and the last stable offset follow a message or marker. They never fall, because they cover all that
 * the replica had settled when it was asked, and ListOffsets covers all that earlier leaders committed.
 */
import type { GroupView } from '../group-view.ts'
import type { Invariant, Violate } from '../invariant.ts'
import type { EndTold } from '../offset-observations.ts'
import { followsVisible, stableEndOf, visibleEndOf } from '../offset-view.ts'

export class EndsAreVisible implements Invariant {
  readonly #violate: (message: string) => void

  constructor (violate: Violate) {
    this.#violate = message => violate('EndsAreVisible', message)
  }

  endTold (group: GroupView, told: EndTold): void {
    const { who, offset, isStable, position } = told
    const what = `${who}: the ${isStable ? 'last stable' : 'end'} offset ${offset}`
    // A client that stands in the last hidden run is told its own position.
    if (offset !== position && !followsVisible(group, offset)) {
      this.#violate(`${what} follows no message or marker; the last one ends at ${visibleEndOf(group, offset)}`)
    }
    const end = coveredEndOf(group, told)
    const lowest = visibleEndOf(group, isStable ? stableEndOf(group, end) : end)
    // A replica that is behind may stand among batches that compaction has removed.
    const isCurrent = told.isEstablished && end > group.compactedAt
    if (offset < lowest && (isCurrent || lowest > group.cleanTo)) this.#violate(`${what} has fallen from ${lowest}`)
  }
}

function coveredEndOf (
  { committed, committedIn }: GroupView,
  { term, settledEnd, position, isStable }: EndTold
): number {
  // These offsets wait for the replica's own disk.
  if (position !== undefined || isStable) return settledEnd
  return Math.max(settledEnd, committed[committedIn.findLastIndex(inTerm => inTerm < term)]?.end ?? 0)
}
