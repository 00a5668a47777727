/** Gives the store of pending messages read access to a log's files, through the thread's segment reader. */
import type { ReadPlan } from '../../../storage/log/reading/read-plan.ts'
import type { Piece, SegmentReader } from '../../../storage/log/reading/segment-reader.ts'

export interface PendingReads {
  /**
   * Reads whole batches, starting at `plan.offset`. The first batch is read even if it exceeds `bytesMax`.
   * @param done  called once with bytes that it owns (undefined if the read failed) and their position in the segment
   *   file
   */
  batches(plan: ReadPlan, bytesMax: number, done: (batches: Uint8Array | undefined, position: number) => void): void
  /** Reads byte ranges of one segment file, and calls `done` once with them concatenated. Unreadable bytes are 0. */
  pieces(plan: ReadPlan, pieces: readonly Piece[], done: (bytes: Uint8Array) => void, into?: Uint8Array): void
  /** Closes the log's files once their reads have finished, so that deleted files give back their disk space. */
  closeFiles(): void
}

/**
 * Reads the log in `directory`. Batches are copied, because the receiving actor may stop before it can return the
 * reader's pooled buffer.
 */
export function readsOf (reader: SegmentReader, directory: string): PendingReads {
  return {
    batches: (plan, bytesMax, done) => reader.read(directory, plan, bytesMax, true, (_error, lease, position) => {
      const batches = lease === undefined ? undefined : new Uint8Array(lease.bytes)
      lease?.release()
      done(batches, position)
    }),
    pieces: (plan, pieces, done, into) => reader.readPieces(directory, plan, pieces, done, into),
    closeFiles: () => reader.forget(directory)
  }
}
