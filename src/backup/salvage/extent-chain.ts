/** Chains the extents of one partition, from those that its logs know and the objects in its archive. */
import {
  type ArchivedObject,
  type ArchivedPartition,
  isLostExtent,
  unknownMark
} from '../../backup/archived-partition.ts'
import { overlap, without } from '../../backup/assembly/holdings.ts'
import { readAhead } from '../../backup/history-reader.ts'
import type { Offset } from '../../base/ids.ts'
import { forEach } from '../../base/overlap.ts'
import { type ArchiveIndex, type ArchiveExtent, objectName, partsOfName } from '../../protocol/domain/archive.ts'
import type { Range } from '../../storage/objects/batches.ts'
import { type Candidate, type ChosenLog, oneHistory } from './forks.ts'

export type KnownExtent = Pick<Candidate, 'held' | 'source'>

/**
 * Returns extents that follow each other from `start` on, and the offsets at which uploads of another history were left
 * out. An extent may begin within the previous one.
 */
export async function chainExtents (
  archive: ArchivedPartition | undefined,
  start: number,
  known: readonly KnownExtent[] = [],
  log?: ChosenLog
) {
  known = known.filter(({ held }) => !isLostExtent(held) || archive === undefined)
  const found = archive === undefined ? [] : await unknownExtents(archive, start, known)
  const dates = new Map((await archive?.objects())?.map(({ name, modifiedMs }) => [name, modifiedMs]))
  const { kept, foreign } = await oneHistory(
    [...known, ...found].map(({ held, source }) => ({
      held,
      source,
      start: held.row.start,
      end: held.row.end,
      modifiedMs: dates.get(held.row.index) ?? dates.get(held.row.index.replace(/json$/, 'log')) ?? NaN,
      chunks: async () =>
        (await archive?.chunksOf(held.row) ?? [])
          .map(chunk => ({ ...chunk, read: async () => (await archive!.read(chunk))?.batches }))
    })),
    log
  )

  const candidates = kept.sort((a, b) => b.start - a.start)
  const extents: ArchiveIndex[] = []
  for (let end = start, begun: Candidate[] = []; candidates.length + begun.length > 0;) {
    const from = begun.length > 0 ? end : Math.max(end, candidates.at(-1)!.start)
    while ((candidates.at(-1)?.start ?? Infinity) <= from) begun.push(candidates.pop()!)
    const best = begun.sort((a, b) => rank(a) - rank(b) || a.end - b.end).pop()!
    // The extents hide the log below their end, so the remains of an interrupted upload must not add a hole there.
    const hidesLog = best.source === 'chunk' && log !== undefined && overlap({ start: end, end: best.start }, log)
    if (best.end <= end || hidesLog) continue
    // The archive may have expired more than any copy knows, but a log's own extents begin at its start.
    if (best.start > end && (extents.length > 0 || archive === undefined)) extents.push(lostExtent(end, best.start))
    extents.push({ ...best.held, row: { ...best.held.row, end: best.end as Offset } })
    end = best.end
  }
  return { rows: extents, foreign }
}

/** An extent whose chunks a backup holds outlives the archive. Only an index knows the outcomes of all transactions. */
const rank = ({ source, held }: Candidate): number =>
  source === 'chunk' ? -2 : source === 'index' ? -1 : held.chunks.length

/** The index of this extent does not exist, so a restore lists its offsets as lost. */
export function lostExtent (start: number, end: number): ArchiveIndex {
  const index = objectName(start, end, unknownMark, 'json')
  return {
    row: { start, end, bytes: 0, maxTimestamp: -1, newestMs: 0, begunMs: 0, index } as ArchiveExtent,
    chunks: []
  }
}

/** Returns the extents of the archive's further indexes, and one for each chunk that no index lists. */
async function unknownExtents (
  archive: ArchivedPartition,
  start: number,
  known: readonly KnownExtent[]
): Promise<KnownExtent[]> {
  const certain = known.filter(({ source }) => source === 'chosen log').map(({ held }): Range => held.row).sort((
    a,
    b
  ) => a.start - b.start)
  // Another history that reaches beyond these extents also overlaps the last one, which gives it away.
  const wanted = without({ start, end: Infinity }, certain.filter(extent => extent.start < certain.at(-1)!.start))
  const objects = (await archive.objects()).filter(object => wanted.some(range => overlap(range, object)))
  const knownNames = new Set(known.map(({ held }) => held.row.index))
  const found: KnownExtent[] = []
  // An index ends like its last chunk, so this also passes over those that an extension has superseded.
  const listed = new Set<string>()
  const keyOf = ({ end, random }: Pick<ArchivedObject, 'end' | 'random'>): string => `${end} ${random}`
  const versions = Map.groupBy(objects.filter(({ isIndex }) => isIndex), ({ start }) => start)
  await forEach([...versions.values()], readAhead.chunksMax, async alike => {
    for (const object of alike.sort((a, b) => b.end - a.end)) {
      const index = listed.has(keyOf(object)) ? undefined : await archive.index(object.name)
      if (index === undefined) continue
      for (const { name } of index.chunks) listed.add(keyOf(partsOfName(name)!))
      if (!knownNames.has(object.name)) found.push({ source: 'index', held: { row: index.row, chunks: [] } })
    }
  })
  await forEach(objects.filter(one => !one.isIndex && !listed.has(keyOf(one))), readAhead.chunksMin, async object => {
    const chunk = await archive.read(object)
    if (chunk === undefined) return
    const { start, end, bytes, maxTimestamp } = chunk
    const newestMs = Math.floor(Math.min(maxTimestamp < 0 ? Infinity : maxTimestamp, object.modifiedMs))
    const index = objectName(start, end, object.random, 'json')
    found.push({
      source: 'chunk',
      held: { row: { start, end, bytes, maxTimestamp, newestMs, begunMs: newestMs, index }, chunks: [] }
    })
  })
  return found.sort((a, b) => a.held.row.index < b.held.row.index ? -1 : 1)
}
