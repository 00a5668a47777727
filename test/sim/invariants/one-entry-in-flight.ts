/**
 * A leader appends no entry for a pending message while another entry for it is not committed. The commit of the first
 * one would free the slot for a third party while the second one is still in flight.
 */
import { ControlType } from '../../../src/protocol/record/control-types.ts'
import type { Entry, GroupView, ReplicaView } from '../group-view.ts'
import type { Invariant, Violate } from '../invariant.ts'
import { readEntries } from '../pending-view.ts'

export class OneEntryInFlight implements Invariant {
  readonly #violate: Violate
  /** By message, the last batch with an entry for it that this replica appended as the leader. */
  readonly #last = new WeakMap<ReplicaView, Map<number, Entry>>()
  /** A job's entries may follow each other closely. */
  readonly #queues = new WeakSet<GroupView>()

  constructor (violate: Violate) {
    this.#violate = violate
  }

  appended (group: GroupView, replica: ReplicaView, entry: Entry): void {
    if (entry.hidden === undefined || this.#queues.has(group)) return
    let last = this.#last.get(replica)
    if (last === undefined) this.#last.set(replica, last = new Map())
    for (const { type, id, tube } of readEntries(entry, entry.base)) {
      if (tube !== '') {
        this.#queues.add(group)
        return
      }
      if (type === ControlType.put || replica.role !== 'leader' || entry.term !== replica.term) continue
      const before = last.get(id)
      last.set(id, entry)
      if (before === entry || before?.term !== entry.term || replica.entryAt(before.base) !== before) continue
      if (before.end <= replica.highWatermark) continue
      const places = `offsets ${before.base} and ${entry.base}`
      this.#violate('OneEntryInFlight', `${group.name}: message ${id} has two entries in flight, at ${places}`)
    }
  }
}
