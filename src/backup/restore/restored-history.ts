/**
 * Fills the new cluster's folder of the archive. All founders compute the same extents and names, and an index is
 * written after its chunks, so an extent that another founder or an interrupted restore has finished is not copied
 * again.
 */
import { archiveFailure } from '../../backup/archives.ts'
import { ifDamaged } from '../../storage/objects/backup-error.ts'
import { batchesOf, checkChunk, type Chunk, type Range, trimBatches } from '../../storage/objects/batches.ts'
import { forEach } from '../../base/overlap.ts'
import { historyFolder, lostMark, outcomesFrom, type Span } from '../../backup/history.ts'
import { chunksAtOnce, type HistoryPart, HistoryReader, type HistorySources } from '../../backup/history-reader.ts'
import { getIndex } from '../../storage/objects/archive-index.ts'
import type { Manifest, PartitionCopy } from '../../backup/manifest.ts'
import { getObject, putDocument, putObject, sizeOf } from '../../storage/objects/objects.ts'
import type { Store } from '../../storage/objects/store.ts'
import { crc32c } from '../../base/encoding/crc32c.ts'
import type { Offset, Term } from '../../base/ids.ts'
import { type ArchiveChunk, type ArchiveIndex, type ArchiveExtent, objectName } from '../../protocol/domain/archive.ts'
import { segmentSpanMax } from '../../storage/log/segments/offset-index.ts'
import { gapBatch } from '../../protocol/record/gap-batch.ts'
import { isControl, leaderEpochOf, maxTimestampOf } from '../../protocol/record/record-batch.ts'

/** An import gets at most this many extents in each partition. */
const importedExtentsMax = 1000
/** Takes the place of the random part of a name. Only one backup is ever restored into a cluster's folder. */
const restoredMark = 'restored'

export interface RestoredHistoryOptions {
  readonly manifest: Manifest
  readonly sources: HistorySources
  /** The new cluster's archive and id. */
  readonly archive: Store
  readonly clusterId: string
}

export interface TieredCopy {
  readonly copy: PartitionCopy
  readonly generation: number
  /** The share of the extents that this founder leaves for last, so that the replicas divide the work. */
  readonly turn: number
  /** Is called for each chunk. It throws to stop the work. */
  readonly onCopied: (bytes: number) => void
}

interface PlannedExtent extends Range {
  readonly bytes: number
  readonly parts: () => AsyncIterable<HistoryPart>
  /** Is called after the last part. */
  readonly times: () => Pick<ArchiveExtent, 'maxTimestamp' | 'newestMs' | 'begunMs'>
}

export class RestoredHistory {
  readonly #options: RestoredHistoryOptions

  constructor (options: RestoredHistoryOptions) {
    this.#options = options
  }

