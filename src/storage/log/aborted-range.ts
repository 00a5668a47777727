/**
 * The offsets that an aborted transaction covers, up to its abort record (the *marker*). Read-committed consumers get
 * neither its batches nor its marker, because some clients fail on a marker or attribute messages to the wrong
 * transaction. They get a marker only if no message follows; see {@link PassedBatches.abortMarker}.
 *
 * ```
 *  producer 7   [ batch |       | batch |       | abort ]
 *  producer 8           [ batch |       | commit ]
 *               ^ first                         ^ marker
 * ```
 */
import { baseOffsetOf, isTransactional, producerIdOf } from '../../protocol/record/record-batch.ts'

export interface AbortedRange {
  readonly producerId: number
  /** The offset of the transaction's first batch, or of its abort record if it wrote no batch. */
  readonly first: number
  /** The offset of the abort record. All of this producer's batches from `first` up to that record are aborted. */
  readonly marker: number
}

export const noneAborted: readonly AbortedRange[] = []

/** The most aborted transactions that one read may span. If there are more, the read ends before the next one. */
export const abortedRangesMax = 1000

/** Identifies the batches of aborted transactions during a sequential read of the log. */
export class AbortedBatches {
  readonly #ranges: readonly AbortedRange[]
  #next = 0
  /** For each producer, the offset at which its latest aborted transaction ends, among those reached so far. */
  readonly #markers = new Map<number, number>()

  /** @param ranges  ordered by first offset */
  constructor (ranges: readonly AbortedRange[]) {
    this.#ranges = ranges
  }

  /**
   * Whether the batch at `at` belongs to an aborted transaction or is its marker. Batches must be passed in log order.
   */
  has (bytes: Uint8Array, at: number): boolean {
    if (!isTransactional(bytes, at)) return false
    const offset = baseOffsetOf(bytes, at)
    while (this.#next < this.#ranges.length && this.#ranges[this.#next]!.first <= offset) {
      const { producerId, marker } = this.#ranges[this.#next++]!
      this.#markers.set(producerId, marker)
    }
    return offset <= (this.#markers.get(producerIdOf(bytes, at)) ?? -1)
  }
}
