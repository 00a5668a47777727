/**
 * The messages of a partition that have the same time and priority are delivered in the order in which they were
 * stored. Among those of one delivery, the smallest priority goes first.
 */
import { SlotState } from '../../../src/storage/pending/slots.ts'
import { ControlType } from '../../../src/protocol/record/control-types.ts'
import type { GroupView } from '../group-view.ts'
import type { Invariant, Promises, Violate } from '../invariant.ts'
import { CommittedSlots, type Counted } from '../pending-view.ts'

/** The column holds the priority plus 1, or 0 for the default. */
const priorityOf = ({ slot }: Counted): number => slot!.priority === 0 ? 1024 : slot!.priority - 1

export class DeliveredInOrder implements Invariant {
  readonly #violate: Violate
  readonly #promises: Promises
  readonly #slots = new CommittedSlots((group, counted) => this.#check(group, counted))
  /** By partition, time and priority, the last message that was delivered. */
  readonly #last = new Map<string, number>()
  /** Messages that others may have passed, because they got their time later. */
  readonly #rescheduled = new Set<string>()
  /** Idempotency keys that a condition has named, which holds their messages back. */
  readonly #named = new Set<string>()
  #previous: Counted | undefined

  constructor (violate: Violate, promises: Promises) {
    this.#violate = violate
    this.#promises = promises
  }

  moved (group: GroupView): void {
    this.#slots.follow(group)
  }

  #check ({ name }: GroupView, counted: Counted): void {
    const { type, id, slot, state, ownId, optional, entry } = counted
    if (type === ControlType.put && (optional.target !== undefined || state === SlotState.condition)) {
      this.#named.add(optional.target ?? ownId).add(ownId)
    }
    if (type === ControlType.change || type === ControlType.commit) this.#rescheduled.add(`${name}/${id}`)
    if (type !== ControlType.deliver || slot?.state !== SlotState.waiting) return
    const previous = this.#previous
    this.#previous = counted
    if (previous?.entry === entry && priorityOf(previous) > priorityOf(counted)) {
      this.#violate(
        'DeliveredInOrder',
        `${name}: message ${id} is delivered after ${previous.id}, which is less urgent`
      )
    }
    if (this.#rescheduled.has(`${name}/${id}`) || (slot.ownId !== '' && this.#named.has(slot.ownId))) return
    const key = `${name}/${slot.due}/${slot.priority}`
    const last = this.#last.get(key) ?? -1
    this.#last.set(key, id)
    // A body that cannot be read does not hold up the messages behind it.
    if (id > last || this.#promises.hasIoFailed()) return
    this.#violate('DeliveredInOrder', `${name}: message ${id} is delivered after ${last}, which has the same time`)
  }
}
