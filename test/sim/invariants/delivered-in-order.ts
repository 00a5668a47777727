/**
 * The messages of a partition that have the same time and priority are delivered in the order in which they were
 * stored. Among those of one delivery, the smallest priority goes first.
 */
import { RowState } from '../../../src/storage/pending/rows.ts'
import { ControlType } from '../../../src/protocol/record/control-types.ts'
import type { GroupView } from '../group-view.ts'
import type { Invariant, Promises, Violate } from '../invariant.ts'
import { CommittedRows, type Counted } from '../pending-view.ts'

/** The column holds the priority plus 1, or 0 for the default. */
const priorityOf = ({ row }: Counted): number => row!.priority === 0 ? 1024 : row!.priority - 1

export class DeliveredInOrder implements Invariant {
  readonly #violate: Violate
  readonly #promises: Promises
  readonly #rows = new CommittedRows((group, counted) => this.#check(group, counted))
  /** By partition, time and priority, the last message that was delivered. */
  readonly #last = new Map<string, number>()
  /** Messages that others may have passed, because they got their time later. */
  readonly #rescheduled = new Set<string>()
  /** Own ids that a signal has named, which holds their messages back. */
  readonly #named = new Set<string>()
  #previous: Counted | undefined

  constructor (violate: Violate, promises: Promises) {
    this.#violate = violate
    this.#promises = promises
  }

  moved (group: GroupView): void {
    this.#rows.follow(group)
  }

  #check ({ name }: GroupView, counted: Counted): void {
    const { type, id, row, state, ownId, optional, entry } = counted
    if (type === ControlType.put && (optional.target !== undefined || state === RowState.signal)) {
      this.#named.add(optional.target ?? ownId).add(ownId)
    }
    if (type === ControlType.change || type === ControlType.commit) this.#rescheduled.add(`${name}/${id}`)
    if (type !== ControlType.deliver || row?.state !== RowState.waiting) return
    const previous = this.#previous
    this.#previous = counted
    if (previous?.entry === entry && priorityOf(previous) > priorityOf(counted)) {
      this.#violate(
        'DeliveredInOrder',
        `${name}: message ${id} is delivered after ${previous.id}, which is less urgent`
      )
    }
    if (this.#rescheduled.has(`${name}/${id}`) || (row.ownId !== '' && this.#named.has(row.ownId))) return
    const key = `${name}/${row.due}/${row.priority}`
    const last = this.#last.get(key) ?? -1
    this.#last.set(key, id)
    // A body that cannot be read does not hold up the messages behind it.
    if (id > last || this.#promises.hasIoFailed()) return
    this.#violate('DeliveredInOrder', `${name}: message ${id} is delivered after ${last}, which has the same time`)
  }
}
