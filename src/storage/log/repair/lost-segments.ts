/**
 * Finds the segments whose files have disappeared while the log was closed. Each whose indexes remain gets a file of
 * one byte, so that it is repaired under its own name. Snapshots and `.aborted` files refer to segments by that name.
 */
import type { Offset } from '../../../base/ids.ts'
import { nextOffsetOf } from '../../../protocol/record/record-batch.ts'
import { writeAt } from '../../disk/checked-file.ts'
import { type Disk, withFile } from '../../disk/disk.ts'
import { walkBatches } from '../recovery/scan.ts'
import { hasIndexes, readOffsetIndex } from '../segments/segment-files.ts'
import { offsetOfName, segmentPath } from '../segments/segment.ts'

interface Folder {
  readonly disk: Disk
  readonly directory: string
  readonly names: readonly string[]
  /** Whether the partition has other replicas. */
  readonly hasOthers?: boolean | undefined
}

export interface LostSegment {
  readonly segmentBase: Offset
  readonly position: 0
  readonly offset: Offset
  readonly reason: string
}

/**
 * Adds the recreated segments to `bases`, and returns them. Without other replicas or indexes, a log that has lost its
 * oldest segments begins after them, which suits an operator who has deleted them to free a disk. That is returned too.
 *
 * @param start  the saved log start, which moves before any file is removed
 */
export async function recreateLost (folder: Folder, bases: Offset[], start = bases[0]!): Promise<LostSegment[]> {
  const { disk, directory, names, hasOthers = false } = folder
  const known = new Set(bases)
  const orphans = (hasOthers ? names : []).flatMap(name => offsetOfName(name, 'timeindex') ?? [])
    .filter(base => !known.has(base) && base < bases.at(-1)!).sort((a, b) => a - b)
  const first = Math.max(-1, ...orphans.filter(base => base <= start), bases.findLast(base => base <= start) ?? -1)
  const lost: Offset[] = []
  for (const base of orphans.filter(base => first >= 0 && base >= first)) {
    const before = bases.findLast(other => other < base)
    // An interrupted removal leaves indexes too, but then the offsets lie in the file before.
    const isHole = before === undefined || lost.at(-1)! > before || await endOf(folder, before) === base
    if (isHole && await hasIndexes(disk, directory, base)) lost.push(base)
  }
  // The newest comes first, so that a crash cannot make one file seem to be the whole of a longer hole.
  for (const base of lost.toReversed()) {
    const path = segmentPath(directory, base, 'log')
    await withFile(await disk.open(path, 'write'), async file => await writeAt(file, [new Uint8Array(1)], 0, false))
    // Retention must not take the file for a new one.
    await disk.setModified(path, (await disk.stat(segmentPath(directory, base, 'timeindex')))!.modifiedMs)
    bases.splice(bases.findIndex(other => other > base), 0, base)
  }
  const found = lost.map(base => at(base, 'the file was missing'))
  if (start >= bases[0]!) return found
  return [at(start, `offsets ${start} to ${bases[0]! - 1} are missing, so this replica begins after them`), ...found]
}

const at = (offset: Offset, reason: string): LostSegment => ({ segmentBase: offset, position: 0, offset, reason })

/** Returns the offset after a segment's last batch. */
async function endOf ({ disk, directory }: Folder, base: Offset): Promise<number> {
  const path = segmentPath(directory, base, 'log')
  const { size } = (await disk.stat(path))!
  const index = await readOffsetIndex(disk, directory, base, size)
  let end: number = base
  await walkBatches(disk, path, index.floorPosition(Infinity as Offset), size, (bytes, at) => {
    end = nextOffsetOf(bytes, at)
    return true
  })
  return end
}
