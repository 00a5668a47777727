/**
 * An entry that was appended together with a batch counts exactly if that batch stands behind it: no message ends
 * undelivered, and none is there of a batch whose rest is not.
 */
import type { PendingStore } from '../../../src/storage/pending/store.ts'
import { ControlType } from '../../../src/protocol/record/control-types.ts'
import type { Entry, GroupView, ReplicaView } from '../group-view.ts'
import type { Invariant, Violate } from '../invariant.ts'
import { entriesOf, isJoined } from '../pending-view.ts'

interface Known {
  /** By the joined entry's term and offset: checksum of the batch that its leader has put behind it. */
  readonly behind: Map<string, number>
  /** Committed entries that were looked at. */
  seen: number
  /** Slots that ended with a message that stands, and where that ends. */
  readonly delivered: Array<{ readonly id: number, readonly end: number }>
}

export class JoinedOrNothing implements Invariant {
  readonly #violate: Violate
  readonly #known = new WeakMap<GroupView, Known>()
  /** Joined entries at the end of a log. */
  readonly #last = new WeakMap<ReplicaView, Entry>()
  /** How many of the delivered slots a store was asked about. */
  readonly #requested = new WeakMap<PendingStore, number>()

  constructor (violate: Violate) {
    this.#violate = violate
  }

  appended (group: GroupView, replica: ReplicaView, entry: Entry): void {
    const { behind } = this.#of(group)
    const joined = this.#last.get(replica)
    // The leader is the first who has them, and appends both at once.
    if (joined !== undefined && joined.end === entry.base && !behind.has(keyOf(joined))) {
      behind.set(keyOf(joined), entry.crc)
    }
    if (isJoined(entry)) this.#last.set(replica, entry)
    else this.#last.delete(replica)
  }

  moved (group: GroupView): void {
    const known = this.#of(group)
    const { committed } = group
    for (; known.seen + 1 < committed.length; known.seen++) {
      const entry = committed[known.seen]!
      if (!isJoined(entry)) continue
      const next = committed[known.seen + 1]!
      // The original cluster's run has checked what a backup holds, and a batch beyond the backup never stands.
      const stands = entry.base < group.restoredEnd
        ? next.base < group.restoredEnd && next.term === entry.term
        : known.behind.get(keyOf(entry)) === next.crc
      if (stands !== (next.term === entry.term)) {
        this.#violate(
          'JoinedOrNothing',
          `${group.name}: the entry at ${entry.base} belongs to a batch that ${
            stands ? 'stands' : 'does not stand'
          } behind it, and would be taken for the contrary`
        )
      }
      if (!stands) continue
      for (const { type, id } of entriesOf(entry, next.base)) {
        if (type === ControlType.deliver) known.delivered.push({ id, end: next.end })
      }
    }
  }

  folded (group: GroupView, { broker }: ReplicaView, store: PendingStore): void {
    const { delivered } = this.#of(group)
    let requested = this.#requested.get(store) ?? 0
    for (; requested < delivered.length && delivered[requested]!.end <= store.end; requested++) {
      const { id, end } = delivered[requested]!
      if (store.slots.find(id) !== -1) {
        this.#violate(
          'JoinedOrNothing',
          `${group.name}: broker ${broker} has message ${id} among the pending ones, which was delivered below ${end}`
        )
      }
    }
    this.#requested.set(store, requested)
  }

  #of (group: GroupView): Known {
    let known = this.#known.get(group)
    if (known === undefined) this.#known.set(group, known = { behind: new Map(), seen: 0, delivered: [] })
    return known
  }
}

const keyOf = ({ term, base }: Entry): string => `${term}/${base}`
