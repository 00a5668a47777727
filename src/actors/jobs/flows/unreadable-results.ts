/**
 * Reports job results that cannot be read, so that leadership passes from replica to replica in search of an intact
 * copy (see replica/unreadable-data.ts). A result can be read many times, so a search must sometimes be repeated:
 *
 * - No copy is intact. Leadership returns at once from each replica, and the search ends.
 * - Another leader stays for a while before leadership returns. It may have served the result, so a new search begins.
 * - Leadership returns at once from an intact replica, for another reason. The next periodic search finds it again.
 */
import type { Offset } from '../../../base/ids.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import type { JobParts } from '../job-parts.ts'

const settledMs = 15_000
const searchEveryMs = 600_000

export class UnreadableResults {
  readonly #parts: JobParts<'replica' | 'time'>
  #searchedMs = -Infinity
  #failedMs = -Infinity
  #failedTerm = 0

  constructor (parts: JobParts<'replica' | 'time'>) {
    this.#parts = parts
  }

  report (id: number, segment: number, out: Outbox): void {
    const { replica, time } = this.#parts
    const nowMs = time.now
    const wasAway = replica.term !== this.#failedTerm && nowMs - this.#failedMs > settledMs
    if (wasAway || nowMs - this.#searchedMs > searchEveryMs) this.#searchedMs = nowMs
    this.#failedMs = nowMs
    this.#failedTerm = replica.term
    replica.cannotRead(segment as Offset, out, `result ${id} ${this.#searchedMs}`)
  }
}
