/**
 * Finds the segments whose files have disappeared while the log was closed. Each gets a damaged stand-in, so that it is
 * repaired under its own name, which the table of pending messages refers to. The leftover indexes tell that name.
 */
import type { Offset } from '../../../base/ids.ts'
import { nextOffsetOf } from '../../../protocol/record/record-batch.ts'
import { replaceWhole } from '../../disk/checked-file.ts'
import type { Disk } from '../../disk/disk.ts'
import { walkBatches } from '../recovery/scan.ts'
import { hasIndexes, readOffsetIndex } from '../segments/segment-files.ts'
import { offsetOfName, segmentPath } from '../segments/segment.ts'
import { TimeIndex } from '../segments/time-index.ts'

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

/** The size of the file that stands in for a lost one. A closed segment must not be empty. */
export const standInBytes = 1

/**
 * Adds the stand-ins to `bases`, and returns them. An only replica that has lost its oldest segments begins after them,
 * which suits an operator who has deleted them to free a disk. That loss is returned too.
 *
 * @param start  the saved log start, which moves before any file is removed
 */
export async function recreateLost (folder: Folder, bases: Offset[], start = bases[0]!): Promise<LostSegment[]> {
  if (folder.hasOthers !== true) {
    const reason = `offsets ${start} to ${bases[0]! - 1} are missing, so the partition begins after them`
    return start < bases[0]! ? [at(start, reason)] : []
  }
  const lost = await findLost(folder, bases, start)
  // The newest comes first, so that a crash cannot make one file seem to be the whole of a longer hole.
  for (const base of lost.toReversed()) {
    const index = bases.findIndex(other => other > base)
    await writeStandIn(folder, base, bases[index]!)
    bases.splice(index, 0, base)
  }
  return lost.map(base => at(base, 'the file was missing'))
}

async function findLost (folder: Folder, bases: readonly Offset[], start: Offset): Promise<Offset[]> {
  const known = new Set(bases)
  const orphans = folder.names.flatMap(name => offsetOfName(name, 'timeindex') ?? [])
    .filter(base => !known.has(base) && base < bases.at(-1)!).sort((a, b) => a - b)
  const first = Math.max(...[orphans, bases].map(all => all.findLast(base => base <= start) ?? -1))
  const lost = first < 0 ? [start] : []
  for (const base of orphans.filter(base => base >= first)) {
    const before = bases.findLast(other => other < base)
    // An interrupted removal leaves indexes too, but then the offsets lie in the file before.
    if (before === undefined || lost.at(-1)! > before || await endOf(folder, before) === base) lost.push(base)
  }
  return lost
}

async function writeStandIn ({ disk, directory }: Folder, base: Offset, next: Offset): Promise<void> {
  // Retention must not take the file for a new one.
  const { modifiedMs } = (await disk.stat(segmentPath(directory, next, 'log')))!
  // Recovery would scan a segment without indexes, and then give up the whole log.
  if (!await hasIndexes(disk, directory, base)) {
    const times = new TimeIndex(base)
    times.add(Math.ceil(modifiedMs), base)
    await disk.remove(segmentPath(directory, base, 'index'))
    await replaceWhole(disk, segmentPath(directory, base, 'timeindex'), [times.encode(0)])
  }
  const path = segmentPath(directory, base, 'log')
  await replaceWhole(disk, path, [new Uint8Array(standInBytes)])
  await disk.setModified(path, modifiedMs)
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
