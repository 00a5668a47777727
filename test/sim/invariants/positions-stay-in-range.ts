/**
 * A position leaves the range only if a later message was removed. That holds for the error of a fetch and for the
 * reported start, with which some clients compare their position.
 */
import type { GroupView } from '../group-view.ts'
import type { Invariant, Violate } from '../invariant.ts'
import type { Asked, StartTold } from '../offset-observations.ts'
import { followsVisible, visibleIn } from '../offset-view.ts'

export class PositionsStayInRange implements Invariant {
  readonly #violate: (message: string) => void

  constructor (violate: Violate) {
    this.#violate = message => violate('PositionsStayInRange', message)
  }

  startTold (group: GroupView, { who, offset }: StartTold): void {
    if (!followsVisible(group, offset) && !group.uncheckedStarts.has(offset)) {
      this.#violate(`${who}: the start ${offset} follows no message or marker`)
    }
  }

  outOfRange (group: GroupView, { who }: Asked, position: number): void {
    if (position > group.committedEnd) return
    if (group.uncheckedStarts.values().some(start => position < start)) return
    if (visibleIn(group, position, group.removedEnd).length === 0) {
      this.#violate(`${who}: ${position} is out of range, though no later message was removed`)
    }
  }
}
