/**
 * Replaces adjacent segments by their compacted or repaired copy, `<base>.log.new`, so that a crash leaves either all
 * of them or the copy.
 *
 * ```
 *  remove the first input's indexes | sync | rename the copy over it | sync | remove the others | sync | write indexes
 * ```
 * Recovery can finish an interrupted swap without a journal. A segment without indexes may be a renamed copy, so
 * recovery scans it. If that segment ends exactly where a later one begins, recovery deletes the segments in between.
 */
import { join } from 'node:path'
import { assert } from '../../../base/assert.ts'
import type { Offset } from '../../../base/ids.ts'
import { syncFile } from '../../disk/checked-file.ts'
import { briefly, type Disk, ignoreDiskFull, withFile } from '../../disk/disk.ts'
import type { Scan, ScannedIndex } from '../recovery/scan.ts'
import { removeSegments, saveIndexes } from '../segments/segment-files.ts'
import { copyPath, offsetOfName, Segment, segmentPath } from '../segments/segment.ts'

/** Describes the compacted copy of one or more segments, once it is fully written and synced. */
export interface Output extends ScannedIndex {
  readonly modifiedMs: number
  /** Undefined if the copy has the same offsets as its one input, whose `.aborted` file then stays as it is. */
  readonly hasAborted: boolean | undefined
  /** Whether a repair may have added the offsets of lost files. Without the `.aborted` file, readers then scan. */
  readonly mayHaveGrown?: boolean
}

/**
 * Replacing segments by their compacted copy failed after the rename had begun. The log must be reopened, because only
 * recovery can tell which files now belong to it.
 */
export class SwapError extends Error {
  override name = 'SwapError'
}

/**
 * Replaces the segments `inputs` by their compacted copy, on disk and in `segments`.
 * @throws SwapError if the log must be reopened. After any other error the log still consists of the old segments.
 */
export async function swapSegments (
  disk: Disk,
  directory: string,
  segments: Segment[],
  visibility: { forgetSpans(segment: Segment): void },
  inputs: readonly Segment[],
  output: Output
): Promise<void> {
  const { base, firstMs } = inputs[0]!
  const first = segments.indexOf(inputs[0]!)
  assert(inputs.every((input, index) => input === segments[first + index]), 'a copy replaces adjacent segments')
  assert(first + inputs.length < segments.length && output.endPosition > 0, 'a copy is closed, and has batches')
  const segment = new Segment(base, firstMs)
  segment.addScanned(output)
  segment.writtenMs = output.modifiedMs
  segment.seenMs = undefined
  segment.hasAborted = output.hasAborted ?? inputs[0]!.hasAborted
  segment.fileId = (await disk.stat(copyPath(directory, base)))!.id
  if (output.mayHaveGrown === true) {
    await disk.remove(segmentPath(directory, base, 'aborted'))
    await disk.syncFolder(directory)
  }
  await disk.remove(segmentPath(directory, base, 'timeindex'))
  await disk.remove(segmentPath(directory, base, 'index'))
  await disk.syncFolder(directory)
  try {
    for (const input of inputs) input.isReplaced = true
    await disk.rename(copyPath(directory, base), segmentPath(directory, base, 'log'))
    segments.splice(segments.indexOf(inputs[0]!), inputs.length, segment)
    visibility.forgetSpans(segment)
    await disk.syncFolder(directory)
    if (output.hasAborted === false) await disk.remove(segmentPath(directory, base, 'aborted'))
    await removeSegments(disk, directory, inputs.slice(1))
    // On a full disk the indexes stay in memory, and the next start writes them.
    await saveIndexes(disk, directory, segment).then(() => segment.close(segment.size), ignoreDiskFull)
  } catch (cause) {
    throw new SwapError(`cannot replace segment ${base} by its compacted copy: ${String(cause)}`, { cause })
  }
}

interface Folder {
  readonly disk: Disk
  readonly directory: string
  readonly scan: Scan
}

/**
 * Completes the swaps that a crash has interrupted, and removes all other unfinished files. Returns the base offsets of
 * the remaining segments.
 * @param names  the files in the log's folder
 */
export async function finishSwaps (folder: Folder, names: readonly string[]): Promise<Offset[]> {
  const { disk, directory } = folder
  const bases = names.map(name => offsetOfName(name, 'log')).filter(base => base !== undefined)
  const indexed = new Set(names.map(name => offsetOfName(name, 'timeindex')))
  for (const name of names.filter(name => name.endsWith('.new'))) {
    const base = offsetOfName(name, 'log.new') ?? -1 as Offset
    const later = bases.includes(base) && !indexed.has(base) ? bases.filter(other => other > base) : []
    if (later.length === 0 || !await finishRepair(folder, base, later)) await disk.remove(join(directory, name))
  }
  for (let index = 0; index < bases.length - 1; index++) {
    const base = bases[index]!
    if (indexed.has(base)) continue
    // A segment without an index may be a compacted copy whose rename was not synced before the process died. Sync it
    // now, so that a power loss cannot undo the rename after recovery has relied on it.
    await disk.syncFolder(directory)
    if (index + 2 >= bases.length) break
    const count = bases.indexOf(await intactEnd(folder, segmentPath(directory, base, 'log'), base)) - index - 1
    if (count <= 0) continue
    await removeSegments(disk, directory, bases.splice(index + 1, count).map(input => new Segment(input, 0)))
  }
  return bases
}

/**
 * Renames the whole copy of a damaged segment, and returns whether there was one. Recovery would otherwise scan the
 * segment for its lost indexes, and give up the entire log.
 * @param later  the base offsets of the following segments
 */
async function finishRepair (folder: Folder, base: Offset, later: readonly Offset[]): Promise<boolean> {
  const { disk, directory } = folder
  const [path, copy] = [segmentPath(directory, base, 'log'), copyPath(directory, base)]
  if (!later.includes(await intactEnd(folder, copy, base))) return false
  if (await intactEnd(folder, path, base) >= later[0]!) return false
  await withFile(await disk.open(copy, 'write', briefly), syncFile)
  await disk.rename(copy, path)
  return true
}

/** Returns the offset at which a file's batches end, or -1 if invalid bytes follow. */
async function intactEnd ({ disk, scan }: Folder, path: string, base: Offset): Promise<Offset> {
  const { fault, endOffset } = await scan({
    path,
    fromPosition: 0,
    fromOffset: base,
    toPosition: (await disk.stat(path))?.size ?? 0,
    indexIntervalBytes: Infinity,
    proofDistance: Infinity
  })
  return fault ? -1 as Offset : endOffset
}
