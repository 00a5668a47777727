/**
 * Every consumer reaches the end, and deleting what was read writes nothing more: a fetch below the end brings a batch,
 * and each deletion in a log removes a message or marker, or is the first request to erase expired ones from the
 * archive. The clients of `sparse.ts` also try both at rest.
 */
import { controlRecordOf } from '../../../src/protocol/record/control-record.ts'
import type { Entry, GroupView, ReplicaView } from '../group-view.ts'
import type { Invariant, Violate } from '../invariant.ts'
import type { FetchSeen, StartTold } from '../offset-observations.ts'
import { visibleIn } from '../offset-view.ts'

function isRequested ({ batch, deletesBefore }: Entry): boolean {
  const record = deletesBefore === undefined ? undefined : batch && controlRecordOf(batch)
  return record !== undefined && 'reason' in record && record.reason === 'request'
}

const startOf = (entries: readonly Entry[]): number => Math.max(0, ...entries.map(entry => entry.deletesBefore ?? 0))

export class ReadersComeToRest implements Invariant {
  readonly #violate: (message: string) => void
  /** Only for logs that clients read. A coordinator repeats its start whenever it needs an empty entry. */
  readonly #checkedFrom = new Map<GroupView, number>()

  constructor (violate: Violate) {
    this.#violate = message => violate('ReadersComeToRest', message)
  }

  fetchSeen (group: GroupView, { who, position, end, seemsAtEnd }: FetchSeen): void {
    if (!this.#checkedFrom.has(group)) {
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

  appended (group: GroupView, { entries }: ReplicaView, entry: Entry): void {
    const { base, deletesBefore } = entry
    if (deletesBefore === undefined || base < (this.#checkedFrom.get(group) ?? Infinity)) return
    const earlier = entries.filter(other => other.base < base && other.deletesBefore !== undefined)
    const from = startOf(isRequested(entry) ? earlier.filter(isRequested) : earlier)
    if (visibleIn(group, from, deletesBefore).length === 0 && !group.uncheckedStarts.has(deletesBefore)) {
      this.#violate(
        `${group.name}: the entry at ${base} deletes no message or marker, from ${from} to ${deletesBefore}`
      )
    }
  }
}
