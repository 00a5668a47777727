/**
 * Every consumer reaches the end, and deleting what was read writes nothing more: a fetch below the end brings a batch,
 * and each deletion in a log removes a message or marker. The clients of `sparse.ts` also try both at rest.
 */
import type { Entry, GroupView, ReplicaView } from '../group-view.ts'
import type { Invariant, Violate } from '../invariant.ts'
import type { FetchSeen, StartTold } from '../offset-observations.ts'
import { visibleIn } from '../offset-view.ts'

export class ReadersComeToRest implements Invariant {
  readonly #violate: (message: string) => void
  /** Only for upgraded logs that clients read. A coordinator repeats its start whenever it needs an empty entry. */
  readonly #checkedFrom = new Map<GroupView, number>()

  constructor (violate: Violate) {
    this.#violate = message => violate('ReadersComeToRest', message)
  }

  fetchSeen (group: GroupView, { who, position, end, seemsAtEnd, isUpgraded }: FetchSeen): void {
    if (isUpgraded && !this.#checkedFrom.has(group)) {
      this.#checkedFrom.set(group, Math.max(...group.replicas.values().map(({ logEnd }) => logEnd)))
    }
    if (seemsAtEnd && position < end) {
      this.#violate(`${who}: a fetch from ${position} brings nothing, though the end is ${end}`)
    }
  }

  recordsDeleted (group: GroupView, { who, offset }: StartTold, before: number): void {
    const [kept] = visibleIn(group, Math.max(offset, group.cleanTo), before)
    if (kept !== undefined) this.#violate(`${who}: a deletion before ${before} leaves the batch at ${kept.base}`)
  }

  appended (group: GroupView, { entries }: ReplicaView, { base, deletesBefore }: Entry): void {
    if (deletesBefore === undefined || base < (this.#checkedFrom.get(group) ?? Infinity)) return
    const from = entries.findLast(entry => entry.base < base && entry.deletesBefore !== undefined)?.deletesBefore ?? 0
    if (visibleIn(group, from, deletesBefore).length === 0 && !group.uncheckedStarts.has(deletesBefore)) {
      this.#violate(
        `${group.name}: the entry at ${base} deletes no message or marker, from ${from} to ${deletesBefore}`
      )
    }
  }
}
