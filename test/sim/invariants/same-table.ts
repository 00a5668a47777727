/**
 * The files of a complete replica give the same keys and values as the original log. A replica is complete once it has
 * committed all that any replica may have compacted. Before that, it may lack a value that a later one supersedes.
 */
import { committedRecords, differenceOf, markersOf, referenceOf, tableOf } from '../compaction-view.ts'
import type { GroupView, ReplicaView } from '../group-view.ts'
import type { Invariant, Violate } from '../invariant.ts'

export class SameTable implements Invariant {
  readonly #violate: Violate
  /** The replicas that hold compacted batches which have not been checked yet. */
  readonly #unchecked = new WeakSet<ReplicaView>()

  constructor (violate: Violate) {
    this.#violate = violate
  }

  rewritten (group: GroupView, replica: ReplicaView): void {
    // A restore also makes gaps in logs that are not compacted.
    if (group.cleanTo > 0) this.#unchecked.add(replica)
  }

  swapped (group: GroupView, replica: ReplicaView): void {
    this.moved(group, replica)
  }

  moved (group: GroupView, replica: ReplicaView): void {
    const { broker, highWatermark: end } = replica
    if (end < group.cleanTo || !this.#unchecked.delete(replica)) return
    const stored = replica.stored.filter(({ base }) => base < end)
    const later = [...markersOf(group.committed)].filter(([, marker]) => marker.base >= end)
    const records = committedRecords(stored, new Map([...later, ...markersOf(stored)]))
    const wrong = differenceOf(tableOf(records, group.start, end), referenceOf(group, group.start, end))
    if (wrong !== undefined) this.#violate('SameTable', `${group.name}: below ${end} on broker ${broker}, ${wrong}`)
  }
}
