/**
 * A fetch skips no message or marker, except aborted ones for a reader of committed messages, and those that compaction
 * may have removed.
 */
import { recordsOf, referenceOf } from '../compaction-view.ts'
import type { Entry, GroupView } from '../group-view.ts'
import type { Invariant, Violate } from '../invariant.ts'
import type { FetchSeen } from '../offset-observations.ts'
import { isAbortedAt, isVisible, visibleIn } from '../offset-view.ts'

export class FetchesSkipNothing implements Invariant {
  readonly #violate: (message: string) => void

  constructor (violate: Violate) {
    this.#violate = message => violate('FetchesSkipNothing', message)
  }

  fetchSeen (group: GroupView, { who, position, batches, committedOnly }: FetchSeen): void {
    let next = position
    for (const batch of batches) {
      if (batch.end <= next) this.#violate(`${who}: a fetch that has reached ${next} goes back to ${batch.base}`)
      const skipped = visibleIn(group, next, isVisible(batch) ? batch.base : batch.end)
        .find(entry => !(committedOnly && isAbortedAt(group, entry.base)) && !isObsolete(group, entry))
      if (skipped !== undefined) this.#violate(`${who}: a fetch from ${position} skips the batch at ${skipped.base}`)
      next = batch.end
    }
  }
}

function isObsolete (group: GroupView, entry: Entry): boolean {
  if (entry.base >= group.cleanTo) return false
  const table = referenceOf(group, group.start, group.cleanTo)
  return recordsOf(entry).every(({ key, offset }) => table.get(key)?.offset !== offset)
}
