/** A message group stays in its partition: messages in another one would have no order with those before. */
import type { Invariant, SlotObservation, Violate } from '../invariant.ts'

export class SlotsStay implements Invariant {
  readonly #violate: Violate
  readonly #observed = new Map<string, SlotObservation>()

  constructor (violate: Violate) {
    this.#violate = violate
  }

  slotObserved (observed: SlotObservation): void {
    const { topic, slot, partition, who } = observed
    const place = `slot ${slot} of ${topic}`
    if (partition < 0) {
      return this.#violate('SlotsStay', `${who} was told that ${place} has no partition, after it had asked for one`)
    }
    const before = this.#observed.get(place)
    if (before === undefined) this.#observed.set(place, observed)
    else if (before.partition !== partition) {
      this.#violate(
        'SlotsStay',
        `${place} has partition ${partition}, as ${who} was told; ${before.who} was told ${before.partition}`
      )
    }
  }
}
