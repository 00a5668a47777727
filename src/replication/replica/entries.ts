/**
 * Helpers for the batches that a Raft leader sends to followers in `append-entries` messages. The sender reads the
 * batches from disk. The receiver joins and validates them before use.
 */
import type { Offset, Term } from '../../base/ids.ts'
import type { ReadPlan } from '../../storage/log/log.ts'
import type { ReadThrottle, ThrottledRead } from '../../storage/log/reading/read-throttle.ts'
import type { SegmentReader } from '../../storage/log/reading/segment-reader.ts'
import { stalePosition } from '../../storage/log/reading/stale-plans.ts'
import type { AppendEntries } from '../raft/messages.ts'
import { isGap, trimGap } from '../../protocol/record/gap-batch.ts'
import {
  baseOffsetOf,
  batchBytesOf,
  BatchFault,
  leaderEpochOf,
  nextOffsetOf,
  validateStoredBatch
} from '../../protocol/record/record-batch.ts'

/**
 * Reads batches from disk for a follower. `done` is called once with a copy of the bytes. The copy is empty if the
 * files yield no batch. It is undefined if no read was made, or if the file was replaced or removed after planning.
 * @param lags  whether the follower has been behind for a long time. Commits do not wait for such a follower, so its
 *   reads may be throttled in favour of others.
 */
export type ReadEntries = (
  plan: ReadPlan,
  bytesMax: number,
  lags: boolean,
  done: (batches: Uint8Array | undefined) => void
) => void

/** @param throttle  limits the reads for lagging followers; undefined for no limit */
export function entriesReader (
  directory: string,
  reader: SegmentReader,
  throttle: ReadThrottle | undefined
): ReadEntries {
  return (plan, bytesMax, lags, done) => {
    const read: ThrottledRead = over => reader.read(directory, plan, bytesMax, true, (_error, lease, position) => {
      // Copy the bytes, so that the read buffer is released here: the receiving actor may have stopped.
      const batches = new Uint8Array(lease?.bytes ?? [])
      lease?.release()
      over(batches.length)
      done(position === stalePosition ? undefined : batches)
    })
    if (!lags || throttle === undefined) read(() => {})
    else if (!throttle.run(bytesMax, read)) done(undefined)
  }
}

/** Returns whether the batches are valid and contiguous, and have the offsets and term that the message claims. */
export function isSound (batches: Uint8Array, { offset, endOffset, entryTerm }: AppendEntries): boolean {
  return soundEnd(batches, offset, entryTerm) === endOffset
}

/**
 * Returns the offset after the last batch, or undefined unless the batches are valid, belong to `entryTerm` and are
 * contiguous from `offset` on.
 */
export function soundEnd (batches: Uint8Array, offset: Offset, entryTerm: Term): Offset | undefined {
  let next: number = offset
  for (let at = 0; at < batches.length; at += batchBytesOf(batches, at)) {
    if (validateStoredBatch(batches, at, batches.length) !== BatchFault.none) return undefined
    if (baseOffsetOf(batches, at) !== next || leaderEpochOf(batches, at) !== entryTerm) return undefined
    next = nextOffsetOf(batches, at)
  }
  return next as Offset
}

/**
 * If the first batch is a gap (a placeholder for offsets that compaction removed) that begins before `offset`, shortens
 * it to begin there. A follower needs this if its log ends inside the gap. Other batches are returned unchanged, and so
 * is a damaged gap, which must not get a new checksum.
 */
export function trimmedTo (batches: Uint8Array, offset: Offset): Uint8Array {
  if (batches.length === 0 || baseOffsetOf(batches, 0) >= offset) return batches
  const isIntactGap = validateStoredBatch(batches, 0, batches.length) === BatchFault.none && isGap(batches, 0)
  if (!isIntactGap || nextOffsetOf(batches, 0) <= offset) return batches
  return Buffer.concat([trimGap(batches, 0, offset), batches.subarray(batchBytesOf(batches, 0))])
}

/**
 * Joins the chunks into one array, since a batch may span several. Chunks from the network are already adjacent in
 * memory, so they are not copied.
 */
export function joined (pieces: readonly Uint8Array[]): Uint8Array {
  const first = pieces[0]
  if (first === undefined) return new Uint8Array(0)
  if (pieces.length === 1) return first
  let end = first.byteOffset
  for (const piece of pieces) {
    if (piece.buffer !== first.buffer || piece.byteOffset !== end) return Buffer.concat(pieces)
    end += piece.length
  }
  return new Uint8Array(first.buffer, first.byteOffset, end - first.byteOffset)
}
