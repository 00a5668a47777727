/**
 * Saves the snapshot that deleted segments wait for, on a disk that is too full for it. Their files may never go first,
 * because a crash would then lose the state that was built from them, such as producers and deduplication entries.
 *
 * The older snapshot and the segments' indexes are removed instead, and the reserve lends the rest if the deletion
 * gives back as much.
 */
import type { Offset } from '../../../base/ids.ts'
import type { Disk } from '../../disk/disk.ts'
import { type Segment, segmentPath } from '../segments/segment.ts'
import type { ProducerStates, StateSnapshots } from './state-snapshots.ts'

export interface FullLog {
  readonly disk: Disk
  /** The same disk with access to its reserve. */
  readonly borrowing: Disk
  readonly snapshots: StateSnapshots
  readonly files: { readonly directory: string, readonly segments: readonly Segment[], readonly snapshotOffset: Offset }
  /** The durable log start. */
  readonly start: Offset
}

/** Returns false, and changes nothing, if no deleted segment waits for this snapshot. */
export async function saveOnFullDisk (log: FullLog, { offset, bytes }: ProducerStates): Promise<boolean> {
  const { disk, borrowing, snapshots, start, files: { directory, segments, snapshotOffset: savedEnd } } = log
  const deleted = segments.filter((_, index) => (segments[index + 1]?.base ?? Infinity) <= Math.min(start, offset))
  if (segments[deleted.length]!.base <= savedEnd) return false
  await snapshots.removeBelow(savedEnd)
  // Recovery rebuilds missing indexes, and readers search without them.
  for (const { base } of deleted) {
    for (const kind of ['timeindex', 'index'] as const) await disk.remove(segmentPath(directory, base, kind))
  }
  // The reserve lends only what the deletion gives back.
  const freedBytes = deleted.reduce((sum, { size }) => sum + size, await snapshots.bytesOf(savedEnd))
  await snapshots.save(offset, bytes, freedBytes >= bytes.length ? borrowing : disk)
  await snapshots.removeBelow(offset)
  return true
}
