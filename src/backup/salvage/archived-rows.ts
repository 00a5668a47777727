/** Finds the history of a salvaged partition, among the rows of its copies and the objects in the archive. */
import { ArchivedPartition, isLostRow } from '../../backup/archived-partition.ts'
import type { AssembledLog, Sources } from '../../backup/assembly/assembler.ts'
import { type HeldLog, keyOf, overlap } from '../../backup/assembly/holdings.ts'
import type { ArchivedHistory, PartitionCopy } from '../../backup/manifest.ts'
import type { ArchiveIndex, ArchiveRow } from '../../protocol/domain/archive.ts'
import { checkChunk, type Range } from '../../storage/objects/batches.ts'
import { chainRows, type KnownRow, lostRow } from './row-chain.ts'

export interface FoundRows {
  /** Its rows reach the log's `visibleStart`. Undefined if there are none. */
  readonly history?: ArchivedHistory
  /** The end and term of the last batch that was found in the archive itself. */
  readonly last?: { readonly end: number, readonly lastTerm: number } | undefined
  /** Where the archive has uploads of another history. */
  readonly foreign: readonly Range[]
}

/** @param generation  that of the topic's settings, which may be older than the rows */
export async function findRows (
  { choices, archive: given, reader, warn }: Sources,
  clusterId: string,
  log: AssembledLog,
  generation: number,
  copy: Omit<PartitionCopy, 'state'> | undefined
): Promise<FoundRows> {
  const chosen = log.winner?.chosen
  const all = [chosen ?? [], ...choices.map(holdings => holdings.get(keyOf(log)) ?? [])].flat()
  generation = Math.max(generation, ...all.map(({ copy }) => copy.history?.generation ?? 0))
  if (generation === 0) return { foreign: [] }
  const { known, start: knownStart } = knownRows([...new Set(all)], generation)
  const archive = given && new ArchivedPartition(given.store, clusterId, log, generation)
  const isBackup = chosen?.source.kind === 'backup'
  let { rows, foreign } = await chainRows(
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
  const deletedEnd = await archive?.deletedEnd(rows, isBackup ? chosen.source.createdMs : 0) ?? 0
  const isAllDeleted = deletedEnd >= (rows.at(-1)?.row.end ?? 0)
  if (deletedEnd > Math.max(start, rows[0]?.row.start ?? Infinity)) {
    warn(`the archive's deleted messages of ${log.topic} partition ${log.partition} are left out; a replay finds them`)
    // The log then stays as it is, and so does the history that was backed up with it.
    if (isAllDeleted) rows = (await chainRows(undefined, start, known)).rows
    else start = deletedEnd
  }
  if (rows.length === 0) return { foreign }
  const last = archive === undefined || isAllDeleted ? undefined : await lastBatch(archive, rows)
  const [{ end }, visibleStart] = [rows.at(-1)!.row, copy?.visibleStart ?? 0]
  if (end < visibleStart) rows.push(lostRow(end, visibleStart))
  const store = given?.url ?? all.map(({ copy }) => copy.history?.store).find(store => store !== undefined)
  return { history: { generation, store, start, rows }, last, foreign }
}

/** Returns the rows of the copies as far as they agree with those of the first, and the partition's start. */
function knownRows (copies: readonly HeldLog[], generation: number) {
  const rowsOf = ({ copy: { history } }: HeldLog) => history?.generation === generation ? history.rows : []
  const own = copies.slice(0, 1).flatMap(rowsOf).filter(held => !isLostRow(held)).map(({ row }) => row)
  const names = new Set(own.map(({ index }) => index))
  const differs = (held: ArchiveIndex): boolean =>
    !names.has(held.row.index) && !isLostRow(held) &&
    own.some(row => overlap(row, held.row) && !isExtension(row, held.row))
  const known: KnownRow[] = []
  let start = 0
  for (const one of copies) {
    const fork = rowsOf(one).findIndex(differs)
    for (const held of rowsOf(one).slice(0, fork < 0 ? undefined : fork)) {
      known.push({ held, source: held.row.end <= (own.at(-1)?.end ?? 0) ? 'chosen log' : 'other log' })
    }
    // A survivor without rows may have lost them, whereas a backup without rows begins at the partition's start.
    const { source, copy } = one
    if (fork < 0) start = Math.max(start, copy.history?.start ?? (source.kind === 'backup' ? copy.visibleStart : 0))
  }
  return { known, start }
}

const isExtension = (a: ArchiveRow, b: ArchiveRow): boolean =>
  a.start === b.start && a.begunMs === b.begunMs && a.end !== b.end

async function lastBatch (archive: ArchivedPartition, rows: readonly ArchiveIndex[]): Promise<FoundRows['last']> {
  for (const { row } of rows.toReversed()) {
    for (const listed of (await archive.chunksOf(row)).filter(({ end }) => end <= row.end).reverse()) {
      const chunk = await archive.read(listed)
      if (chunk !== undefined) return checkChunk(chunk.batches, chunk)
    }
  }
  return undefined
}
