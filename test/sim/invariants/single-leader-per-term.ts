/**
 * Raft's election safety: at most one member leads in a term. A leader that comes back after a restart is another one.
 * After a move between threads it is the same, if its log still has all that it has ever appended.
 */
import type { GroupView, ReplicaView } from '../group-view.ts'
import type { Invariant, Violate } from '../invariant.ts'

export class SingleLeaderPerTerm implements Invariant {
  readonly #violate: Violate
  /** Who led, by the term: the very run of the replica. */
  readonly #leaders = new WeakMap<GroupView, Map<number, ReplicaView>>()

  constructor (violate: Violate) {
    this.#violate = violate
  }

  opened (group: GroupView, replica: ReplicaView, before: ReplicaView | undefined): void {
    if (before?.role !== 'leader' || before.incarnation?.alive !== true) return
    const leaders = this.#leaders.get(group)!
    if (leaders.get(before.term) === before && replica.logEnd === before.logEnd) leaders.set(before.term, replica)
  }

  moved (group: GroupView, replica: ReplicaView): void {
    if (replica.role !== 'leader') return
    let leaders = this.#leaders.get(group)
    if (leaders === undefined) this.#leaders.set(group, leaders = new Map())
    const other = leaders.get(replica.term)
    if (other === undefined) {
      leaders.set(replica.term, replica)
      group.leaders.set(replica.term, replica.broker)
    } else if (other !== replica) {
      this.#violate(
        'SingleLeaderPerTerm',
        other.broker === replica.broker
          ? `${group.name}: broker ${replica.broker} leads again in term ${replica.term} after a restart`
          : `${group.name}: brokers ${other.broker} and ${replica.broker} both lead in term ${replica.term}`
      )
    }
  }
}
