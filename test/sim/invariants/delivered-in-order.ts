/** The messages of a partition that are due at the same time are delivered in the order in which they were stored. */
import { RowState } from '../../../src/pending/rows.ts'
import { ControlType } from '../../../src/record/control-types.ts'
import type { GroupView } from '../group-view.ts'
import type { Invariant, Promises, Violate } from '../invariant.ts'
import { CommittedRows, type Counted } from '../pending-view.ts'

export class DeliveredInOrder implements Invariant {
  readonly #violate: Violate
  readonly #promises: Promises
  readonly #rows = new CommittedRows((group, counted) => this.#check(group, counted))
  /** By partition and time, the last message that was delivered. */
  readonly #last = new Map<string, number>()
  /** Messages that were given another time, which others may have passed by then. */
  readonly #rescheduled = new Set<string>()

  constructor (violate: Violate, promises: Promises) {
    this.#violate = violate
    this.#promises = promises
  }

  moved (group: GroupView): void {
    this.#rows.follow(group)
  }

  #check ({ name }: GroupView, { type, id, row }: Counted): void {
    if (row?.state !== RowState.waiting) return
    if (type === ControlType.change) this.#rescheduled.add(`${name}/${id}`)
    if (type !== ControlType.deliver || this.#rescheduled.has(`${name}/${id}`)) return
    const key = `${name}/${row.due}`
    const last = this.#last.get(key) ?? -1
    this.#last.set(key, id)
    // A body that cannot be read does not hold up the messages behind it.
    if (id > last || this.#promises.hasIoFailed()) return
    this.#violate('DeliveredInOrder', `${name}: message ${id} is delivered after ${last}, which has the same time`)
  }
}
