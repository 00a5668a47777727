/** Plans a partition's reads of the offsets that only the archive has. See docs/internals/storage.md. */
import type { RunArchiveJob } from '../../../storage/tiering/requests.ts'
import { partitionPoint } from '../../../base/collections/partition-point.ts'
import type { Offset } from '../../../base/ids.ts'
import { type ArchiveChunk, type ArchiveExtent, partitionFolder } from '../../../protocol/domain/archive.ts'
import { abortedRangesMax, noneAborted } from '../../../storage/log/aborted-range.ts'
import { planRead, type ReadPlan } from '../../../storage/log/reading/read-plan.ts'
import { type CacheEntry, type CacheOwner, coldLimits, type Download } from './cold-cache.ts'
import type { ColdFiles, DownloadedChunk } from './cold-files.ts'
import { ColdSearches } from './cold-searches.ts'
import type { ArchiveDependencies } from './dependencies.ts'

/** The memory for one chunk of an index. */
const listedChunkBytes = 300

export class ColdReads implements CacheOwner {
  readonly searches: ColdSearches
  /** Tells the partition to look at its waiting fetches. */
  onProgress = (): void => {}
  readonly #dependencies: ArchiveDependencies
  readonly #run: RunArchiveJob
  readonly #files: ColdFiles
  /** The chunks whose latest plan may reach their end, with the offsets at which the reader then continues. */
  readonly #ending = new Map<CacheEntry<DownloadedChunk>, { readonly from: number, readonly to: number }>()

