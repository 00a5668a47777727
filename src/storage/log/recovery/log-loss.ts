/**
 * Works out from a log's files which records were lost, and reports them. This runs before recovery deletes anything,
 * so that another crash cannot destroy the evidence before the loss has been recorded.
 */
import type { Offset } from '../../../base/ids.ts'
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
  /** The number of bytes that recovery removes, and the number of whole segments among them. */
  readonly bytes: number
  readonly segments: number
}

/**
 * Called if the log may lack batches that it had reported as durable. `loss` is undefined if the files do not prove a
 * loss. Recovery continues when the promise resolves, and fails if it rejects.
 */
export type OnLoss = (loss: LogLoss | undefined) => Promise<void>

export interface LossOptions {
  readonly disk: Disk
  readonly directory: string
  /** How far writes had been acknowledged when a sync failed, or 0 if that is unknown. Undefined if no sync failed. */
  readonly markedEnd: number | undefined
  readonly onLoss: OnLoss | undefined
}

export interface Remains {
  /** The end of the valid batches, and the number of bytes after it in that segment. */
  readonly end: LogPoint
  readonly tailBytes: number
  /** The base offsets of the segments that follow the end of the valid batches. */
  readonly later: readonly Offset[]
  readonly checkpoint: FoundCheckpoint | undefined
  /** The files in the log's folder. */
  readonly names: readonly string[]
}

export async function reportLoss (
  { disk, directory, markedEnd, onLoss }: LossOptions,
  { end, tailBytes, later, checkpoint, names }: Remains
): Promise<LogLoss | undefined> {
  // Whether the log acknowledged writes before syncing them. Only then can a torn tail have held acknowledged data.
  const isRelaxed = checkpoint?.state.ordered === false
  const ends = [markedEnd ?? 0, checkpoint?.state.written.offset ?? 0]
  let bytes = tailBytes
  for (const base of later) bytes += (await disk.stat(segmentPath(directory, base, 'log')))!.size
  const endPath = segmentPath(directory, end.segmentBase, 'log')
  // Trailing zeros count as harmless padding, except after a failed sync: then they probably stand for lost data.
  const isPadded = isRelaxed && markedEnd === undefined && await isPadding(disk, endPath, end.segmentSize, tailBytes)
  const isCut = later.length > 0 || (bytes > 0 && !isPadded)
  // If the log did not record how far it had acknowledged unsynced writes, estimate that from the remaining files.
  const isEstimated = isRelaxed && (markedEnd ?? 0) === 0
  if (isEstimated) ends.push(...names.flatMap(name => offsetOfName(name, 'snapshot') ?? []))
  if (isEstimated && isCut) {
    const base = later.at(-1)
    const path = segmentPath(directory, base ?? end.segmentBase, 'log')
    ends.push(await endOfBatchesAfter(disk, path, base === undefined ? end.segmentSize : 0, base ?? end.offset))
    // The log ends in invalid bytes. If the machine has rebooted, assume that at least one record was lost. If only the
    // process died, they are probably an unfinished write.
    if (!checkpoint.sameBoot) ends.push(end.offset + 1)
  }
  const endOffset = Math.max(...ends, later.at(-1) ?? 0) as Offset
  const loss = endOffset > end.offset ? { fromOffset: end.offset, endOffset, bytes, segments: later.length } : undefined
  // Also report a loss that is only suspected. After a reboot, zeros at the end of the file may be lost batches.
  const isUnsure = isCut || markedEnd === 0 || (isPadded && checkpoint?.sameBoot === false)
  if (loss !== undefined || (isEstimated && isUnsure)) await onLoss?.(loss)
  return loss
}
