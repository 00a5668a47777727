/** Finds the history of a salvaged partition, among the rows of its copies and the indexes in the archive. */
import type { AssembledLog, Sources } from '../../backup/assembly/assembler.ts'
import { keyOf } from '../../backup/assembly/holdings.ts'
import { ifDamaged } from '../../store/backup-error.ts'
import { checkChunk } from '../../store/batches.ts'
import { historyFolder } from '../../backup/history.ts'
import { getIndex } from '../../store/archive-index.ts'
import type { ArchivedHistory } from '../../backup/manifest.ts'
import { getObject } from '../../store/objects.ts'
import type { Store } from '../../store/store.ts'
import { type ArchiveIndex, type ArchiveRow, endInName, objectName } from '../../domain/archive.ts'

const absent = ifDamaged(() => undefined)

export interface FoundRows {
  /** Its rows reach `visibleStart`. */
  readonly history: ArchivedHistory
  /** The end and term of the last batch that was found in the archive itself. */
  readonly last: { readonly end: number, readonly lastTerm: number } | undefined
}

/**
 * @param generation  that of the topic's settings, which may be older than the rows
 * @param visibleStart  where the partition's log begins
 */
export async function findRows (
  { choices, archive }: Sources,
  clusterId: string,
  log: AssembledLog,
  generation: number,
  visibleStart: number
): Promise<FoundRows | undefined> {
  const held = [log.winner?.chosen ?? [], ...choices.map(holdings => holdings.get(keyOf(log)) ?? [])].flat()
  generation = Math.max(generation, ...held.map(({ copy }) => copy.history?.generation ?? 0))
  if (generation === 0) return undefined
  const histories = held.flatMap(({ copy: { history } }) => history?.generation === generation ? history : [])
  // A survivor without rows may have lost them, whereas a backup without rows begins at the partition's start.
  const start = Math.max(
    0,
    ...held.map(({ source, copy }) => copy.history?.start ?? (source.kind === 'backup' ? copy.visibleStart : 0))
  )
  const folder = historyFolder(clusterId, log, generation)
  const known = histories.flatMap(({ rows }) => rows)
  const rows = await chain(start, known, archive?.store, folder)
  if (rows.length === 0) return undefined
  const last = archive && await lastBatch(archive.store, folder, rows)
  const { end } = rows.at(-1)!.row
  if (end < visibleStart) rows.push(lostRow(end, visibleStart))
  const store = archive?.url ?? histories.find(({ store }) => store !== undefined)?.store
  return { history: { generation, store, start, rows }, last }
}

/**
 * Returns rows that follow each other from `start` on. Those of a log come first, because the archive also has the
 * uploads of deposed leaders. These hold committed batches too, but may overlap the others.
 */
async function chain (start: number, known: readonly ArchiveIndex[], archive: Store | undefined, folder: string) {
  const names = await Array.fromAsync(archive?.list(folder) ?? [], ({ name }) => name.slice(folder.length))
  const candidates = [
    ...known.map(held => ({ start: held.row.start, end: held.row.end, name: held.row.index, held })),
    ...names.filter(name => name.endsWith('.json') && endInName(name) < Infinity)
      .map(name => ({ start: Number.parseInt(name), end: endInName(name), name, held: undefined }))
  ].sort((a, b) => b.start - a.start)
  const rows: ArchiveIndex[] = []
  for (let end = start, begun: typeof candidates = []; candidates.length + begun.length > 0;) {
    const from = begun.length > 0 ? end : Math.max(end, candidates.at(-1)!.start)
    while ((candidates.at(-1)?.start ?? Infinity) <= from) begun.push(candidates.pop()!)
    const best = begun.sort((a, b) => rank(a.held) - rank(b.held) || a.end - b.end).pop()!
    if (best.end <= end) continue
    const row = best.held?.row ?? (await getIndex(archive!, folder, best.name).catch(absent))?.row
    if (row === undefined) continue
    // The archive may have expired more than any copy knows, but a log's own rows begin at its start.
    if (row.start > end && (rows.length > 0 || archive === undefined)) rows.push(lostRow(end, row.start))
    rows.push(best.held ?? { row, chunks: [] })
    end = row.end
  }
  return rows
}

/** A row whose chunks a backup holds outlives the archive. */
const rank = (held: ArchiveIndex | undefined): number => held?.chunks.length ?? -1

/** The index of this row does not exist, so a restore lists its offsets as lost. */
function lostRow (start: number, end: number): ArchiveIndex {
  const index = objectName(start, end, unknownMark, 'json')
  return { row: { start, end, bytes: 0, maxTimestamp: -1, newestMs: 0, begunMs: 0, index } as ArchiveRow, chunks: [] }
}

const unknownMark = 'unknown'
export const isLostRow = ({ row }: ArchiveIndex): boolean => row.index.includes(unknownMark)

async function lastBatch (archive: Store, folder: string, rows: readonly ArchiveIndex[]): Promise<FoundRows['last']> {
  for (const { row } of rows.toReversed()) {
    for (const chunk of (await getIndex(archive, folder, row.index).catch(absent))?.chunks.toReversed() ?? []) {
      const batches = await getObject(archive, { ...chunk, name: folder + chunk.name }).catch(absent)
      if (batches !== undefined) return checkChunk(batches, chunk)
    }
  }
  return undefined
}
