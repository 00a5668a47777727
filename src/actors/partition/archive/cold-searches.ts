/**
 * Searches a tiered partition by time, first in the archive and then in the log. The partition runs the whole search as
 * an effect, because only it can tell that local files have gone meanwhile, whose messages must still be found.
 *
 * The search for a given time picks chunks by their largest timestamps. The search for the largest timestamp begins in
 * the local log, and downloads only chunks that could beat its result. Either starts again if the partition's start or
 * the local start has moved meanwhile, and gives `OFFSET_NOT_AVAILABLE` after 5 s.
 *
 * A search is a task. Between its awaits it changes only this class's fields, the caches of downloads and the log's
 * suspects.
 */
import { BoundedMap } from '../../../base/collections/bounded.ts'
import type { Offset } from '../../../base/ids.ts'
import type { ArchiveChunk, ArchiveExtent } from '../../../protocol/domain/archive.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import {
  planTimestampSearch,
  SearchDamage,
  type TimestampFound,
  type TimestampPlan
} from '../../../storage/log/reading/timestamp-search.ts'
import { stepBytes } from '../../../storage/log/repair/sound-batches.ts'
import { segmentPath } from '../../../storage/log/segments/segment.ts'
import { baseOffsetOf, isHidden, nextOffsetOf } from '../../../protocol/record/record-batch.ts'
import { type CacheEntry, coldLimits } from './cold-cache.ts'
import type { ColdFiles, DownloadedChunk } from './cold-files.ts'
import type { ArchiveDependencies } from './dependencies.ts'

const runningMax = 1000
const rememberedMax = 8

type Found = TimestampFound | undefined

export interface SearchResult {
  readonly errorCode: number
  readonly found?: Found
}

interface Downloads {
  index(extent: ArchiveExtent): CacheEntry<readonly ArchiveChunk[]>
  chunk(chunk: ArchiveChunk): CacheEntry<DownloadedChunk>
}

/** A search of the offsets that only the archive has. */
interface Search {
  readonly timestamp: number
  readonly start: Offset
  readonly end: Offset
  readonly deadline: number
}

/** Ends a search that the client should repeat. */
class NotYet extends Error {}

export class ColdSearches {
  readonly #dependencies: ArchiveDependencies
  readonly #files: ColdFiles
  readonly #downloads: Downloads
  /** Some clients repeat a request for all partitions if one was late. Their chunks may not fit into the cache. */
  readonly #remembered = new BoundedMap<string, Found>(rememberedMax)
  readonly #waiting: Array<() => void> = []
  #runningCount = 0
  #isClosed = false

  constructor (dependencies: ArchiveDependencies, files: ColdFiles, downloads: Downloads) {
    this.#dependencies = dependencies
    this.#files = files
    this.#downloads = downloads
  }

  /** @param timestamp  Infinity finds the message with the largest timestamp */
  async find (timestamp: number, end: Offset): Promise<SearchResult> {
    const { replica: { log }, offsets } = this.#dependencies
    const deadline = this.#now + coldLimits.searchMs
    while (this.#runningCount < runningMax && this.#now < deadline && !this.#isClosed) {
      const [start, localStart] = [offsets.logStart, log.logStartOffset]
      const search = { timestamp, start, end: Math.min(end, log.visibleStart) as Offset, deadline }
      const startOffset = Math.max(start, localStart) as Offset
      const run = async () => await this.#search(search, { ...log.timestampPlan(timestamp, end), startOffset })
      this.#runningCount++
      const result = await run().then(
        found => ({ errorCode: ErrorCode.NONE, found }),
        error => {
          if (error instanceof SearchDamage) log.damage.suspect(error.offset, stepBytes)
          return { errorCode: error instanceof NotYet ? ErrorCode.OFFSET_NOT_AVAILABLE : ErrorCode.KAFKA_STORAGE_ERROR }
        }
      )
      this.#runningCount--
      // Deletions may have removed the result, or the files and objects that the search needed.
      if (start === offsets.logStart && localStart === log.logStartOffset) return result
    }
    return { errorCode: ErrorCode.OFFSET_NOT_AVAILABLE }
  }

