/** Chooses the segments that a compaction round reads, and those that it merges into one. */
import { segmentSpanMax } from '../segments/offset-index.ts'
import type { Input, Round } from './round.ts'
import type { Segment } from '../segments/segment.ts'

/** The most segments that are merged into one. Replacing them blocks the log's other file operations. */
const inputsMax = 100

/** Returns the segments that overlap `[from, to)`. They must be closed. */
export function inputsIn (segments: readonly Segment[], from: number, to: number, { filed }: Round): Input[] {
  const inputs: Input[] = []
  let pair = 0
  for (let index = 0; segments[index]!.base < to; index++) {
    const { base, size } = segments[index]!
    const end = segments[index + 1]!.base
    while (pair < filed.length && filed[pair + 1]! <= base) pair += 2
    if (end > from) inputs.push({ base, end, size, hasAborted: pair < filed.length && filed[pair]! < end })
  }
  return inputs
}

/**
 * Returns how many of the first segments in `inputs` to merge into one. A segment with aborted transactions is never
 * merged, so that the `.aborted` file that lists them stays valid.
 *
 * @param canJoin  whether the segment at this index may be merged with its successor
 */
export function mergedCount (inputs: readonly Input[], bytesMax: number, canJoin: (index: number) => boolean): number {
  const first = inputs[0]!
  let bytes = first.size
  let count = 1
  for (; count < Math.min(inputs.length, inputsMax) && !first.hasAborted && canJoin(count - 1); count++) {
    const { size, end, hasAborted } = inputs[count]!
    bytes += size
    if (hasAborted || bytes > bytesMax || end - first.base > segmentSpanMax) break
  }
  return count
}
