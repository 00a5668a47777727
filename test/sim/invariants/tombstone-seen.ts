/**
 * A consumer that reads a compacted partition within `delete.retention.ms` ends with the right table. A slower one may
 * keep deleted keys, but has the right value for all others.
 */
import { differenceOf, referenceOf, tableOf, type TableRead } from '../compaction-view.ts'
import type { GroupView } from '../group-view.ts'
import type { Invariant, Violate } from '../invariant.ts'

export class TombstoneSeen implements Invariant {
  readonly #violate: Violate

  constructor (violate: Violate) {
    this.#violate = violate
  }

  tableRead (group: GroupView, { who, from, end, records, isTimely }: TableRead): void {
    const start = Math.max(from, group.start)
    const found = tableOf(records, start, end)
    const right = referenceOf(group, start, end)
    const wrong = isTimely ? differenceOf(found, right) : differenceOf(found, right, right.keys())
    if (wrong !== undefined) this.#violate('TombstoneSeen', `${group.name}: ${who} has read up to ${end}, and ${wrong}`)
  }
}