  /** Returns the end of the last visible batch below an archived offset, or undefined if it cannot be read now. */
  async findVisibleEnd (offset: Offset): Promise<Offset | undefined> {
    const { walkBatches, directory } = this.#files.options
    const wait = { deadline: this.#now + coldLimits.deletionMs }
    // Extents and chunks end with a visible batch.
    const isAround = ({ start, end }: ArchiveExtent | ArchiveChunk): boolean => start < offset && offset < end
    try {
      const extent = this.#dependencies.state.archive?.known.rows.find(isAround)
      const chunk = extent && (await this.#load(() => this.#downloads.index(extent), wait))[0].find(isAround)
      if (chunk === undefined) return offset
      const [{ segment, number }] = await this.#load(() => this.#downloads.chunk(chunk), wait)
      const from = segment.index!.floorPosition(offset - 1 as Offset)
      let end = offset
      await walkBatches(segmentPath(directory, number, 'log'), from, segment.size, (bytes, at) => {
        if (nextOffsetOf(bytes, at) < offset) return true
        if (isHidden(bytes, at)) end = baseOffsetOf(bytes, at) as Offset
        return false
      })
      return end
    } catch {
      return undefined
    }
  }

  /**
   * Returns the latest time that the first message from an archived offset on can have, and downloads no chunk for it.
   * Returns -1 if there may be no such message, because only the markers of transactions follow.
   */
  async findLatestTime (offset: number): Promise<number> {
    const { state, replica: { log } } = this.#dependencies
    const isAhead = ({ end, maxTimestamp }: ArchiveExtent | ArchiveChunk): boolean => end > offset && maxTimestamp >= 0
    const [extent, nextExtent] = state.archive?.known.rows.values().filter(isAhead) ?? []
    if (extent === undefined) return -1
    const wait = { deadline: this.#now + (this.#runningCount++ < runningMax ? coldLimits.datingMs : 0) }
    const [range, next] = await this.#load(() => this.#downloads.index(extent), wait)
      .then(([chunks]) => chunks.filter(isAhead), () => [extent])
    this.#runningCount--
    if (range === undefined) return -1
    const hasMessage = state.transactions === undefined || offset <= range.start ||
      (next ?? nextExtent) !== undefined ||
      log.readableSegments.some(({ maxTimestamp = -1 }) => maxTimestamp >= 0)
    return hasMessage ? Math.floor(Math.min(range.maxTimestamp, extent.newestMs)) : -1
  }

  wake (): void {
    for (const resume of this.#waiting.splice(0)) resume()
  }

  close (): void {
    this.#isClosed = true
    this.wake()
  }

  get #now (): number {
    return this.#files.options.clock.monotonicMs()
  }

  async #search (search: Search, local: TimestampPlan): Promise<Found> {
    const isMax = search.timestamp === Infinity
    const extents = this.#dependencies.state.archive?.known.rows ?? []
    let best = isMax ? await this.#files.options.search(local) : undefined
    const beats = (timestamp: number, offset: number): boolean => {
      if (best === undefined) return timestamp >= (isMax ? 0 : search.timestamp)
      return isMax && (timestamp > best.timestamp || (timestamp === best.timestamp && offset < best.offset))
    }
    /** Yields each range that may improve the result. Its largest timestamp may be that of a deleted message. */
    function* candidates<Range extends ArchiveExtent | ArchiveChunk> (ranges: readonly Range[]): Iterable<Range> {
      const within = ranges.filter(({ start, end }) => Math.max(start, search.start) < Math.min(end, search.end))
      if (isMax) within.sort((a, b) => b.maxTimestamp - a.maxTimestamp)
      for (const range of within) if (beats(range.maxTimestamp, range.start)) yield range
    }
    for (const extent of candidates(extents)) {
      const [chunks] = await this.#load(() => this.#downloads.index(extent), search)
      for (const chunk of candidates(chunks)) {
        const found = await this.#findInChunk(chunk, search)
        if (found !== undefined && beats(found.timestamp, found.offset)) best = found
      }
    }
    return isMax ? best : best ?? await this.#files.options.search(local)
  }

  async #findInChunk (chunk: ArchiveChunk, search: Search): Promise<Found> {
    const { timestamp, start, end } = search
    const key = `${chunk.name} ${timestamp} ${Math.max(start, chunk.start)} ${Math.min(end, chunk.end)}`
    while (!this.#remembered.has(key)) {
      const [{ segment, number }, entry] = await this.#load(() => this.#downloads.chunk(chunk), search)
      const plan = planTimestampSearch(this.#files.options.directory, [segment], timestamp, start, end)
      try {
        this.#remembered.set(
          key,
          await this.#files.options.search({ ...plan, segments: [{ ...plan.segments[0]!, base: number }] })
        )
        if (entry.use === 'glance') this.#files.chunks.finish(entry)
      } catch (error) {
        if (entry.status !== 'gone') throw error
      }
    }
    return this.#remembered.get(key)
  }

  async #load<Value> (
    want: () => CacheEntry<Value>,
    { deadline }: Pick<Search, 'deadline'>
  ): Promise<[Value, CacheEntry<Value>]> {
    while (this.#now < deadline && !this.#isClosed) {
      const entry = want()
      const { value, failures } = entry
      if (value !== undefined) return [value, entry]
      await new Promise<void>(resolve => this.#waiting.push(resolve))
      if (entry.failures > failures) throw new Error('a download has failed')
    }
    throw new NotYet()
  }
}
