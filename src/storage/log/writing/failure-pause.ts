/**
 * Keeps a log from accepting appends for a while if its writes keep failing although each repair succeeds. Only a write
 * shows whether the disk works again, and each attempt costs a repair and, for a leader, an election.
 */
import { backOffMs } from '../../../base/back-off.ts'

/** Appends are paused only after more than this many consecutive disk failures. */
const failuresFree = 2
const pause = { firstMs: 2000, msMax: 10_000 }

export class FailurePause {
  #failures = 0
  #endMs: number | undefined

  written (): void {
    this.#failures = 0
  }

  /** Counts a disk failure after its repair, and returns whether the log must pause before it accepts appends. */
  repaired (): boolean {
    this.#endMs = undefined
    return ++this.#failures > failuresFree
  }

  /** Whether the log may accept appends again. The pause is timed from the first call after the repair. */
  isOver (nowMs: number): boolean {
    this.#endMs ??= nowMs + backOffMs(pause, this.#failures - failuresFree)
    return nowMs >= this.#endMs
  }
}
