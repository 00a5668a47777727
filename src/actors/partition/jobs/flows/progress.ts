/**
 * The progress that workers report for their reserved jobs. It is kept only in the leader's memory, because logging it
 * would cost a replicated write for each report. Beyond the budget, the oldest reports are evicted.
 */
import { assert } from '../../../../base/assert.ts'

/** The approximate memory that a progress report takes in addition to its payload. */
const overheadBytes = 200

export class Progress {
  readonly #bytesMax: () => number
  /** Each job's latest report, oldest first. The key is the job's index in the store, which is fixed while reserved. */
  readonly #reports = new Map<number, Uint8Array>()
  #bytes = 0

  constructor (bytesMax: () => number) {
    this.#bytesMax = bytesMax
  }

  of (slot: number): Uint8Array | undefined {
    const report = this.#reports.get(slot)
    return report?.length === 0 ? undefined : report
  }

  /** Whether the job has any report, even the empty one that only marks its start. */
  has (slot: number): boolean {
    return this.#reports.has(slot)
  }

  /** Stores a job's progress. `report` is not copied, so it must not point into a buffer that will be reused. */
  set (slot: number, report: Uint8Array): void {
    this.delete(slot)
    this.#reports.set(slot, report)
    this.#bytes += overheadBytes + report.length
    const bytesMax = this.#bytesMax()
    if (this.#bytes <= bytesMax) return
    // Free an eighth of the budget at once. Evicting one report per call would be slow, because each new Map iterator
    // has to step over the keys that were deleted before.
    for (const oldest of this.#reports.keys()) {
      if (this.#bytes <= 0.875 * bytesMax) break
      this.delete(oldest)
    }
  }

  delete (slot: number): void {
    const report = this.#bytes === 0 ? undefined : this.#reports.get(slot)
    if (report === undefined) return
    this.#reports.delete(slot)
    this.#bytes -= overheadBytes + report.length
  }

  clear (): void {
    this.#reports.clear()
    this.#bytes = 0
  }

  checkInvariants (isReserved: (slot: number) => boolean): void {
    const bytes = this.#reports.values().reduce((sum, { length }) => sum + overheadBytes + length, 0)
    assert(this.#bytes === bytes, 'the reports are counted')
    assert(this.#reports.keys().every(isReserved), 'only a reserved job has progress')
  }
}
