/**
 * A replica that joins the in-sync set has on its disk what was committed when it came back. It is back when its leader
 * first hears from it, or of it, after it was reported down. A new leader may begin with the set that it has inherited.
 */
import type { GroupView, ReplicaView } from '../group-view.ts'
import type { Invariant, Violate } from '../invariant.ts'

/** What a leader has seen in one term. */
interface Leadership {
  readonly term: number
  inSync: readonly number[] | undefined
  readonly away: Set<number>
  /** The end that each member must hold before it joins. */
  readonly owed: Map<number, number>
}

export class InSyncIsTrue implements Invariant {
  readonly #violate: Violate
  readonly #leaderships = new WeakMap<ReplicaView, Leadership>()
  /** The most that each replica has ever held, since an acknowledgement can outlive the log that it speaks of. */
  readonly #held = new WeakMap<ReplicaView, number>()

  constructor (violate: Violate) {
    this.#violate = violate
  }

  opened (_group: GroupView, replica: ReplicaView, before: ReplicaView | undefined): void {
    this.#held.set(replica, Math.max(replica.durableEnd, (before && this.#held.get(before)) ?? 0))
  }

  moved (_group: GroupView, replica: ReplicaView): void {
    if (replica.durableEnd > this.#held.get(replica)!) this.#held.set(replica, replica.durableEnd)
  }

  memberSeen (leader: ReplicaView, member: number, isUp: boolean): void {
    const { away, owed } = this.#leadershipOf(leader)
    if (!isUp) away.add(member)
    else if (away.delete(member)) owed.set(member, leader.highWatermark)
  }

  inSyncTold (group: GroupView, leader: ReplicaView, members: readonly number[]): void {
    const leadership = this.#leadershipOf(leader)
    const { inSync, owed } = leadership
    leadership.inSync = members
    for (const [member, replica] of group.replicas) {
      if (!members.includes(member)) {
        if (inSync?.includes(member) !== false) owed.set(member, leader.highWatermark)
      } else if (inSync?.includes(member) === false && replica !== leader) {
        const [held, end] = [this.#held.get(replica)!, owed.get(member) ?? 0]
        if (held >= end) continue
        this.#violate(
          'InSyncIsTrue',
          `${group.name}: broker ${leader.broker} calls broker ${member} in sync, which holds ${held} of ${end} offsets`
        )
      }
    }
  }

  #leadershipOf (leader: ReplicaView): Leadership {
    let leadership = this.#leaderships.get(leader)
    if (leadership?.term !== leader.term) {
      leadership = { term: leader.term, inSync: undefined, away: new Set(), owed: new Map() }
      this.#leaderships.set(leader, leadership)
    }
    return leadership
  }
}
