/** Rebuilds the owner's state when a log opens, by passing the owner the newest snapshot and every later batch. */
import type { Offset } from '../../../base/ids.ts'
import {
  baseOffsetOf,
  batchBytesOf,
  BatchFault,
  nextOffsetOf,
  validateStoredBatch
} from '../../../protocol/record/record-batch.ts'
import type { Disk } from '../../disk/disk.ts'
import type { LogDamage } from './recovery.ts'
import type { ProducerStates, StateSnapshots } from './state-snapshots.ts'
import { walkBatches, walkValidBatches } from './scan.ts'
import { findBatch } from '../segments/segment-files.ts'
import { segmentPath, type Segment } from '../segments/segment.ts'

/**
 * The callbacks through which the owner rebuilds its state while the log is opened. Bytes are valid only during a call.
 */
export interface LogReplay {
  /**
   * Returns the state that a newly created log starts with. The log saves it durably, because this callback might
   * return a different state after a restart.
   */
  readonly first?: () => Uint8Array
  /**
   * The owner's state when it closed this log a moment ago, on another thread. It takes the place of the newest
   * snapshot if the log still ends at its offset.
   */
  readonly handedOver?: ProducerStates | undefined
  /** Receives the newest snapshot, which covers the log below `offset`. Called at most once, before any batch. */
  snapshot(bytes: Uint8Array, offset: Offset): void
  /**
   * Called if batches between the snapshot and the first remaining batch were deleted, so that their effects are lost.
   */
  readonly gap?: () => void
  /**
   * Returns the first offsets of the transactions that are still open at offset `end`, in ascending order. The log may
   * call it at any time from the end of the replay until the log is closed.
   */
  readonly openTransactions?: (end: number) => readonly number[]
  /** Returns where the archived messages end, if there are any. It is called after the replay. */
  readonly archivedEnd?: () => number | undefined
  /**
   * Set if the state consists of the batches' content, and so must not go beyond a damaged one. It is called at that
   * batch. Any other state is built as well as possible. Both are built again once the batch is repaired.
   */
  readonly stop?: ((logEndOffset: Offset) => void) | undefined
  /** Receives each batch after the snapshot, in order. */
  batch(bytes: Uint8Array, position: number): void
}

export interface Replayed {
  /** The offset from which deleted batches could not be replayed, if there are any. */
  readonly missedFrom: Offset | undefined
  /** The first batch that was damaged, if any. */
  readonly damage: LogDamage | undefined
}

export async function replayLog (
  disk: Disk,
  directory: string,
  { segments, logEndOffset }: { readonly segments: readonly Segment[], readonly logEndOffset: Offset },
  snapshots: StateSnapshots,
  replay: LogReplay
): Promise<Replayed> {
  const snapshot = replay.handedOver?.offset === logEndOffset ? replay.handedOver : await snapshots.newest()
  if (snapshot !== undefined) replay.snapshot(snapshot.bytes, snapshot.offset)
  const coveredEnd = snapshot?.offset ?? 0 as Offset
  if (segments[0]!.base > coveredEnd) replay.gap?.()
  // Replay even the batches below the log start. Clients no longer read them, but they may hold the Raft group's
  // configuration.
  const from = Math.max(coveredEnd, segments[0]!.base) as Offset
  let next = from
  let damagedAt: Offset | undefined
  const visit: LogReplay['batch'] = (batch, position) => {
    const base = baseOffsetOf(batch, 0)
    const isNext = base === next || (next === from && base < from && nextOffsetOf(batch, 0) > from)
    const isIntact = validateStoredBatch(batch, 0, batch.length) === BatchFault.none
    if (!isNext || !isIntact) damagedAt ??= next
    next = nextOffsetOf(batch, 0) as Offset
    if (damagedAt === undefined) return replay.batch(batch, position)
    replay.stop?.(logEndOffset)
    try {
      // The damage most likely lies in the messages, and the state needs only the header.
      if (isIntact || replay.stop === undefined) replay.batch(batch, position)
    } catch {
      // The state lacks this batch until the repair.
    }
  }
  if (from < logEndOffset) await walkLog(disk, directory, segments, from, visit)
  const offset = damagedAt ?? (next < logEndOffset ? next : undefined)
  if (offset !== undefined) replay.stop?.(logEndOffset)
  const segmentBase = segments.findLast(({ base }) => base <= (offset ?? -1))?.base
  return {
    missedFrom: from > coveredEnd ? coveredEnd : undefined,
    damage: segmentBase === undefined
      ? undefined
      : { segmentBase, position: 0, offset: offset!, reason: 'a batch is invalid' }
  }
}

/**
 * Calls `visit` for each batch that overlaps `[from, to)`. The bytes are valid only during the call. After a damaged
 * header it goes on with the valid batches, which may change the group's members.
 */
export async function walkLog (
  disk: Disk,
  directory: string,
  segments: readonly Segment[],
  from: Offset,
  visit: LogReplay['batch'],
  to = Infinity
): Promise<void> {
  for (const [index, segment] of segments.entries()) {
    if (segment.base >= to) return
    const next = segments[index + 1]
    if (next !== undefined && next.base <= from) continue
    const found = from <= segment.base ? undefined : await findBatch(disk, directory, segment, from)
    const start = found?.position ?? 0
    const [path, size] = [segmentPath(directory, segment.base, 'log'), segment.size]
    let rest = found?.base === Infinity ? found.floor : start
    await walkBatches(disk, path, start, size, (bytes, at, position) => {
      visit(bytes.subarray(at, at + batchBytesOf(bytes, at)), position)
      rest = nextOffsetOf(bytes, at) < to ? position + batchBytesOf(bytes, at) : size
      return rest < size
    })
    if (rest >= Math.min(size, segment.writtenSize)) continue
    await walkValidBatches(disk, path, rest, segment.base, (batch, position) => {
      if (position < size && nextOffsetOf(batch, 0) > from && baseOffsetOf(batch, 0) < to) visit(batch, position)
      return segment.base
    })
  }
}
