/**
 * Gathers what a leader reports to the group's coordinator with its saves and checks.
 *
 * A loss whose save fails is reported again, so it may count twice.
 */
import type { LeaderReport } from '../../coordinator/groups/share/messages.ts'
import { shareLimits } from './limits.ts'

const intervalMs = 1000
/** Leaders do not check member ids, so a client could make up any number. */
const fetchersMax = 2000

export class LeaderReports {
  /** The lost offsets that no successful save has reported. */
  lostCount = 0
  #sentLostCount = 0
  readonly #fetchers = new Set<string>()
  #fetchedAt = 0
  #dueAt = 0

  noteFetch (memberId: string, now: number): void {
    if (this.#fetchers.size < fetchersMax) this.#fetchers.add(memberId)
    this.#fetchedAt = now
  }

  /** Returns the report for a request, if one is due. Only saves report losses, as a check's reply may be ignored. */
  take (isSave: boolean, now: number): LeaderReport | undefined {
    const lostCount = this.#sentLostCount = isSave ? this.lostCount : 0
    if (now < this.#dueAt && lostCount === 0) return undefined
    // The save of a renewal must not make a member that fetched long ago look active.
    const fetchers = now - this.#fetchedAt > shareLimits.checkMs ? [] : [...this.#fetchers]
    this.#fetchers.clear()
    this.#dueAt = now + intervalMs
    return { fetchers, lostCount }
  }

  /** Notes that the last request has succeeded. */
  confirm (): void {
    this.lostCount -= this.#sentLostCount
  }
}
