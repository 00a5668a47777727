/** How a store gets at what stands in the log's files: made by whoever has the thread's reader. */
import type { ReadPlan } from '../../log/read-plan.ts'
import type { Piece, SegmentReader } from '../../log/segment-reader.ts'

export interface PendingReads {
  /**
   * Reads whole batches from the plan's offset on; the first one however large it is. `done` is called once.
   * @param done  with the bytes, which are its own, and where the first of them stands in its segment's file; undefined: nothing could be read
   */
  batches(plan: ReadPlan, bytesMax: number, done: (batches: Uint8Array | undefined, position: number) => void): void
  /** Reads pieces of the plan's file, one behind the other. `done` is called once; what could not be read is 0. */
  pieces(plan: ReadPlan, pieces: readonly Piece[], done: (bytes: Uint8Array) => void): void
  /** Closes the log's files, each when its last read ends. A removed file keeps its disk space while it is open. */
  closeFiles(): void
}

/** Reads the log in `directory`. Copies: the actor that gets them may be gone by then, and a lease must be given back. */
export function readsOf (reader: SegmentReader, directory: string): PendingReads {
  return {
    batches: (plan, bytesMax, done) => reader.read(directory, plan, bytesMax, true, (_error, lease, position) => {
      const batches = lease === undefined ? undefined : new Uint8Array(lease.bytes)
      lease?.release()
      done(batches, position)
    }),
    pieces: (plan, pieces, done) => reader.readPieces(directory, plan, pieces, done),
    closeFiles: () => reader.forget(directory)
  }
}
