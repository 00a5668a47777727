/** Reads the history of a tiered partition: from the backup as far as that holds it, and otherwise from an archive. */
import { inOrder } from '../base/overlap.ts'
import { isGap } from '../protocol/record/gap-batch.ts'
import { baseOffsetOf, isTransactional, producerIdOf } from '../protocol/record/record-batch.ts'
import { isMarker, markerOf } from '../protocol/record/transaction-marker.ts'
import { batchesOf, type Range } from '../storage/objects/batches.ts'
import { getObject } from '../storage/objects/objects.ts'
import type { Store } from '../storage/objects/store.ts'
import { ArchivedPartition, isLostExtent, type ReadChunk } from './archived-partition.ts'
import { overlap, without } from './assembly/holdings.ts'
import { lostHistory, lostMark, type Span, spansOf } from './history.ts'
import type { Loss } from './losses.ts'
import type { PartitionCopy } from './manifest.ts'
import { storedBatches } from './apply-outcomes.ts'

export interface HistorySources {
  readonly store: Store
  /** The cluster that was backed up. */
  readonly clusterId: string
  /** Opens the stores that may have that cluster's folder, one at a time. `recorded` is the one that it used. */
  readonly archives: (recorded: string | undefined) => AsyncIterable<Store>
  /** If set, objects that were deleted after this date are not read, although they may still lie in their grace. */
  readonly deletedSinceMs?: number
  /** Set if only an archive is read. */
  readonly lacksBackup?: boolean
}

/** A chunk with its bytes, or offsets that are nowhere to be found. */
export type HistoryPart = ReadChunk | Range & { readonly batches?: undefined }

interface PlannedPart extends Range {
  readonly read?: () => Promise<ReadChunk | undefined>
  readonly lacksIndex?: boolean
}

/** A read holds four full chunks at a time, or more small ones in the same memory. */
export const readAhead = { bytes: 32 << 20, chunksMin: 4, chunksMax: 16 }

export function chunksAtOnce (extents: ReadonlyArray<{ readonly bytes: number }>): number {
  const largest = extents.reduce((max, { bytes }) => Math.max(max, bytes), 1)
  return Math.max(readAhead.chunksMin, Math.min(readAhead.chunksMax, Math.floor(readAhead.bytes / largest)))
}

export class HistoryReader {
  readonly spans: readonly Span[]
  readonly #sources: HistorySources
  readonly #copy: PartitionCopy
  readonly #opened = new Map<Store, Promise<ArchivedPartition>>()
  /** The chunks that end within a transaction whose outcome is lost. */
  readonly #undecided: Range[] = []
  #deletedEnd = 0

  constructor (sources: HistorySources, copy: PartitionCopy) {
    this.#sources = sources
    this.#copy = copy
    this.spans = spansOf(copy)
  }

