/**
 * Lets a log open although committed batches in its newest segment are damaged. The checkpoint tells where they end and
 * the epoch file tells their terms, so the replica still knows its log well enough to vote, and is repaired as it runs.
 *
 * ```
 *  [ valid | damaged | valid | damaged | valid     | valid ] ...
 *                                      ^ high watermark    ^ checkpoint: the ordinary scan goes on here
 * ```
 * Damage above the high watermark is not skipped. No other replica may have those batches, so this one could be elected
 * and then never commit again.
 */
import type { Offset } from '../../../base/ids.ts'
import {
  baseOffsetOf,
  isControl,
  leaderEpochOf,
  maxTimestampOf,
  nextOffsetOf
} from '../../../protocol/record/record-batch.ts'
import type { Disk } from '../../disk/disk.ts'
import type { LeaderEpochs } from '../leader-epochs.ts'
import type { FoundCheckpoint } from '../recovery/checkpoint.ts'
import { walkValidBatches } from '../recovery/scan.ts'
import { type Segment, segmentPath } from '../segments/segment.ts'

interface Folder {
  readonly disk: Disk
  readonly directory: string
  readonly indexIntervalBytes: number
}

interface FirstHole {
  readonly segmentBase: Offset
  readonly position: number
  readonly offset: Offset
  readonly reason: string
}

/**
 * Extends the segment, whose next batch begins at `next`, up to the checkpoint. Returns the first damage, or undefined
 * if that cannot be skipped. The segment is then unusable.
 */
export async function skipHoles (
  { disk, directory, indexIntervalBytes }: Folder,
  segment: Segment,
  next: Offset,
  { trusted, state }: FoundCheckpoint,
  epochs: LeaderEpochs
): Promise<FirstHole | undefined> {
  let first: FirstHole | undefined
  let holesEnd = 0
  const skipTo = (position: number, offset: Offset): void => {
    first ??= { segmentBase: segment.base, position: segment.size, offset: next, reason: 'a batch is invalid' }
    segment.size = position
    holesEnd = offset
  }
  await walkValidBatches(disk, segmentPath(directory, segment.base, 'log'), segment.size, next, (batch, position) => {
    const base = baseOffsetOf(batch, 0) as Offset
    const followsHole = position > segment.size
    const term = leaderEpochOf(batch, 0)
    // No checksum covers the offset or the term, so a batch in the right place may have a wrong one.
    const isMisstamped = followsHole !== base > next || (epochs.termAt(base) ?? term) !== term
    if (position >= trusted.segmentSize || isMisstamped) return next
    if (followsHole) skipTo(position, base)
    // Without an index entry, nothing could find the batches after a hole.
    const timestamp = isControl(batch, 0) ? -1 : maxTimestampOf(batch, 0)
    segment.add(base, batch.length, timestamp, followsHole ? 0 : indexIntervalBytes)
    next = nextOffsetOf(batch, 0) as Offset
    return next
  })
  if (segment.size < trusted.segmentSize) skipTo(trusted.segmentSize, trusted.offset)
  return holesEnd <= state.highWatermark && segment.size === trusted.segmentSize ? first : undefined
}
