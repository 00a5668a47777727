/** A reader of committed messages that stays with a leader sees its stable end rise only. */
import type { Invariant, Violate } from '../invariant.ts'
import type { LastStableOffsetSeen } from '../transaction-observations.ts'

export class LastStableOffsetNeverFalls implements Invariant {
  readonly #violate: Violate
  readonly #seen = new Map<string, LastStableOffsetSeen>()

  constructor (violate: Violate) {
    this.#violate = violate
  }

  lastStableOffsetSeen (seen: LastStableOffsetSeen): void {
    const { reader, place, term, lastStableOffset } = seen
    const key = `${reader} ${place}`
    const before = this.#seen.get(key)
    if (before?.term === term && lastStableOffset < before.lastStableOffset) {
      this.#violate(
        'LastStableOffsetNeverFalls',
        `${reader} was told of stable end ${lastStableOffset} of ${place} in term ${term}, after ${before.lastStableOffset}`
      )
    }
    this.#seen.set(key, seen)
  }
}
