/**
 * Finds the batches that a log may trust, in its own files or in another replica's response. The checksum covers
 * neither a batch's offset nor its term, so those are compared with what the log knows.
 */
import type { Offset } from '../../../base/ids.ts'
import { forgottenMaxOf, gapBatch, isGap } from '../../../protocol/record/gap-batch.ts'
import {
  baseOffsetOf,
  batchBytesOf,
  BatchFault,
  batchHeaderBytes,
  leaderEpochOf,
  nextOffsetOf,
  validateStoredBatch
} from '../../../protocol/record/record-batch.ts'
import { readAt } from '../../disk/checked-file.ts'
import type { Disk, DiskFile } from '../../disk/disk.ts'
import { type LeaderEpoch, termLookup } from '../leader-epochs.ts'

export const stepBytes = 1 << 20

/** Whole, intact and contiguous batches. There may be none. */
export interface SoundBatches {
  readonly bytes: Uint8Array
  /** The offset after the last of them. */
  readonly end: Offset
}

/** What a run of batches must be like. It ends before the first batch that begins at or after `end`. */
export interface Expected {
  readonly offset: Offset
  readonly end: number
  readonly terms: readonly LeaderEpoch[]
}

/** Returns the batches at the start of `bytes` that are as expected. */
export function soundStart (bytes: Uint8Array, { offset, end, terms }: Expected): SoundBatches {
  const termAt = termLookup(terms)
  let at = 0
  while (offset < end && validateStoredBatch(bytes, at, bytes.length) === BatchFault.none) {
    const term = leaderEpochOf(bytes, at)
    if (baseOffsetOf(bytes, at) !== offset || (termAt(offset) ?? term) !== term) break
    offset = nextOffsetOf(bytes, at) as Offset
    at += batchBytesOf(bytes, at)
  }
  return { bytes: bytes.subarray(0, at), end: offset }
}

/** Shortens a last gap that reaches beyond `end`, as it may if another replica's segments end elsewhere. */
export function endedAt (sound: SoundBatches, end: number): SoundBatches {
  if (sound.end <= end) return sound
  const { bytes } = sound
  let at = 0
  while (at + batchBytesOf(bytes, at) < bytes.length) at += batchBytesOf(bytes, at)
  const offset = baseOffsetOf(bytes, at) as Offset
  if (!isGap(bytes, at)) return { bytes: bytes.subarray(0, at), end: offset }
  const [term, forgottenMax] = [leaderEpochOf(bytes, at), forgottenMaxOf(bytes, at)]
  const gap = gapBatch({ offset, endOffset: end, term, forgottenMax })
  return { bytes: Buffer.concat([bytes.subarray(0, at), gap]), end: end as Offset }
}

/** Reads a step's worth of batches from `position` on, or one larger batch. */
export async function readSound (
  file: DiskFile | undefined,
  position: number,
  expected: Expected,
  bytesMax = stepBytes
): Promise<SoundBatches> {
  let bytes = await readOrNothing(file, position, Math.max(bytesMax, batchHeaderBytes))
  const size = bytes.length < batchHeaderBytes ? 0 : batchBytesOf(bytes, 0)
  if (size > bytes.length && await isPlausible(file!, position + size, nextOffsetOf(bytes, 0), expected)) {
    bytes = await readOrNothing(file, position, size)
  }
  return soundStart(bytes, expected)
}

/** Whether a batch can end at `position`. One wrong bit in its length must not make the broker allocate a gigabyte. */
async function isPlausible (file: DiskFile, position: number, offset: number, { end }: Expected): Promise<boolean> {
  const { size } = await file.stat()
  if (position >= size) return position === size
  return offset === end || baseOffsetOf(await readOrNothing(file, position, batchHeaderBytes), 0) === offset
}

/** Returns undefined if the file is at fault. @throws if the process lacks descriptors or memory */
export async function openOrNothing (disk: Disk, path: string): Promise<DiskFile | undefined> {
  return await disk.open(path, 'read').catch((error: NodeJS.ErrnoException) => {
    if (['EMFILE', 'ENFILE', 'ENOMEM', undefined].includes(error.code)) throw error
    return undefined
  })
}

/** A missing file and an unreadable block yield no bytes, because both are damage. */
export async function readOrNothing (file: DiskFile | undefined, position: number, count: number): Promise<Uint8Array> {
  if (file === undefined) return new Uint8Array(0)
  const bytes = Buffer.allocUnsafeSlow(count)
  return bytes.subarray(0, await readAt(file, bytes, position).catch(() => 0))
}
