/** A message group stays in its partition: messages in another one would have no order with those before. */
import type { Invariant, SlotTold, Violate } from '../invariant.ts'

export class SlotsStay implements Invariant {
  readonly #violate: Violate
  readonly #told = new Map<string, SlotTold>()

  constructor (violate: Violate) {
    this.#violate = violate
  }

  slotTold (told: SlotTold): void {
    const { topic, slot, partition, who } = told
    const place = `slot ${slot} of ${topic}`
    if (partition < 0) {
      return this.#violate('SlotsStay', `${who} was told that ${place} has no partition, after it had asked for one`)
    }
    const before = this.#told.get(place)
    if (before === undefined) this.#told.set(place, told)
    else if (before.partition !== partition) {
      this.#violate(
        'SlotsStay',
        `${place} has partition ${partition}, as ${who} was told; ${before.who} was told ${before.partition}`
      )
    }
  }
}
