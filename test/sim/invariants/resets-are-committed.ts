/**
 * Who begins its log anew is told of members that are committed: it cannot take back what the log that it gets does not
 * hold.
 */
import type { GroupView } from '../group-view.ts'
import type { Invariant, Violate } from '../invariant.ts'
import { configurationsIn } from '../snapshot.ts'

export class ResetsAreCommitted implements Invariant {
  readonly #violate: Violate

  constructor (violate: Violate) {
    this.#violate = violate
  }

  reset (group: GroupView, broker: number, state: Uint8Array): void {
    const { offset } = configurationsIn(state).at(-1)!
    if (offset < group.committedEnd) return
    this.#violate(
      'ResetsAreCommitted',
      `${group.name}: broker ${broker} is told of members that stand at offset ${offset}, and no more than ${group.committedEnd} is committed`
    )
  }
}
