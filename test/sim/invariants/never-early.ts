/** A message is delivered when it is due by the clock of the leader that delivers it, not a millisecond before. */
import { SlotState } from '../../../src/storage/pending/slots.ts'
import { ControlType } from '../../../src/protocol/record/control-types.ts'
import { baseTimestampOf } from '../../../src/protocol/record/record-batch.ts'
import type { GroupView } from '../group-view.ts'
import type { Invariant, Promises, Violate } from '../invariant.ts'
import { PlainSlots } from '../pending-view.ts'

export class NeverEarly implements Invariant {
  readonly #violate: Violate
  readonly #promises: Promises
  readonly #slots = new WeakMap<GroupView, PlainSlots>()

  constructor (violate: Violate, promises: Promises) {
    this.#violate = violate
    this.#promises = promises
  }

  moved (group: GroupView): void {
    let slots = this.#slots.get(group)
    if (slots === undefined) {
      this.#slots.set(
        group,
        slots = new PlainSlots(({ type, id, entry, slot }) => {
          // A half message is delivered when it is committed.
          if (type !== ControlType.deliver || slot?.state !== SlotState.waiting) return
          // The original cluster's run has judged a restored delivery, by that cluster's clocks.
          if (entry.base < group.restoredEnd) return
          const early = slot.due - baseTimestampOf(entry.hidden!, 0)
          // It may have been due by a clock that was put back before it was written.
          if (early > 0 && slot.due > this.#promises.putBackFromMs(group.leaders.get(entry.term)!)) {
            this.#violate('NeverEarly', `${group.name}: message ${id} was delivered ${early} ms before it was due`)
          }
        })
      )
    }
    slots.follow(group)
  }
}
