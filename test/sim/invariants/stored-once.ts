/**
 * A batch that is sent again is stored once: it gets the offsets that it got before. And no two pending messages have
 * the same idempotency key.
 */
import { SlotState } from '../../../src/storage/pending/slots.ts'
import type { PutResponse } from '../delayed-observations.ts'
import type { GroupView } from '../group-view.ts'
import type { Invariant, Violate } from '../invariant.ts'
import { type PlainSlot, PlainSlots } from '../pending-view.ts'

/** A replacement takes its id only when it is resolved. */
const ownsId = (slot: PlainSlot | undefined): boolean =>
  slot !== undefined && slot.ownId !== '' && slot.state !== SlotState.condition && slot.state !== SlotState.open

export class StoredOnce implements Invariant {
  readonly #violate: Violate
  /** By producer and sequence. */
  readonly #offsets = new Map<string, number>()
  readonly #slots = new WeakMap<GroupView, PlainSlots>()

  constructor (violate: Violate) {
    this.#violate = violate
  }

  putResponse ({ place, producerId, baseSequence, baseOffset }: PutResponse): void {
    const key = `${place} ${producerId} ${baseSequence}`
    const before = this.#offsets.get(key)
    if (before === undefined) this.#offsets.set(key, baseOffset)
    else if (before !== baseOffset) {
      this.#violate(
        'StoredOnce',
        `${place}: the batch at sequence ${baseSequence} of producer ${producerId} was stored at offset ${before}, and then at ${baseOffset}`
      )
    }
  }

  moved (group: GroupView): void {
    let slots = this.#slots.get(group)
    if (slots === undefined) {
      const known = slots = new PlainSlots(({ id, slot: before, after }) => {
        if (!ownsId(after) || ownsId(before)) return
        const { ownId, tube } = after!
        for (const [other, slot] of known.slots) {
          if (ownsId(slot) && slot.ownId === ownId && slot.tube === tube) {
            this.#violate(
              'StoredOnce',
              `${group.name}: messages ${other} and ${id} are pending, and have the same own id ${ownId}`
            )
          }
        }
      })
      this.#slots.set(group, slots)
    }
    slots.follow(group)
  }
}