  constructor (dependencies: ArchiveDependencies, run: RunArchiveJob, files: ColdFiles) {
    this.#dependencies = dependencies
    this.#run = run
    this.#files = files
    this.searches = new ColdSearches(dependencies, files, {
      index: extent => this.#wantIndex(extent),
      chunk: chunk => files.chunks.want(this.#downloadOf(chunk, 0))
    })
  }

  /** Whether a fetch would get a plan or an error now. If not, the download that it needs is under way afterwards. */
  hasResult (offset: number, bytesMax: number): boolean {
    const entry = this.#want(offset, bytesMax)
    return entry !== undefined && (entry.status === 'ready' || entry.hasNewFailure)
  }

  /** Returns true once for each failed download. Clients retry at once, so more errors would be a busy loop. */
  takeFailure (offset: number, bytesMax: number): boolean {
    const entry = this.#want(offset, bytesMax)
    if (entry?.hasNewFailure !== true) return false
    entry.hasNewFailure = false
    return true
  }

  /** Returns undefined until the chunk is downloaded. */
  plan (offset: Offset, bytesMax: number, readableEnd: Offset, committedOnly: boolean): ReadPlan | undefined {
    const chunk = this.#chunkAt(offset)
    if (chunk === undefined) return undefined
    const entry = this.#files.chunks.want(this.#downloadOf(chunk, bytesMax))
    if (entry.value === undefined) return undefined
    const { number, segment, spans, aborted } = entry.value
    const coldEnd = Math.min(chunk.end, readableEnd, this.#dependencies.replica.log.visibleStart) as Offset
    const { ranges, end } = committedOnly
      ? aborted.touching(offset, coldEnd, abortedRangesMax)
      : { ranges: noneAborted, end: coldEnd }
    const plan = planRead([segment], spans, offset, bytesMax, end as Offset, chunk.end, true, ranges, [], undefined, 0)
    // The read begins before the index's next entry. It may pass any amount of aborted batches.
    const index = segment.index!
    const [next, last] = [index.floor(offset) + 1, index.floor(coldEnd - 1 as Offset)]
    const mayEnd = next > last || index.positionAt(next) + bytesMax >= index.positionAt(last) || ranges.length > 0
    if (mayEnd) this.#ending.set(entry, { from: coldEnd, to: chunk.end })
    else this.#ending.delete(entry)
    if (bytesMax > coldLimits.glanceBytes) this.#readAhead(chunk)
    return { ...plan, segmentBase: number, isCold: true, continues: true }
  }

  /** Frees the chunk that a reader has left, if that reader is the last to have used it. */
  reached (position: number): void {
    for (const [entry, { from, to }] of this.#ending) {
      if (entry.status === 'ready' && (position > to || this.#dependencies.replica.log.skipHidden(position) < from)) {
        continue
      }
      this.#ending.delete(entry)
      this.#files.chunks.finish(entry)
    }
  }

  wake (): void {
    this.searches.wake()
    this.onProgress()
  }

  close (): void {
    this.searches.close()
    this.#files.chunks.forget(this)
    this.#files.indexes.forget(this)
  }

  checkInvariants (): void {
    this.#files.chunks.checkInvariants()
    this.#files.indexes.checkInvariants()
  }

  get #folder (): string {
    const { topicId, state, partition } = this.#dependencies
    return partitionFolder(topicId, state.archive!.known.generation, partition)
  }

  /** Returns the entry of the offset's chunk, or that of its index while that is not ready. */
  #want (offset: number, bytesMax: number): CacheEntry<unknown> | undefined {
    const chunk = this.#chunkAt(offset)
    return chunk === undefined ? this.#indexAt(offset) : this.#files.chunks.want(this.#downloadOf(chunk, bytesMax))
  }

  #indexAt (offset: number): CacheEntry<readonly ArchiveChunk[]> | undefined {
    const extent = holding(this.#dependencies.state.archive?.known.rows ?? [], offset)
    return extent && this.#wantIndex(extent)
  }

  #chunkAt (offset: number): ArchiveChunk | undefined {
    return holding(this.#indexAt(offset)?.value ?? [], offset)
  }

  #readAhead ({ end }: ArchiveChunk): void {
    const { chunks, indexes } = this.#files
    const extents = this.#ahead(this.#dependencies.state.archive!.known.rows, end, 2).map(extent =>
      this.#indexDownloadOf(extent)
    )
    const listed: ArchiveChunk[] = []
    for (const { key } of extents) {
      const index = indexes.peek(key)
      if (index === undefined) break
      listed.push(...this.#ahead(index, end))
    }
    for (const chunk of this.#ahead(listed, end)) chunks.wantAhead(this.#downloadOf(chunk, Infinity))
    for (const extent of extents) indexes.wantAhead(extent)
  }

  /** Returns the ranges from `offset` on that lie within `factor` times the limits for reading ahead. */
  #ahead<Range extends ArchiveExtent | ArchiveChunk> (ranges: readonly Range[], offset: number, factor = 1): Range[] {
    const first = partitionPoint(ranges.length, index => ranges[index]!.end <= offset)
    const taken: Range[] = []
    let roomBytes = factor * coldLimits.aheadBytes
    for (const range of ranges.slice(first, first + factor * coldLimits.aheadChunks)) {
      if (roomBytes <= 0 || Math.max(range.start, offset) >= this.#dependencies.replica.log.visibleStart) break
      taken.push(range)
      // The extent that the reader is in may be nearly finished, however large it is.
      if (range.start >= offset) roomBytes -= range.bytes
    }
    return taken
  }

  #wantIndex (extent: ArchiveExtent): CacheEntry<readonly ArchiveChunk[]> {
    return this.#files.indexes.want(this.#indexDownloadOf(extent))
  }

  #indexDownloadOf (extent: ArchiveExtent): Download<readonly ArchiveChunk[]> {
    const folder = this.#folder
    return {
      key: folder + extent.index,
      owner: this,
      lane: this.#dependencies.topicId,
      bytes: 0,
      load: () => this.#run('index', { folder, row: extent }).then(({ result }) => result),
      measure: chunks => chunks.reduce((sum, { aborting }) => sum + listedChunkBytes + 8 * aborting.length, 0)
    }
  }

  #downloadOf (chunk: ArchiveChunk, bytesMax: number): Download<DownloadedChunk> {
    const isGlance = bytesMax <= coldLimits.glanceBytes
    const folder = this.#folder
    return {
      key: folder + chunk.name,
      owner: this,
      lane: isGlance ? 'glances' : this.#dependencies.topicId,
      isGlance,
      bytes: chunk.bytes,
      load: () => this.#files.download(this.#run, folder, chunk),
      discard: downloaded => this.#files.discard(downloaded)
    }
  }
}

function holding<Range extends ArchiveExtent | ArchiveChunk> (
  ranges: readonly Range[],
  offset: number
): Range | undefined {
  return ranges[partitionPoint(ranges.length, index => ranges[index]!.end <= offset)]
}
