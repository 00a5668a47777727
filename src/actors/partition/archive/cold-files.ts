/**
 * The downloaded chunks and the indexes that the partitions of one thread share. All threads' files lie in one folder.
 * Their numbers never repeat, so a read of an evicted file finds none, and a late download disturbs no partition.
 */
import type { RunArchiveJob } from '../../../storage/tiering/requests.ts'
import type { Offset } from '../../../base/ids.ts'
import type { ArchiveChunk } from '../../../protocol/domain/archive.ts'
import { AbortedRanges } from '../../../storage/log/aborted-ranges.ts'
import type { TimestampFound, TimestampPlan } from '../../../storage/log/reading/timestamp-search.ts'
import { Segment, segmentPath } from '../../../storage/log/segments/segment.ts'
import { VisibleSpans } from '../../../storage/log/visible-spans.ts'
import { type CacheIo, ColdCache, coldLimits } from './cold-cache.ts'

export interface ColdFilesOptions extends CacheIo {
  readonly directory: string
  /** The limit for the files of all threads. */
  readonly bytesMax: number
  readonly thread: number
  readonly threads: number
  /** Returns how many of them have started, and so share the limit. By default all have. */
  readonly startedThreads?: () => number
  remove(path: string): Promise<void>
  /** Rejects if a file that it needs is gone. */
  search(plan: TimestampPlan): Promise<TimestampFound | undefined>
  walkBatches(path: string, from: number, to: number, visit: (bytes: Uint8Array, at: number) => boolean): Promise<void>
  /** Reports the size of this thread's files. */
  onSize(bytes: number): void
}

export interface DownloadedChunk {
  /** The file is named like a segment with this base. */
  readonly number: Offset
  readonly segment: Segment
  readonly spans: VisibleSpans
  readonly aborted: AbortedRanges
}

export class ColdFiles {
  readonly options: ColdFilesOptions
  readonly chunks: ColdCache<DownloadedChunk>
  readonly indexes: ColdCache<readonly ArchiveChunk[]>
  /** Resolves when all evicted files are gone. */
  removals = Promise.resolve()
  #count = 0
  #bytes = 0

  constructor (options: ColdFilesOptions) {
    this.options = options
    this.chunks = new ColdCache(options, this.#bytesMax)
    this.indexes = new ColdCache(options, coldLimits.indexBytesMax)
  }

  get #sharers (): number {
    return this.options.startedThreads?.() || this.options.threads
  }

  get #bytesMax (): number {
    return Math.floor(this.options.bytesMax / this.#sharers)
  }

  async download (run: RunArchiveJob, folder: string, chunk: ArchiveChunk): Promise<DownloadedChunk | undefined> {
    const { directory, thread, threads } = this.options
    const number = this.#count++ * threads + thread as Offset
    // The new file takes the space of the evicted ones.
    await this.removals
    const { result, failure } = await run('download', { folder, chunk, path: segmentPath(directory, number, 'log') })
    if (result === undefined) {
      if (failure.problem === 'local') this.chunks.bytesMax = 0
      this.#remove(number)
      return undefined
    }
    const segment = new Segment(chunk.start, 0)
    segment.addScanned(result.scan)
    segment.fileId = result.fileId
    this.#bytes += segment.size
    this.options.onSize(this.#bytes)
    this.chunks.bytesMax = Math.min(
      this.#bytesMax,
      this.#bytes + (result.freeBytes - coldLimits.freeBytesMin) / this.#sharers
    )
    return { number, segment, spans: new VisibleSpans(result.spans), aborted: AbortedRanges.from(result.aborted) }
  }

  discard ({ number, segment }: DownloadedChunk): void {
    this.#bytes -= segment.size
    this.options.onSize(this.#bytes)
    this.#remove(number)
  }

  #remove (number: Offset): void {
    const { remove, directory } = this.options
    // A file that cannot be removed stays until the broker's next start.
    this.removals = this.removals.then(() => remove(segmentPath(directory, number, 'log'))).catch(() => {})
  }
}
