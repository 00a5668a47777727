/**
 * Replaces adjacent segments by their compacted copy, `<base>.log.new`, so that a crash leaves either all of them or
 * the copy.
 *
 * ```
 *  remove the first input's indexes | sync | rename the copy over it | sync | remove the others | sync | write indexes
 * ```
 * Recovery can finish an interrupted swap without a journal. A segment without indexes may be a renamed copy, so
 * recovery scans it. If that segment ends exactly where a later one begins, recovery deletes the segments in between.
 */
import type { Offset } from '../../../base/ids.ts'
import { type Disk, ignoreDiskFull } from '../../disk/disk.ts'
import type { Scan, ScannedIndex } from '../recovery/scan.ts'
import { removeSegments, saveIndexes } from '../segments/segment-files.ts'
import { copyPath, offsetOfName, Segment, segmentPath } from '../segments/segment.ts'
import type { Spans } from '../visible-spans.ts'

/** Describes the compacted copy of one or more segments, once it is fully written and synced. */
export interface Output extends ScannedIndex {
  readonly modifiedMs: number
  readonly hasAborted: boolean
  readonly spans: Spans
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
  visibility: { replaceSpans(segment: Segment, spans: Spans): void },
  inputs: readonly Segment[],
  output: Output
): Promise<void> {
  const { base, firstMs } = inputs[0]!
  const segment = new Segment(base, firstMs)
  segment.addScanned(output)
  segment.writtenMs = output.modifiedMs
  segment.seenMs = undefined
  segment.hasAborted = output.hasAborted
  segment.fileId = (await disk.stat(copyPath(directory, base)))!.id
  await disk.remove(segmentPath(directory, base, 'timeindex'))
  await disk.remove(segmentPath(directory, base, 'index'))
  await disk.syncFolder(directory)
  try {
    for (const input of inputs) input.isReplaced = true
    await disk.rename(copyPath(directory, base), segmentPath(directory, base, 'log'))
    segments.splice(segments.indexOf(inputs[0]!), inputs.length, segment)
    visibility.replaceSpans(segment, output.spans)
    await disk.syncFolder(directory)
    if (!output.hasAborted) await disk.remove(segmentPath(directory, base, 'aborted'))
    await removeSegments(disk, directory, inputs.slice(1))
    // On a full disk the indexes stay in memory, and the next start writes them.
    await saveIndexes(disk, directory, segment).then(() => segment.close(segment.size), ignoreDiskFull)
  } catch (cause) {
    throw new SwapError(`cannot replace segment ${base} by its compacted copy: ${String(cause)}`, { cause })
  }
}

/**
 * Removes the segments that a compacted copy has replaced but that a crash left on disk. Returns the base offsets of
 * the remaining segments.
 * @param names  the files in the log's folder
 */
export async function finishSwaps (
  { disk, directory, scan }: { readonly disk: Disk, readonly directory: string, readonly scan: Scan },
  names: readonly string[]
): Promise<Offset[]> {
  const bases = names.map(name => offsetOfName(name, 'log')).filter(base => base !== undefined)
  const indexed = new Set(names.map(name => offsetOfName(name, 'timeindex')))
  for (let index = 0; index < bases.length - 1; index++) {
    const base = bases[index]!
    if (indexed.has(base)) continue
    // A segment without an index may be a compacted copy whose rename was not synced before the process died. Sync it
    // now, so that a power loss cannot undo the rename after recovery has relied on it.
    await disk.syncFolder(directory)
    if (index + 2 >= bases.length) break
    const path = segmentPath(directory, base, 'log')
    const { fault, endOffset } = await scan({
      path,
      fromPosition: 0,
      fromOffset: base,
      toPosition: (await disk.stat(path))!.size,
      indexIntervalBytes: Infinity,
      proofDistance: Infinity
    })
    const count = bases.indexOf(endOffset) - index - 1
    if (fault || count <= 0) continue
    await removeSegments(disk, directory, bases.splice(index + 1, count).map(input => new Segment(input, 0)))
  }
  return bases
}
