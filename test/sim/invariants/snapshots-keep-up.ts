/** A replica of the metadata log that goes on syncing takes snapshots, also if its disk is behind all the time. */
import type { GroupView, Moving, ReplicaView } from '../group-view.ts'
import type { Invariant, Promises, Violate } from '../invariant.ts'

/** A snapshot is overdue when both have passed: the time outlasts a full disk, and the syncs a slow one. */
const dueMsMax = 15_000
const dueSyncsMax = 30

export class SnapshotsKeepUp implements Invariant {
  readonly #violate: Violate
  readonly #promises: Promises
  readonly #due = new WeakMap<ReplicaView, { readonly offset: number, readonly sinceMs: number, syncs: number }>()

  constructor (violate: Violate, promises: Promises) {
    this.#violate = violate
    this.#promises = promises
  }

  moved (group: GroupView, replica: ReplicaView, before: Moving): void {
    if (replica.durableEnd <= before.durableEnd || !group.isMetadata) return
    const { snapshotOffset: offset, rejection } = replica.log
    const { nowMs, metadataChangesMax } = this.#promises
    const changes = Math.min(replica.durableEnd, replica.highWatermark) - offset
    const due = this.#due.get(replica)
    if (changes < 2 * metadataChangesMax || rejection !== undefined) this.#due.delete(replica)
    else if (due?.offset !== offset) this.#due.set(replica, { offset, sinceMs: nowMs(), syncs: 0 })
    else if (++due.syncs > dueSyncsMax && nowMs() - due.sinceMs > dueMsMax) {
      this.#violate('SnapshotsKeepUp', `${group.name}: broker ${replica.broker} has ${changes} changes in no snapshot`)
    }
  }
}
