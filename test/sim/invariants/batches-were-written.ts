/**
 * A producer or a coordinator wrote every batch that a client receives. The exception is one abort marker at an aborted
 * offset, for a reader of committed messages that gets nothing else.
 */
import { entryAt, type GroupView } from '../group-view.ts'
import type { Invariant, Violate } from '../invariant.ts'
import type { FetchSeen } from '../offset-observations.ts'
import { isAbortedAt, isVisible } from '../offset-view.ts'

export class BatchesWereWritten implements Invariant {
  readonly #violate: (message: string) => void

  constructor (violate: Violate) {
    this.#violate = message => violate('BatchesWereWritten', message)
  }

  fetchSeen (group: GroupView, { who, batches, committedOnly }: FetchSeen): void {
    for (const batch of batches) {
      const { base, end, term, crc, producerId, marker } = batch
      const entry = entryAt(group.committed, base)
      if (entry === undefined || !isVisible(batch) || !isVisible(entry) || entry.term !== term) {
        this.#violate(`${who}: got a batch of term ${term} at ${base}, where no such message or marker is committed`)
      } else if (committedOnly && isAbortedAt(group, base)) {
        const isMarker = batches.length === 1 && marker?.isCommit === false && producerId === entry.producerId
        // A repair may take a marker from a replica that has not purged it yet. Clients ignore it.
        const hasReturned = group.hadDamage && marker !== undefined && base < group.cleanTo
        if (!isMarker && !hasReturned) {
          this.#violate(`${who}: reads committed messages, and got the aborted batch at ${base}`)
        }
      } else if (entry.base !== base || entry.end !== end || (entry.crc !== crc && base >= group.cleanTo)) {
        this.#violate(`${who}: the batch at ${base} is not the one that was committed`)
      }
    }
  }
}
