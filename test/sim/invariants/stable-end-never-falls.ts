/** A reader of committed messages that stays with a leader sees its stable end rise only. */
import type { Invariant, Violate } from '../invariant.ts'
import type { StableEndSeen } from '../transaction-told.ts'

export class StableEndNeverFalls implements Invariant {
  readonly #violate: Violate
  readonly #seen = new Map<string, StableEndSeen>()

  constructor (violate: Violate) {
    this.#violate = violate
  }

  stableEndSeen (seen: StableEndSeen): void {
    const { reader, place, term, stableEnd } = seen
    const key = `${reader} ${place}`
    const before = this.#seen.get(key)
    if (before?.term === term && stableEnd < before.stableEnd) {
      this.#violate(
        'StableEndNeverFalls',
        `${reader} was told of stable end ${stableEnd} of ${place} in term ${term}, after ${before.stableEnd}`
      )
    }
    this.#seen.set(key, seen)
  }
}
