/** A copy does not start over if all leaders since its start had compacted their logs up to the same `purgeTo`. */
import { compactionOf } from '../compaction-view.ts'
import type { Entry, GroupView, Moving, ReplicaView } from '../group-view.ts'
import type { Invariant, Violate } from '../invariant.ts'

export class CopyEnds implements Invariant {
  readonly #violate: Violate
  /** By term, the `purgeTo` that its leader had reached all along. It is NaN if there is no such offset. */
  readonly #generations = new WeakMap<GroupView, Map<number, number>>()
  /** The term in which a replica's log was last seen empty. */
  readonly #emptyIn = new WeakMap<ReplicaView, number>()

  constructor (violate: Violate) {
    this.#violate = violate
  }

  opened (_group: GroupView, replica: ReplicaView, before: ReplicaView | undefined): void {
    if (before !== undefined && !before.isGone) this.#emptyIn.set(replica, this.#emptyIn.get(before) ?? 0)
  }

  moved (group: GroupView, replica: ReplicaView, before: Moving): void {
    if (replica.entries.length === 0) this.#emptyIn.set(replica, replica.term)
    if (group.cleanTo === 0 || replica.role !== 'leader' || before.role === 'leader') return
    const purgeTo = replica.entries.map(compactionOf).findLast(entry => entry !== undefined)?.purgeTo ?? 0
    this.#generationsOf(group).set(replica.term, replica.log.compaction.cleaned.cleanEnd >= purgeTo ? purgeTo : NaN)
  }

  appended (group: GroupView, { role, term }: ReplicaView, entry: Entry): void {
    const purgeTo = role === 'leader' ? compactionOf(entry)?.purgeTo : undefined
    if (purgeTo !== undefined && purgeTo !== this.#generationsOf(group).get(term)) {
      this.#generationsOf(group).set(term, NaN)
    }
  }

  copyRestarted (group: GroupView, replica: ReplicaView): void {
    const from = this.#emptyIn.get(replica) ?? 0
    const generations = [...group.leaders.keys()].filter(term => term >= from).map(term =>
      this.#generationsOf(group).get(term) ?? NaN
    )
    if (!generations.every(generation => generation === generations[0])) return
    this.#violate(
      'CopyEnds',
      `${group.name}: broker ${replica.broker} starts its copy over, but all leaders since term ${from} were clean ` +
        `up to ${generations[0]}`
    )
  }

  #generationsOf (group: GroupView): Map<number, number> {
    if (!this.#generations.has(group)) this.#generations.set(group, new Map())
    return this.#generations.get(group)!
  }
}