  /** Yields parts that cover the spans, in order. The first and the last chunk of a span may reach beyond it. */
  async *read (spans = this.spans): AsyncGenerator<readonly [HistoryPart, Span]> {
    const count = chunksAtOnce(spans.map(({ row: extent }) => extent))
    const downloads = inOrder(this.#plan(spans, count), count, async part => ({ ...part, chunk: await part.read?.() }))
    for await (const { start, end, lacksIndex, chunk, span } of downloads) {
      if (chunk === undefined) yield [{ start: Math.max(start, span.start), end: Math.min(end, span.end) }, span]
      else yield [lacksIndex === true ? { ...chunk, aborting: await this.#abortingAfter(chunk) } : chunk, span]
    }
  }

  /** Explains what the reads have left out. @param lost  the parts without batches, in ascending order */
  lossesOf (lost: readonly Range[]): Loss[] {
    const copy = this.#copy
    const explain = (ranges: readonly Range[], reason?: string): Loss[] => {
      const explained = lost.flatMap(range => without(range, without(range, ranges)))
      lost = lost.flatMap(range => without(range, ranges))
      return lostHistory(copy, explained, reason)
    }
    const unnamed = 'are not in the backup, which does not say where their archive is'
    const missing = this.#sources.lacksBackup === true ? 'are missing or damaged' : undefined
    return [
      ...explain(
        [{ start: 0, end: this.#deletedEnd }],
        'have been deleted; during their grace, a replay still finds them'
      ),
      ...explain(this.spans.filter(isLostExtent), 'are not in any row that was found'),
      ...explain(lost, copy.history?.store === undefined ? unnamed : missing),
      ...lostHistory(
        copy,
        this.#undecided.sort((a, b) => a.start - b.start),
        'have lost their index and the end of a transaction, which therefore counts as aborted'
      )
    ]
  }

  async *#plan (spans: readonly Span[], count: number): AsyncGenerator<PlannedPart & { readonly span: Span }> {
    const plans = inOrder(spans, count, async span => {
      const parts: PlannedPart[] = span.chunks.filter(chunk => overlap(chunk, span))
        .map(chunk => ({
          ...chunk,
          read: async () => ({ ...chunk, batches: await getObject(this.#sources.store, chunk) })
        }))
      for (const range of without(span, parts)) {
        const archived = await this.#planArchived({ ...span, ...range })
        parts.push(...archived, ...without(range, archived))
      }
      return parts.sort((a, b) => a.start - b.start).map(part => ({ ...part, span }))
    })
    for await (const parts of plans) yield* parts
  }

  /** Prefers the store that has the extent's index, because another may hold an interrupted copy. */
  async #planArchived (span: Span): Promise<PlannedPart[]> {
    let most: PlannedPart[] = []
    for await (const store of this.#sources.archives(this.#copy.history!.store)) {
      if (!this.#opened.has(store)) this.#opened.set(store, this.#open(store))
      const archive = await this.#opened.get(store)!
      const chunks = await archive.chunksOf(span.row)
      const parts = chunks.filter(chunk => overlap(chunk, span) && chunk.end > this.#deletedEnd)
        .map(chunk => ({ ...chunk, lacksIndex: !('sha256' in chunk), read: () => archive.read(chunk) }))
      if (chunks.some(chunk => 'sha256' in chunk)) return parts
      if (parts.length > most.length) most = parts
    }
    return most
  }

  async #open (store: Store): Promise<ArchivedPartition> {
    const [{ clusterId, deletedSinceMs }, { generation, rows: extents }] = [this.#sources, this.#copy.history!]
    const archive = new ArchivedPartition(store, clusterId, this.#copy, generation)
    const end = deletedSinceMs === undefined ? 0 : await archive.deletedEnd(extents, deletedSinceMs)
    this.#deletedEnd = Math.max(this.#deletedEnd, end)
    return archive
  }

  /** Works out what a lost index said about a chunk's open transactions. Only a proven commit counts as one. */
  async #abortingAfter ({ start, end, batches }: ReadChunk): Promise<number[]> {
    const open = new Set<number>()
    for (const batch of batchesOf(batches).filter(batch => isTransactional(batch, 0))) {
      open[isMarker(batch, 0) ? 'delete' : 'add'](producerIdOf(batch, 0))
    }
    const aborting = new Set(open)
    for await (const { producerId, isCommit } of open.size > 0 ? this.#outcomesFrom(end) : []) {
      if (open.delete(producerId) && isCommit) aborting.delete(producerId)
      if (open.size === 0) break
    }
    if (open.size > 0) this.#undecided.push({ start, end })
    return [...aborting]
  }

  /** Yields how transactions end after an offset. It stops at lost offsets, because they may have held a marker. */
  async *#outcomesFrom (offset: number): AsyncGenerator<{ readonly producerId: number, readonly isCommit: boolean }> {
    for await (const part of this.#plan(this.spans.filter(({ end }) => end > offset), 1)) {
      if (part.end <= offset) continue
      const chunk = await part.read?.()
      if (chunk === undefined || chunk.name.includes(lostMark)) return
      const later = [...batchesOf(chunk.batches)].filter(batch =>
        isTransactional(batch, 0) && baseOffsetOf(batch, 0) >= offset
      )
      yield* later.filter(batch => isMarker(batch, 0)).map(markerOf)
      for (const producerId of new Set(part.lacksIndex === true ? [] : later.map(batch => producerIdOf(batch, 0)))) {
        yield { producerId, isCommit: !chunk.aborting.includes(producerId) }
      }
      offset = chunk.end
    }
    for await (const batches of storedBatches(this.#sources.store, this.#copy, offset)) {
      for (const batch of batches) {
        if (isGap(batch, 0)) return
        if (isMarker(batch, 0)) yield markerOf(batch)
      }
    }
  }
}
