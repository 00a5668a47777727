/**
 * Counts a leader's appends and reports the sums once per event loop turn, because metrics in shared memory are too
 * slow to update for every request.
 */
export interface AppendMetrics {
  /**
   * Reports the totals that the leader appended in one event loop turn.
   * @param arrived  the records that are neither delayed nor half messages, nor mere conditions
   */
  appended(batches: number, records: number, bytes: number, arrived: number): void
  duplicate(): void
  /** Reports records that deduplication dropped because the partition already has them. */
  repeated(records: number): void
}

export class AppendCounts {
  readonly #metrics: AppendMetrics
  #batches = 0
  #records = 0
  #bytes = 0
  #arrived = 0

  constructor (metrics: AppendMetrics) {
    this.#metrics = metrics
  }

  add (records: number, bytes: number, arrived: number): void {
    this.#batches++
    this.#records += records
    this.#bytes += bytes
    this.#arrived += arrived
  }

  endTurn (): void {
    if (this.#batches === 0) return
    this.#metrics.appended(this.#batches, this.#records, this.#bytes, this.#arrived)
    this.#batches = this.#records = 0
    this.#bytes = this.#arrived = 0
  }
}
