/**
 * Reports job results that cannot be read, so that leadership passes from replica to replica in search of an intact
 * copy (see replica/unreadable-data.ts). A result can be read many times, so a search must sometimes be repeated:
 *
 * - If no copy is intact, each replica gives up leadership at once, and the search ends.
 * - If another replica leads for a while, it may have served the result, so the next failure here starts a new search.
 * - If an intact replica loses leadership at once for another reason, the next periodic search finds it again.
 *
 * Without an intact copy, reads fail until the result expires. Reads that are several seconds apart can then keep
 * changing the leader.
 */
import type { Offset } from '../../../../base/ids.ts'
import type { Outbox } from '../../../../runtime/actor.ts'
import type { JobDependencies } from '../job-dependencies.ts'

const settledMs = 15_000
const searchEveryMs = 600_000

export class UnreadableResults {
  readonly #dependencies: JobDependencies<'replica' | 'time'>
  #searchedMs = -Infinity
  #failedMs = -Infinity
  #failedTerm = 0

  constructor (dependencies: JobDependencies<'replica' | 'time'>) {
    this.#dependencies = dependencies
  }

  report (id: number, segment: number, out: Outbox): void {
    const { replica, time } = this.#dependencies
    const nowMs = time.now
    const wasAway = replica.term !== this.#failedTerm && nowMs - this.#failedMs > settledMs
    if (wasAway || nowMs - this.#searchedMs > searchEveryMs) this.#searchedMs = nowMs
    this.#failedMs = nowMs
    this.#failedTerm = replica.term
    replica.cannotRead(segment as Offset, out, `result ${id} ${this.#searchedMs}`)
  }
}
