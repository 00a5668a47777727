/**
 * A search by time finds the first remaining message of that time or later, whether it lies in the archive or in the
 * log. `BatchesWereWritten` and `FetchesSkipNothing` judge cold fetches like any other.
 */
import { batchHeaderBytes, recordCountOf } from '../../../src/protocol/record/record-batch.ts'
import { readRecords, timestampOf } from '../../../src/protocol/record/records.ts'
import { committedStartOf } from '../archive/history.ts'
import type { Entry, GroupView } from '../group-view.ts'
import type { Invariant, Violate } from '../invariant.ts'
import type { TimeFound } from '../offset-observations.ts'
import { stableEndOf, visibleIn } from '../offset-view.ts'

export class ColdEqualsLocal implements Invariant {
  readonly #violate: (message: string) => void

  constructor (violate: Violate) {
    this.#violate = message => violate('ColdEqualsLocal', message)
  }

  timeFound (group: GroupView, { who, timestamp, offset, committedOnly, settledEnd }: TimeFound): void {
    const what = `${who}: a search for ${timestamp} gives ${offset}`
    const matches = (entry: Entry): number[] => offsetsSince(entry, timestamp)
    const end = offset >= 0 ? offset : committedOnly ? stableEndOf(group, settledEnd) : settledEnd
    const missed = visibleIn(group, group.removedEnd, end).filter(({ control }) => !control).flatMap(matches)
      .find(other => other >= group.removedEnd && other < end)
    if (missed !== undefined) this.#violate(`${what} instead of ${missed}`)
    if (offset < 0) return
    if (offset < committedStartOf(group, settledEnd)) this.#violate(`${what}, which is deleted`)
    if (!visibleIn(group, offset, offset + 1).flatMap(matches).includes(offset)) {
      this.#violate(`${what}, which is no message of that time or later`)
    }
  }
}

function offsetsSince ({ base, batch }: Entry, timestamp: number): number[] {
  return [...readRecords(batch!.subarray(batchHeaderBytes), recordCountOf(batch!, 0))]
    .filter(record => timestampOf(batch!, 0, record) >= timestamp).map(({ offsetDelta }) => base + offsetDelta)
}
