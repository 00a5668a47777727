/** Finds the history of a salvaged partition, among the extents of its copies and the objects in the archive. */
import { ArchivedPartition, isLostExtent } from '../../backup/archived-partition.ts'
import type { AssembledLog, Sources } from '../../backup/assembly/assembler.ts'
import { type HeldLog, keyOf, overlap } from '../../backup/assembly/holdings.ts'
import type { ArchivedHistory, PartitionCopy } from '../../backup/manifest.ts'
import type { ArchiveIndex, ArchiveExtent } from '../../protocol/domain/archive.ts'
import { checkChunk, type Range } from '../../storage/objects/batches.ts'
import { chainExtents, type KnownExtent, lostExtent } from './extent-chain.ts'

export interface FoundExtents {
  /** Its extents reach the log's `visibleStart`. Undefined if there are none. */
  readonly history?: ArchivedHistory
  /** The end and term of the last batch that was found in the archive itself. */
  readonly last?: { readonly end: number, readonly lastTerm: number } | undefined
  /** Where the archive has uploads of another history. */
  readonly foreign: readonly Range[]
}

/** @param generation  that of the topic's settings, which may be older than the extents */
export async function findExtents (
  { choices, archive: given, reader, warn }: Sources,
  clusterId: string,
  log: AssembledLog,
  generation: number,
  copy: Omit<PartitionCopy, 'state'> | undefined
): Promise<FoundExtents> {
  const chosen = log.winner?.chosen
  const all = [chosen ?? [], ...choices.map(holdings => holdings.get(keyOf(log)) ?? [])].flat()
  generation = Math.max(generation, ...all.map(({ copy }) => copy.history?.generation ?? 0))
  if (generation === 0) return { foreign: [] }
  const { known, start: knownStart } = knownExtents([...new Set(all)], generation)
  const archive = given && new ArchivedPartition(given.store, clusterId, log, generation)
  const isBackup = chosen?.source.kind === 'backup'
  let { rows: extents, foreign } = await chainExtents(
    archive,
    knownStart,
    known,
    copy && {
      start: Math.max(copy.firstOffset, copy.cleanEnd),
      end: copy.end,
      doubtedTerm: isBackup ? Infinity : copy.lastTerm,
      chunks: async () => copy.chunks.map(chunk => ({ ...chunk, read: () => reader.read(chunk) }))
    }
  )

  let start = knownStart
  const deletedEnd = await archive?.deletedEnd(extents, isBackup ? chosen.source.createdMs : 0) ?? 0
  const isAllDeleted = deletedEnd >= (extents.at(-1)?.row.end ?? 0)
  if (deletedEnd > Math.max(start, extents[0]?.row.start ?? Infinity)) {
    warn(`the archive's deleted messages of ${log.topic} partition ${log.partition} are left out; a replay finds them`)
    // The log then stays as it is, and so does the history that was backed up with it.
    if (isAllDeleted) extents = (await chainExtents(undefined, start, known)).rows
    else start = deletedEnd
  }
  if (extents.length === 0) return { foreign }
  const last = archive === undefined || isAllDeleted ? undefined : await lastBatch(archive, extents)
  const [{ end }, visibleStart] = [extents.at(-1)!.row, copy?.visibleStart ?? 0]
  if (end < visibleStart) extents.push(lostExtent(end, visibleStart))
  const store = given?.url ?? all.map(({ copy }) => copy.history?.store).find(store => store !== undefined)
  return { history: { generation, store, start, rows: extents }, last, foreign }
}

/** Returns the extents of the copies as far as they agree with those of the first, and the partition's start. */
function knownExtents (copies: readonly HeldLog[], generation: number) {
  const extentsOf = ({ copy: { history } }: HeldLog) => history?.generation === generation ? history.rows : []
  const own = copies.slice(0, 1).flatMap(extentsOf).filter(held => !isLostExtent(held)).map(({ row: extent }) => extent)
  const names = new Set(own.map(({ index }) => index))
  const differs = (held: ArchiveIndex): boolean =>
    !names.has(held.row.index) && !isLostExtent(held) &&
    own.some(extent => overlap(extent, held.row) && !isExtension(extent, held.row))
  const known: KnownExtent[] = []
  let start = 0
  for (const one of copies) {
    const fork = extentsOf(one).findIndex(differs)
    for (const held of extentsOf(one).slice(0, fork < 0 ? undefined : fork)) {
      known.push({ held, source: held.row.end <= (own.at(-1)?.end ?? 0) ? 'chosen log' : 'other log' })
    }
    // A survivor without extents may have lost them, whereas a backup without extents begins at the partition's start.
    const { source, copy } = one
    if (fork < 0) start = Math.max(start, copy.history?.start ?? (source.kind === 'backup' ? copy.visibleStart : 0))
  }
  return { known, start }
}

const isExtension = (a: ArchiveExtent, b: ArchiveExtent): boolean =>
  a.start === b.start && a.begunMs === b.begunMs && a.end !== b.end

async function lastBatch (archive: ArchivedPartition, extents: readonly ArchiveIndex[]): Promise<FoundExtents['last']> {
  for (const { row: extent } of extents.toReversed()) {
    for (const listed of (await archive.chunksOf(extent)).filter(({ end }) => end <= extent.end).reverse()) {
      const chunk = await archive.read(listed)
      if (chunk !== undefined) return checkChunk(chunk.batches, chunk)
    }
  }
  return undefined
}
