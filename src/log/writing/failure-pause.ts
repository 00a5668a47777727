/**
 * Keeps a log from accepting appends for a while if its writes keep failing although each repair succeeds. Only a write
 * shows whether the disk works again, and each attempt costs a repair and, for a leader, an election.
 */
import { backOffMs } from '../../base/back-off.ts'

/** This many failures in a row cause no pause. */
const failuresFree = 2
const pause = { firstMs: 2000, msMax: 10_000 }

export class FailurePause {
  #failures = 0
  #endMs: number | undefined

  written (): void {
    this.#failures = 0
  }

  /** Counts a failure that was repaired, and returns whether a pause begins. */
  repaired (): boolean {
    this.#endMs = undefined
    return ++this.#failures > failuresFree
  }

  /** The pause counts from the first call. */
  isOver (nowMs: number): boolean {
    this.#endMs ??= nowMs + backOffMs(pause, this.#failures - failuresFree)
    return nowMs >= this.#endMs
  }
}
