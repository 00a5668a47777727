/** Counts what a leader appends, and hands the sums over once a turn: metrics in shared memory are too slow to be updated by each request. */
export interface AppendMetrics {
  /** As leader, in one turn. */
  appended(batches: number, records: number, bytes: number): void
  duplicate(): void
  /** Messages were left out that the topic has already. */
  repeated(records: number): void
}

export class AppendCounts {
  readonly #metrics: AppendMetrics
  #batches = 0
  #records = 0
  #bytes = 0

  constructor (metrics: AppendMetrics) {
    this.#metrics = metrics
  }

  add (records: number, bytes: number): void {
    this.#batches++
    this.#records += records
    this.#bytes += bytes
  }

  endTurn (): void {
    if (this.#batches === 0) return
    this.#metrics.appended(this.#batches, this.#records, this.#bytes)
    this.#batches = this.#records = this.#bytes = 0
  }
}