  /** Returns the size of what goes to the archive, and the chunks that stay for the log. */
  divide (copy: PartitionCopy): { readonly bytes: number, readonly local: readonly Chunk[] } {
    return { bytes: sizeOf(this.#plan(copy)), local: copy.chunks.slice(this.#importedChunks(copy).length) }
  }

  /** Returns the size of what an interrupted restore has already written. */
  async writtenBytes (): Promise<number> {
    return sizeOf(await Array.fromAsync(this.#options.archive.list(`${this.#options.clusterId}/`)))
  }

  /** Archives a partition's history, and returns its extents with the log that follows them. */
  async write ({ copy, generation, turn, onCopied }: TieredCopy) {
    const folder = historyFolder(this.#options.clusterId, copy, generation)
    const reader = new HistoryReader(this.#options.sources, copy)
    const planned = [...this.#plan(copy, reader).entries()]
    // Each extent that is being copied reads ahead, and holds one chunk twice.
    const concurrency = chunksAtOnce(planned.map(([, extent]) => extent)) >> 1
    const first = Math.floor(turn * planned.length)
    const indexes: ArchiveIndex[] = []
    await forEach([...planned.slice(first), ...planned.slice(0, first)], concurrency, async ([at, extent]) => {
      indexes[at] = await this.#writeExtent(folder, extent, () => onCopied(0))
      onCopied(extent.bytes)
    })
    const losses = reader.lossesOf(indexes.flatMap(lostIn))
    return { rows: indexes.map(({ row: extent }) => extent), losses, local: await this.#localPart(copy) }
  }

  /** All chunks of an import but the last go to the archive. */
  #importedChunks ({ chunks }: PartitionCopy): readonly Chunk[] {
    return this.#options.manifest.isFinal === undefined ? [] : chunks.slice(0, -1)
  }

  async #localPart (copy: PartitionCopy): Promise<PartitionCopy> {
    const chunks = this.divide(copy).local
    if (chunks.length === copy.chunks.length) return copy
    const { start } = chunks[0]!
    const previousTerm = leaderEpochOf(await getObject(this.#options.sources.store, chunks[0]!), 0) as Term
    return { ...copy, chunks, previousTerm, firstOffset: start, logStart: start, visibleStart: start }
  }

  #plan (copy: PartitionCopy, reader = new HistoryReader(this.#options.sources, copy)): PlannedExtent[] {
    const imported = this.#importedChunks(copy)
    const groups = Map.groupBy(imported, (_, at) => Math.floor(at * importedExtentsMax / imported.length))
    return [
      ...reader.spans.map(span => this.#planSpan(reader, span)),
      ...groups.values().map(chunks => this.#planImport(copy, chunks))
    ]
  }

  #planSpan (reader: HistoryReader, span: Span): PlannedExtent {
    const { row: extent, start, end } = span
    // The size is an estimate, because it must not depend on what a founder finds in the archive.
    const bytes = Math.round(extent.bytes * (end - start) / (extent.end - extent.start))
    async function* parts () {
      for await (const [part] of reader.read([span])) yield part
    }
    return { start, end, bytes, parts, times: () => extent }
  }

  /** An import has replaced the aborted batches with gaps, so its chunks have no transactions. */
  #planImport ({ logStart }: PartitionCopy, chunks: readonly Chunk[]): PlannedExtent {
    const { sources: { store }, manifest: { createdMs } } = this.#options
    let [maxTimestamp, newestMs] = [-1, 0]
    return {
      start: Math.max(logStart, chunks[0]!.start),
      end: chunks.at(-1)!.end,
      bytes: sizeOf(chunks),
      async *parts () {
        for (const chunk of chunks) {
          const batches = await getObject(store, chunk)
          checkChunk(batches, chunk)
          for (const ms of timesOf(batches)) newestMs = Math.max(newestMs, ms < 0 ? createdMs : Math.min(ms, createdMs))
          const part = { ...chunk, batches, crc: crc32c(batches), maxTimestamp: largestTime(batches), aborting: [] }
          maxTimestamp = Math.max(maxTimestamp, part.maxTimestamp)
          yield part
        }
      },
      times: () => ({ maxTimestamp, newestMs, begunMs: newestMs })
    }
  }

  async #writeExtent (folder: string, planned: PlannedExtent, onChunk: () => void): Promise<ArchiveIndex> {
    const { archive } = this.#options
    const { start, end, bytes } = planned
    const name = objectName(start, end, restoredMark, 'json')
    const find = async () => await getIndex(archive, folder, name).catch(ifDamaged(() => undefined))
    const finished = await find()
    if (finished !== undefined && lostIn(finished).length === 0) return finished
    const chunks: ArchiveChunk[] = []
    for await (const part of planned.parts()) {
      for (const { batches, ...chunk } of part.batches === undefined ? gapsFor(part) : [endingAt(part, end)]) {
        const name = objectName(chunk.start, chunk.end, part.batches === undefined ? lostMark : restoredMark, 'log')
        const object = await putObject(archive, folder + name, [batches])
        await this.#verify(object.name, getObject(archive, object))
        chunks.push({ ...chunk, ...object, name, crc: crc32c(batches) } as ArchiveChunk)
        onChunk()
      }
    }
    const index = { row: { ...planned.times(), start, end, bytes, index: name } as ArchiveExtent, chunks }
    // An index with losses gives way only to one with fewer, as from a founder that can reach the original's archive.
    const other = await find()
    if (other !== undefined && countLost(other) <= countLost(index)) return other
    if (other !== undefined) await archive.remove(folder + name)
    await putDocument(archive, folder + name, index)
    return await this.#verify(folder + name, getIndex(archive, folder, name))
  }

  /** Removes an object that has not arrived intact, because a bucket would not let the next attempt replace it. */
  async #verify<Result> (name: string, reading: Promise<Result>): Promise<Result> {
    return await reading.catch(ifDamaged(async error => {
      await this.#options.archive.remove(name)
      return archiveFailure('archive.store does not return what it has accepted', 'check it, and start again')(error)
    }))
  }
}

const lostIn = ({ chunks }: ArchiveIndex): Range[] => chunks.filter(({ name }) => name.includes(lostMark))
const countLost = (index: ArchiveIndex): number => lostIn(index).reduce((sum, { start, end }) => sum + end - start, 0)

const timesOf = (batches: Uint8Array): IteratorObject<number> =>
  batchesOf(batches).filter(batch => !isControl(batch, 0)).map(batch => maxTimestampOf(batch, 0))
const largestTime = (batches: Uint8Array): number => timesOf(batches).reduce((max, ms) => Math.max(max, ms), -1)

/** The extents end where the log begins, so that a gap for a lost object can hide none of the log's messages. */
function endingAt (chunk: ArchiveChunk & { readonly batches: Uint8Array }, end: number): typeof chunk {
  if (chunk.end <= end) return chunk
  const batches = trimBatches(chunk.batches, { start: chunk.start, end }, chunk.name)
  const { aborting } = outcomesFrom(chunk, end)
  return { ...chunk, end: end as Offset, batches, aborting, maxTimestamp: largestTime(batches) }
}

/** Gaps take the place of lost offsets, as in a repaired log, so that consumers get past them. */
function* gapsFor (lost: Range) {
  for (let start = lost.start; start < lost.end; start += segmentSpanMax) {
    const end = Math.min(lost.end, start + segmentSpanMax)
    const batches = gapBatch({ offset: start, endOffset: end, term: 0, forgottenMax: -1 })
    yield { start, end, batches, maxTimestamp: -1, aborting: [] }
  }
}
