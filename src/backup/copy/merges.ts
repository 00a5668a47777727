/**
 * Plans which chunks a run merges. Each run adds a chunk to every log that has grown, and a manifest names them all.
 * Merging keeps a copy to one chunk for every half of `chunkBytes`, plus at most twice `smallChunksMax`.
 *
 * Neighbours are merged once they fill a chunk, so a busy log is uploaded twice in all. A quiet log has too many chunks
 * before that. Its newest ones are merged earlier, and each such merge makes them several times larger.
 */
import type { Chunk } from '../../storage/objects/batches.ts'
import { sizeOf } from '../../storage/objects/objects.ts'
import { copyTuning } from './tuning.ts'

/** Logs that grow alike are due together. Their merges are spread over this many runs, so that none takes long. */
const spreadRuns = 8
/** A run may always write this many full chunks. */
const budgetChunksMin = 64

type Sized = Pick<Chunk, 'bytes'>

/** Returns the groups of neighbours to merge in each log. The logs with the most surplus chunks come first. */
export function planMerges<Log extends { readonly chunks: readonly Sized[] }> (
  logs: readonly Log[]
): Array<{ readonly log: Log, readonly groups: Array<Array<Log['chunks'][number]>> }> {
  const { chunkBytes } = copyTuning
  // The last run has added up to two chunks to a log, and merging must keep up with that.
  const shares = logs.reduce((sum, { chunks }) => sum + chunkBytes / spreadRuns + sizeOf(chunks.slice(-2)), 0)
  let budget = Math.max(shares, budgetChunksMin * chunkBytes)
  return logs.map(log => ({ log, surplus: surplusOf(log.chunks) })).sort((a, b) => b.surplus - a.surplus)
    .flatMap(({ log }) => {
      // The last chunk stays, because the next run judges by it whether the copy still belongs to the log. The newest
      // groups come first, because the oldest expire soonest.
      const due = budget > 0 ? dueGroups(log.chunks.slice(0, -1)).reverse() : []
      const groups = due.filter(group => (budget -= sizeOf(group)) + sizeOf(group) > 0)
      return groups.length > 0 ? { log, groups } : []
    })
}

const surplusOf = (chunks: readonly Sized[]): number => chunks.length - sizeOf(chunks) / (copyTuning.chunkBytes / 2)

function dueGroups<Item extends Sized> (chunks: readonly Item[]): Item[][] {
  const { chunkBytes, smallChunksMax } = copyTuning
  if (chunks.filter(({ bytes }) => bytes < chunkBytes / 2).length <= smallChunksMax) return []
  const groups = groupsOf(chunks, chunkBytes / 2)
  const savedCount = groups.reduce((sum, group) => sum + group.length - 1, 0)
  // Large chunks are written again only if they separate too many small ones.
  return surplusOf(chunks) - savedCount > smallChunksMax ? groupsOf(chunks, chunkBytes) : groups
}

/** @param largeBytes  a chunk of this size stays alone */
function groupsOf<Item extends Sized> (chunks: readonly Item[], largeBytes: number): Item[][] {
  const { chunkBytes, smallChunksMax } = copyTuning
  const groups: Item[][] = []
  let freeBytes = 0
  for (const chunk of chunks) {
    const bytes = chunk.bytes < largeBytes ? chunk.bytes : chunkBytes
    if (bytes > freeBytes) {
      groups.push([])
      freeBytes = chunkBytes
    }
    groups.at(-1)!.push(chunk)
    freeBytes -= bytes
  }
  // The newest group may still grow. A chunk is left out of it unless the merge makes it this many times larger.
  const [newest, growth] = [groups.pop()!, smallChunksMax / 8]
  if (newest.length > smallChunksMax) {
    while (newest.length > 0 && newest[0]!.bytes * growth > sizeOf(newest)) newest.shift()
    groups.push(newest)
  }
  return groups.filter(group => group.length > 1)
}
