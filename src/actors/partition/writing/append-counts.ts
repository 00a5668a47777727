/**
 * Counts a leader's appends and reports the sums once per event loop turn, because metrics in shared memory are too
 * slow to update for every request.
 */
export interface AppendMetrics {
  /** Reports the totals that the leader appended in one event loop turn. */
  appended(batches: number, records: number, bytes: number): void
  duplicate(): void
  /** Reports records that deduplication dropped because the partition already has them. */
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
