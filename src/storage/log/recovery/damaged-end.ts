/**
 * Finds out where a log ends although it cannot be opened. Its replica has acknowledged nothing beyond that end, and so
 * may still vote for a candidate that has as much.
 */
import type { Offset, Term } from '../../../base/ids.ts'
import { baseOffsetOf, batchHeaderBytes, leaderEpochOf, nextOffsetOf } from '../../../protocol/record/record-batch.ts'
import { readAt, readChecked } from '../../disk/checked-file.ts'
import { type Disk, withFile } from '../../disk/disk.ts'
import { dirtyMarkersOf } from '../journal/journal-format.ts'
import { LeaderEpochs } from '../leader-epochs.ts'
import { offsetOfName, segmentPath } from '../segments/segment.ts'
import { readCheckpoint } from './checkpoint.ts'
import { epochsFormatVersion, epochsPath } from './recovery.ts'
import { scanFile, walkValidBatches } from './scan.ts'

export interface DamagedEnd {
  readonly endOffset: Offset
  /** Undefined unless a file with a checksum confirms it. */
  readonly lastTerm: Term | undefined
}

/** Returns undefined if the damage may have destroyed the end itself, or writes were acknowledged without a sync. */
export async function endOfDamaged (disk: Disk, directory: string): Promise<DamagedEnd | undefined> {
  const names = await disk.list(directory)
  const { ordered, written } = (await readCheckpoint(disk, directory, 0))?.state ?? {}
  const base = names.flatMap(name => offsetOfName(name, 'log') ?? []).at(-1) ?? -1 as Offset
  if (ordered !== true || base < written!.segmentBase || dirtyMarkersOf(names).length > 0) return undefined
  const isKnown = base === written!.segmentBase
  const epochs = isKnown ? await readChecked(disk, epochsPath(directory), epochsFormatVersion) : undefined
  let lastTerm = epochs && LeaderEpochs.decode(epochs).lastTerm
  let [size, endOffset] = isKnown ? [written!.segmentSize, written!.offset as number] : [0, base]
  const path = segmentPath(directory, base, 'log')
  await walkValidBatches(disk, path, size, base, (batch, position) => {
    // No checksum covers the offset, so it counts only after a hole.
    endOffset = nextOffsetOf(batch, 0) + (position === size ? endOffset - baseOffsetOf(batch, 0) : 0)
    size = position + batch.length
    if (leaderEpochOf(batch, 0) !== lastTerm) lastTerm = undefined
    return base
  })
  if (await endsAt(disk, path, size)) return { endOffset: endOffset as Offset, lastTerm }
  const rest = { path, fromPosition: size, fromOffset: endOffset as Offset, toPosition: (await disk.stat(path))!.size }
  const { isChanged } = await scanFile(disk, { ...rest, indexIntervalBytes: Infinity, proofDistance: 1 })
  // The header of a changed batch cannot be trusted, but a log that has its first offset has all of it.
  return isChanged && { endOffset: endOffset + 1 as Offset, lastTerm: undefined }
}

/** Whether a file has data just before this position, and none just after it. */
async function endsAt (disk: Disk, path: string, position: number): Promise<boolean> {
  const before = Math.min(position, batchHeaderBytes)
  const bytes = new Uint8Array(before + batchHeaderBytes)
  const count = await withFile(await disk.open(path, 'read'), file => readAt(file, bytes, position - before))
  const last = bytes.findLastIndex(byte => byte !== 0)
  return count >= before && last < before && (last >= 0 || position === 0)
}
