/** Makes an archive's chunks again. Their bytes depend only on their offsets, so any copy of the log gives the same. */
import { gapBatch } from '../../protocol/record/gap-batch.ts'
import { baseOffsetOf, isHidden, leaderEpochOf, nextOffsetOf } from '../../protocol/record/record-batch.ts'
import { batchesOf, type Range } from './batches.ts'

/** The most offsets that one gap batch can span. */
const gapOffsetsMax = 2 ** 31 - 1

/** Yields the gaps that stand for the hidden batches between the offset `start` and the visible batch at `at`. */
export function* gapsBefore (start: number, batches: Uint8Array, at: number): Generator<Uint8Array> {
  for (let offset = start, end = baseOffsetOf(batches, at); offset < end; offset += gapOffsetsMax) {
    const endOffset = Math.min(end, offset + gapOffsetsMax)
    yield gapBatch({ offset, endOffset, term: leaderEpochOf(batches, at), forgottenMax: -1 })
  }
}

export interface CutChunk extends Range {
  readonly batches: Uint8Array
}

/**
 * Returns the chunk for a range, or for its beginning if that has `bytesMax`. Returns undefined if the runs end early.
 * @param runs  checked batches in order, which lack no visible one from the range's start on. They may overlap.
 */
export async function cutChunk (
  runs: AsyncIterable<Uint8Array>,
  range: Range,
  bytesMax = Infinity
): Promise<CutChunk | undefined> {
  const parts: Uint8Array[] = []
  let [end, bytes] = [range.start, 0]
  const isComplete = (): boolean => end >= range.end || bytes >= bytesMax
  for await (const run of runs) {
    const taken: Uint8Array[] = []
    for (const batch of batchesOf(run)) {
      if (isComplete() || isHidden(batch, 0) || nextOffsetOf(batch, 0) <= end) continue
      taken.push(...gapsBefore(end, batch, 0), batch)
      end = nextOffsetOf(batch, 0)
      bytes += batch.length
    }
    parts.push(Buffer.concat(taken))
    if (isComplete()) break
  }
  if (!isComplete() || end > range.end) return undefined
  const batches = Buffer.concat(parts)
  return { start: baseOffsetOf(batches, 0), end, batches }
}
