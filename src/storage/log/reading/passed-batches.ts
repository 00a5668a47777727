/** Tracks the internal and aborted batches that a read skips, so that a consumer advances even without records. */
import {
  batchBytesOf,
  isHidden,
  leaderEpochOf,
  maxTimestampOf,
  nextOffsetOf,
  producerEpochOf,
  producerIdOf,
  stamp
} from '../../../protocol/record/record-batch.ts'
import { markerBatch } from '../../../protocol/record/transaction-marker.ts'

/** The batches that a read skipped without finding any that the client may see. The fetch continues at `end`. */
export interface Passed {
  /**
   * From this offset to `end`, only internal batches were skipped, which no client sees. Before it, the read may also
   * have skipped aborted batches, which read-uncommitted clients do see.
   */
  readonly hiddenFrom: number
  readonly end: number
  /** The Raft term of the last skipped batch. It lets the log detect that the batches have since been replaced. */
  readonly term: number
}

export class PassedBatches implements Passed {
  hiddenFrom: number
  end = 0
  term = 0
  bytes = 0
  /** The file position after the last skipped batch. */
  endPosition = 0
  /**
   * These four fields describe the last aborted batch that the read skipped. They are used to build an abort record,
   * which makes the client continue after that batch.
   */
  #producerId = -1
  #epoch = 0
  #abortedTerm = 0
  #timestampMs = 0

  constructor (offset: number) {
    this.hiddenFrom = offset
  }

  /** Records a skipped batch. `at` is its start in `bytes`, and `position` is its start in the segment file. */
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
   * Builds an abort record with the last skipped aborted offset, so that a client which receives it advances past the
   * aborted batches. Returns undefined if there were none. The log usually has such a record at that offset, but it may
   * also lie above the last stable offset (the client's read limit), so the stored one cannot be relied on.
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
