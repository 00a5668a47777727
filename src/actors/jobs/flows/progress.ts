/**
 * The progress that workers report for their reserved jobs. It is kept only in the leader's memory, because logging it
 * would cost a replicated write for each report. Beyond the budget, the oldest reports are evicted.
 */

/** The approximate size of a report's objects. */
const overheadBytes = 200

export class Progress {
  readonly #bytesMax: number
  /** By row, oldest first. The row of a reserved job keeps its number. */
  readonly #reports = new Map<number, Uint8Array>()
  #bytes = 0

  constructor (bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  of (row: number): Uint8Array | undefined {
    return this.#reports.get(row)
  }

  /** @param report  is kept, so it must not be borrowed */
  set (row: number, report: Uint8Array): void {
    this.delete(row)
    this.#reports.set(row, report)
    this.#bytes += overheadBytes + report.length
    if (this.#bytes <= this.#bytesMax) return
    // An eighth is evicted at once, because each iteration of a Map first skips its deleted entries.
    for (const oldest of this.#reports.keys()) {
      if (this.#bytes <= 0.875 * this.#bytesMax) break
      this.delete(oldest)
    }
  }

  delete (row: number): void {
    const report = this.#bytes === 0 ? undefined : this.#reports.get(row)
    if (report === undefined) return
    this.#reports.delete(row)
    this.#bytes -= overheadBytes + report.length
  }

  clear (): void {
    this.#reports.clear()
    this.#bytes = 0
  }
}
