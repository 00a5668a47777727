/** Reads the history of a tiered partition: from the backup as far as that holds it, and otherwise from an archive. */
import { type ArchiveChunk, type ArchiveIndex, partitionFolder } from '../domain/archive.ts'
import { baseOffsetOf, isTransactional, producerIdOf } from '../record/record-batch.ts'
import { isMarker, markerOf } from '../record/transaction-marker.ts'
import { overlap, without } from './assembly/holdings.ts'
import { getIndex } from '../store/archive-index.ts'
import { ifDamaged } from '../store/backup-error.ts'
import { batchesOf, type Range } from '../store/batches.ts'
import type { Loss } from './losses.ts'
import type { PartitionCopy, PartitionName } from './manifest.ts'
import { getObject } from '../store/objects.ts'
import type { Store } from '../store/store.ts'

/** The offsets that one row supplies. */
export type Span = ArchiveIndex & Range

/** A chunk with its bytes, or offsets that are nowhere to be found. */
export type HistoryPart = ArchiveChunk & { readonly batches: Uint8Array } | Range & { readonly batches?: undefined }

/** Returns the offsets between the partition's start and its log, row by row. The rows of a salvage may overlap. */
export function spansOf ({ history, visibleStart }: Pick<PartitionCopy, 'history' | 'visibleStart'>): Span[] {
  return (history?.rows ?? []).map(({ row, chunks }, index, rows) => ({
    row,
    chunks,
    start: Math.max(history!.start, row.start, rows[index - 1]?.row.end ?? 0),
    end: Math.min(visibleStart, row.end)
  })).filter(({ start, end }) => start < end)
}

/** Whether a backup holds all of a partition's history. */
export const holdsHistory = (copy: PartitionCopy): boolean =>
  spansOf(copy).every(span => without(span, span.chunks).length === 0)

/** Returns the topics for whose history a restore needs the archive. */
export const topicsInArchive = (copies: readonly PartitionCopy[]): string[] =>
  [...new Set(copies.filter(copy => !holdsHistory(copy)).map(({ topic }) => topic))].sort()

export const historyFolder = (clusterId: string, { topicId, partition }: PartitionName, generation: number): string =>
  `${clusterId}/${partitionFolder(topicId, generation, partition)}`

export interface HistorySources {
  readonly store: Store
  /** The cluster that was backed up. */
  readonly clusterId: string
  /** Opens the stores that may have that cluster's folder, one at a time. `recorded` is the one that it used. */
  readonly archives: (recorded: string | undefined) => AsyncIterable<Store>
}

/** Yields parts that cover the span, in order. The first and the last chunk may reach beyond it. */
export async function* readSpan (
  sources: HistorySources,
  copy: PartitionCopy,
  span: Span
): AsyncGenerator<HistoryPart> {
  const held = span.chunks.filter(chunk => overlap(chunk, span))
  const parts: Array<ArchiveChunk | Range> = [...held, ...without(span, held)]
  for (const part of parts.sort((a, b) => a.start - b.start)) {
    if ('sha256' in part) yield { ...part, batches: await getObject(sources.store, part) }
    else yield* readArchived(sources, copy, { ...span, ...part })
  }
}

async function* readArchived (sources: HistorySources, copy: PartitionCopy, span: Span): AsyncGenerator<HistoryPart> {
  const folder = historyFolder(sources.clusterId, copy, copy.history!.generation)
  const absent = ifDamaged(() => undefined)
  let start = span.start
  for await (const archive of sources.archives(copy.history!.store)) {
    const index = await getIndex(archive, folder, span.row.index).catch(absent)
    for (const chunk of index?.chunks.filter(chunk => overlap(chunk, span)) ?? []) {
      const batches = await getObject(archive, { ...chunk, name: folder + chunk.name }).catch(absent)
      if (batches === undefined) continue
      if (start < chunk.start) yield { start, end: chunk.start }
      yield { ...chunk, batches }
      start = chunk.end
    }
    if (index !== undefined) break
  }
  if (start < span.end) yield { start, end: span.end }
}

/**
 * Finds the outcomes of a chunk's transactions, by reading it backwards as far as `offset`.
 * @returns the batches from there on that are not aborted, and the producers whose next marker there is an abort
 */
export function outcomesFrom (chunk: ArchiveChunk & { readonly batches: Uint8Array }, offset: number) {
  const aborting = new Set(chunk.aborting)
  const kept: Uint8Array[] = []
  for (const batch of [...batchesOf(chunk.batches)].filter(batch => baseOffsetOf(batch, 0) >= offset).reverse()) {
    const producerId = producerIdOf(batch, 0)
    if (isMarker(batch, 0)) aborting[markerOf(batch).isCommit ? 'delete' : 'add'](producerId)
    else if (!isTransactional(batch, 0) || !aborting.has(producerId)) kept.push(batch)
  }
  return { kept: kept.reverse(), aborting: [...aborting] }
}

/** @param lost  in ascending order. Adjacent ranges become one loss. */
export function lostHistory (
  { topic, partition }: PartitionName,
  lost: readonly Range[],
  reason = 'are in neither the backup nor the archive'
): Loss[] {
  const all = { start: 0, end: Infinity }
  return without(all, without(all, lost)).map(offsets => {
    const text = `the archived offsets ${offsets.start} to ${offsets.end - 1} ${reason}`
    return { kind: 'history', topic, partition, offsets, text }
  })
}
