/**
 * Purging never makes an intact member give up its log. A member is intact from the time it holds all that may have
 * been purged, until it loses its files or a leader writes a compaction entry for a group without it.
 */
import type { MemberId } from '../../../src/base/ids.ts'
import { membersOf } from '../../../src/replication/raft/configuration.ts'
import { compactionOf } from '../compaction-view.ts'
import { type Entry, entryAt, type GroupView, type ReplicaView } from '../group-view.ts'
import type { Invariant, Violate } from '../invariant.ts'

export class VotersKeepTheirLogs implements Invariant {
  readonly #violate: Violate
  readonly #intact = new WeakSet<ReplicaView>()
  /** The newest compaction entry in each replica's log. */
  readonly #newest = new WeakMap<ReplicaView, Entry>()

  constructor (violate: Violate) {
    this.#violate = violate
  }

  opened (group: GroupView, replica: ReplicaView, before: ReplicaView | undefined): void {
    const wasIntact = before !== undefined && !before.isGone && this.#intact.has(before)
    if (wasIntact || group.purgeTo === 0) this.#intact.add(replica)
  }

  appended (group: GroupView, replica: ReplicaView, entry: Entry): void {
    if (compactionOf(entry) === undefined) return
    this.#newest.set(replica, entry)
    if (replica.role !== 'leader') return
    const members = membersOf(replica.configurations.at(-1)!.configuration)
    for (const other of group.replicas.values()) {
      if (other !== replica && !members.includes(other.broker as MemberId)) this.#intact.delete(other)
    }
  }

  moved (group: GroupView, replica: ReplicaView): void {
    const entry = this.#newest.get(replica)
    if (entry === undefined || this.#intact.has(replica) || entry.end > replica.durableEnd) return
    const isCommitted = entryAt(group.committed, entry.base)?.term === entry.term
    if (isCommitted && compactionOf(entry)!.cleanTo >= group.purgeTo) this.#intact.add(replica)
  }

  copyRestarted (group: GroupView, replica: ReplicaView): void {
    if (!this.#intact.has(replica)) return
    this.#violate(
      'VotersKeepTheirLogs',
      `${group.name}: broker ${replica.broker} is an intact member, and gives up its log that ends at ${replica.logEnd}`
    )
  }
}
