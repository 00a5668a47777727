/** Describes the history of a tiered partition in a backup: its extents, their transactions and their losses. */
import { type ArchiveChunk, type ArchiveIndex, partitionFolder } from '../protocol/domain/archive.ts'
import { baseOffsetOf, isTransactional, producerIdOf } from '../protocol/record/record-batch.ts'
import { isMarker, markerOf } from '../protocol/record/transaction-marker.ts'
import { without } from './assembly/holdings.ts'
import { batchesOf, type Range } from '../storage/objects/batches.ts'
import type { Loss } from './losses.ts'
import type { PartitionCopy, PartitionName } from './manifest.ts'

/** The offsets that one extent supplies. */
export type Span = ArchiveIndex & Range

/** Takes the place of the random part in the name of a chunk whose gaps a restore has made for lost offsets. */
export const lostMark = 'lost'

/**
 * Returns the offsets between the partition's start and its log, extent by extent. The extents of a salvage may
 * overlap.
 */
export function spansOf ({ history, visibleStart }: Pick<PartitionCopy, 'history' | 'visibleStart'>): Span[] {
  return (history?.rows ?? []).map(({ row: extent, chunks }, index, extents) => ({
    row: extent,
    chunks,
    start: Math.max(history!.start, extent.start, extents[index - 1]?.row.end ?? 0),
    end: Math.min(visibleStart, extent.end)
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
