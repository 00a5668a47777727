/** A replica whose log has lost entries that it had called durable starts with log loss, and so does not vote. */
import type { GroupView, ReplicaView } from '../group-view.ts'
import type { Invariant, Violate } from '../invariant.ts'

export class LossIsKnown implements Invariant {
  readonly #violate: Violate
  /** For each log that has no replica yet, how far it was durable before it was opened. */
  readonly #promised = new WeakMap<ReplicaView, number>()

  constructor (violate: Violate) {
    this.#violate = violate
  }

  opened (_group: GroupView, replica: ReplicaView, before: ReplicaView | undefined): void {
    if (before === undefined || before.isGone) return
    this.#promised.set(replica, this.#promised.get(before) ?? Math.min(before.durableEnd, before.cutFrom))
  }

  started (group: GroupView, replica: ReplicaView, hasLogLoss: boolean): void {
    const end = this.#promised.get(replica) ?? 0
    this.#promised.delete(replica)
    if (hasLogLoss || replica.logEnd >= end) return
    this.#violate(
      'LossIsKnown',
      `${group.name}: broker ${replica.broker} has lost offsets ${replica.logEnd} to ${end - 1}, and may vote`
    )
  }
}
