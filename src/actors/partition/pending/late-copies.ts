/**
 * Recognizes an attempt of a call that arrives after a later attempt, on a connection that its client has given up. A
 * receipt cannot do that for a call that has stored nothing, such as a claim or the resumption of a running tube.
 *
 * Only calls that were retried are remembered, and only in memory: a late copy cannot follow its retry to a new leader.
 */
import { BoundedMap } from '../../../base/collections/bounded.ts'

export class LateCopies {
  /** The latest attempt of each call, in the order of their first retries. */
  readonly latest: Map<string | number, number>

  constructor (callsMax = 10_000) {
    this.latest = new BoundedMap(callsMax)
  }

  /** @param attempt  0 for a call's first attempt, and higher for each retry */
  isLate (call: string | number, attempt: number): boolean {
    if (attempt < (this.latest.get(call) ?? 0)) return true
    if (attempt > 0) this.latest.set(call, attempt)
    return false
  }
}
