/** The batches of `append-entries` messages: read for one that lags; and as they come from another broker, whole, and checked before anything is done with them. */
import type { Offset, Term } from '../base/domain/ids.ts'
import type { ReadPlan } from '../log/log.ts'
import type { ReadThrottle, ThrottledRead } from '../log/read-throttle.ts'
import type { SegmentReader } from '../log/segment-reader.ts'
import type { AppendEntries } from '../raft/messages.ts'
import {
  baseOffsetOf,
  batchBytesOf,
  BatchFault,
  leaderEpochOf,
  nextOffsetOf,
  validateStoredBatch
} from '../record/record-batch.ts'

/**
 * Reads batches for a follower, on whatever is there for that. `done` is called once, with bytes of their own: none if the files do not
 * give any, undefined if nothing was read.
 * @param lags  it has long been behind: others do not wait for it, and neither may they wait because of it
 */
export type ReadEntries = (
  plan: ReadPlan,
  bytesMax: number,
  lags: boolean,
  done: (batches: Uint8Array | undefined) => void
) => void

/** @param throttle  for those that lag; undefined: they are not slowed */
export function entriesReader (
  directory: string,
  reader: SegmentReader,
  throttle: ReadThrottle | undefined
): ReadEntries {
  return (plan, bytesMax, lags, done) => {
    const read: ThrottledRead = over => reader.read(directory, plan, bytesMax, true, (_error, lease) => {
      // A copy: the actor that gets it may be gone by then, and a lease must be given back.
      const batches = new Uint8Array(lease?.bytes ?? [])
      lease?.release()
      over(batches.length)
      done(batches)
    })
    if (!lags || throttle === undefined) read(() => {})
    else if (!throttle.run(bytesMax, read)) done(undefined)
  }
}

/** Returns whether the batches are whole, follow each other without a gap, and are what the message says of them. */
export function isSound (batches: Uint8Array, { offset, endOffset, entryTerm }: AppendEntries): boolean {
  return soundEnd(batches, offset, entryTerm) === endOffset
}

/** Returns the offset after the last of these batches. Returns undefined unless they are whole, of one term, and follow each other from `offset` on. */
export function soundEnd (batches: Uint8Array, offset: Offset, entryTerm: Term): Offset | undefined {
  let next: number = offset
  for (let at = 0; at < batches.length; at += batchBytesOf(batches, at)) {
    if (validateStoredBatch(batches, at, batches.length) !== BatchFault.none) return undefined
    if (baseOffsetOf(batches, at) !== next || leaderEpochOf(batches, at) !== entryTerm) return undefined
    next = nextOffsetOf(batches, at)
  }
  return next as Offset
}

/** The pieces as one: a batch may begin in one and end in the next. Off the wire they stand one behind the other, and nothing is copied. */
export function joined (pieces: readonly Uint8Array[]): Uint8Array {
  const first = pieces[0]
  if (first === undefined) return new Uint8Array(0)
  let end = first.byteOffset
  for (const piece of pieces) {
    if (piece.buffer !== first.buffer || piece.byteOffset !== end) return Buffer.concat(pieces)
    end += piece.length
  }
  return new Uint8Array(first.buffer, first.byteOffset, end - first.byteOffset)
}
