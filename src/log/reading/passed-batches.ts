/** Tracks the broker-only and aborted batches that a read skips, so that a fetch which finds no others can advance. */
import {
  batchBytesOf,
  isHidden,
  leaderEpochOf,
  maxTimestampOf,
  nextOffsetOf,
  producerEpochOf,
  producerIdOf,
  stamp
} from '../../record/record-batch.ts'
import { markerBatch } from '../../record/transaction-marker.ts'

/** The progress of a read that found nothing for the client. The fetch continues at `end`. */
export interface Passed {
  /** The skipped batches from here to `end` are broker-only. Earlier ones may be aborted, and visible to others. */
  readonly hiddenFrom: number
  readonly end: number
  /** The term of the last skipped batch, with which the log checks that these batches were not replaced since. */
  readonly term: number
}

export class PassedBatches implements Passed {
  hiddenFrom: number
  end = 0
  term = 0
  bytes = 0
  /** The file position after the last batch. */
  endPosition = 0
  /** These four fields describe the last aborted batch that was skipped, and are used to build an abort marker. */
  #producerId = -1
  #epoch = 0
  #abortedTerm = 0
  #timestampMs = 0

  constructor (offset: number) {
    this.hiddenFrom = offset
  }

  /** Adds the batch whose header is at `at`, and which lies at `position` in its file. */
  add (bytes: Uint8Array, at: number, position: number): void {
    const size = batchBytesOf(bytes, at)
    this.bytes += size
    this.endPosition = position + size
    this.end = nextOffsetOf(bytes, at)
    this.term = leaderEpochOf(bytes, at)
    if (isHidden(bytes, at)) return
    this.hiddenFrom = this.end
    this.#producerId = producerIdOf(bytes, at)
    this.#epoch = producerEpochOf(bytes, at)
    this.#abortedTerm = this.term
    this.#timestampMs = maxTimestampOf(bytes, at)
  }

  /**
   * Returns an abort marker at the last aborted offset, which moves a client past the aborted batches; undefined if
   * there were none. The log usually has that transaction's marker there. It is built instead of read, because the
   * stored one may lie above the last stable offset, which the client must reach all the same.
   */
  abortMarker (): Uint8Array | undefined {
    if (this.#producerId < 0) return undefined
    const marker = markerBatch(
      { producerId: this.#producerId, epoch: this.#epoch, number: 0, isCommit: false, coordinatorTerm: 0 },
      this.#timestampMs
    )
    stamp(marker, 0, this.hiddenFrom - 1, this.#abortedTerm)
    return marker
  }
}
