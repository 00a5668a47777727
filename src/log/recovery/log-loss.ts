/**
 * Reports the records that a recovered log lacks, as far as its files show them. This runs before recovery removes
 * anything, because a crash must not destroy the evidence before the owner has recorded it.
 */
import type { Offset } from '../../base/ids.ts'
import type { Disk } from '../../disk/disk.ts'
import type { FoundCheckpoint, LogPoint } from './checkpoint.ts'
import { isPadding } from '../writing/padding.ts'
import { endOfBatchesAfter } from './scan.ts'
import { offsetOfName, segmentPath } from '../segments/segment.ts'

export interface LogLoss {
  /** The first lost offset, at which the log now ends. */
  readonly fromOffset: Offset
  /** The exclusive end of the lost offsets. More may have been lost without a trace. */
  readonly endOffset: Offset
  /** The size of what recovery removes, and the number of whole segments in it. */
  readonly bytes: number
  readonly segments: number
}

/**
 * Called if the log may lack batches that it had called durable. `loss` is undefined if the files do not prove that.
 * Recovery continues when the promise resolves, and fails if it rejects.
 */
export type OnLoss = (loss: LogLoss | undefined) => Promise<void>

export interface LossOptions {
  readonly disk: Disk
  readonly directory: string
  /** The result of {@link SegmentSyncs.replaceSuspects}. */
  readonly markedEnd: number | undefined
  readonly onLoss: OnLoss | undefined
}

export interface Remains {
  /** The end of the valid batches, and the number of bytes after it in that segment. */
  readonly end: LogPoint
  readonly tailBytes: number
  /** The base offsets of the segments after it. */
  readonly later: readonly Offset[]
  readonly checkpoint: FoundCheckpoint | undefined
  /** The files in the log's folder. */
  readonly names: readonly string[]
}

export async function reportLoss (
  { disk, directory, markedEnd, onLoss }: LossOptions,
  { end, tailBytes, later, checkpoint, names }: Remains
): Promise<LogLoss | undefined> {
  // If every write was synced before the next, invalid bytes belong to one that was never acknowledged.
  const isRelaxed = checkpoint?.state.ordered === false
  const ends = [markedEnd ?? 0, checkpoint?.state.written.offset ?? 0]
  let bytes = tailBytes
  for (const base of later) bytes += (await disk.stat(segmentPath(directory, base, 'log')))!.size
  const endPath = segmentPath(directory, end.segmentBase, 'log')
  // After a failed sync, zeros are likely to be what the disk held before the failed write.
  const isPadded = isRelaxed && markedEnd === undefined && await isPadding(disk, endPath, end.segmentSize, tailBytes)
  const isCut = later.length > 0 || (bytes > 0 && !isPadded)
  // A log that has recorded the end of its acknowledged batches needs no estimate.
  const isEstimated = isRelaxed && (markedEnd ?? 0) === 0
  if (isEstimated) ends.push(...names.flatMap(name => offsetOfName(name, 'snapshot') ?? []))
  if (isEstimated && isCut) {
    const base = later.at(-1)
    const path = segmentPath(directory, base ?? end.segmentBase, 'log')
    ends.push(await endOfBatchesAfter(disk, path, base === undefined ? end.segmentSize : 0, base ?? end.offset))
    // Only after a mere kill are the bytes likely to be a write that was never completed.
    if (!checkpoint.sameBoot) ends.push(end.offset + 1)
  }
  const endOffset = Math.max(...ends, later.at(-1) ?? 0) as Offset
  const loss = endOffset > end.offset ? { fromOffset: end.offset, endOffset, bytes, segments: later.length } : undefined
  // After a power loss, even padding may stand where batches were.
  const isUnsure = isCut || markedEnd === 0 || (isPadded && checkpoint?.sameBoot === false)
  if (loss !== undefined || (isEstimated && isUnsure)) await onLoss?.(loss)
  return loss
}
