/** Pending messages are written again only to give room back: no more bytes than others have appended. */
import { SlotState } from '../../../src/storage/pending/slots.ts'
import { ControlType } from '../../../src/protocol/record/control-types.ts'
import { hiddenTypeOf } from '../../../src/protocol/record/hidden-batch.ts'
import type { Entry, GroupView } from '../group-view.ts'
import type { Invariant, Violate } from '../invariant.ts'
import { entriesOf } from '../pending-view.ts'

/** Schedules are set with entries of the same type. */
const isRelocation = (entry: Entry): boolean =>
  entry.hidden !== undefined && hiddenTypeOf(entry.hidden, 0) === ControlType.relocated &&
  entriesOf(entry, entry.base).some(({ state }) => state !== SlotState.schedule)

interface Sums {
  /** Committed entries that were counted. */
  seen: number
  relocated: number
  others: number
}

export class RelocationEnds implements Invariant {
  readonly #violate: Violate
  readonly #sums = new WeakMap<GroupView, Sums>()

  constructor (violate: Violate) {
    this.#violate = violate
  }

  moved (group: GroupView): void {
    let sums = this.#sums.get(group)
    if (sums === undefined) this.#sums.set(group, sums = { seen: 0, relocated: 0, others: 0 })
    for (; sums.seen < group.committed.length; sums.seen++) {
      const entry = group.committed[sums.seen]!
      sums[isRelocation(entry) ? 'relocated' : 'others'] += entry.bytes
    }
    if (sums.relocated > sums.others) {
      this.#violate(
        'RelocationEnds',
        `${group.name}: ${sums.relocated} bytes of pending messages were written again, and ${sums.others} bytes are all that was appended`
      )
    }
  }
}
