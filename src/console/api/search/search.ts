/** Searches the partitions of a topic within time and size limits, and merges their matches by timestamp. */
import { systemClock } from '../../../base/clock.ts'
import { timeoutSignal } from '../../../base/host/real-timers.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import type { TopicInfo } from '../../../client/cluster/cluster.ts'
import type { Isolation } from '../../../client/cluster/isolation.ts'
import { fetchPartition } from '../../../client/cluster/wire.ts'
import { BrokerError, checkTopic, isDenial, lookupFailure } from '../../../client/errors/broker-error.ts'
import { requireIntact, requireServed } from '../../../client/reader/intact-batches.ts'
import type { RouteContext } from '../../route-context.ts'
import { messageMemory, unpackedBytesMax } from '../../memory-pool.ts'
import { pageBytesMax, type Showing, sizeOf } from '../bytes.ts'
import { Contents } from '../contents.ts'
import { invalid } from '../problem.ts'
import type { Gap } from '../schemas/common.ts'
import { openTransaction } from '../schemas/endpoint.ts'
import type { SearchResult } from '../schemas/messages.ts'
import { localStart, logEnd, logStart, offsetsAt } from '../survey/partitions.ts'
import { explainDenial } from '../survey/rights.ts'
import { requirePartitions, Survey, topicOf } from '../survey/survey.ts'
import { arrivals } from './arrivals.ts'
import { formatCursor, parseCursor, type Positions } from './cursor.ts'
import { type FilterQuery, filtersOf } from './filter.ts'
import { type Found, showMessage } from './matches.ts'
import { throttleRead } from './read-budget.ts'
import { PartitionScan, type ScanContext } from './partition-scan.ts'
import { misfitGaps, Unjudged } from './unjudged.ts'

export interface SearchQuery extends FilterQuery, Partial<Showing> {
  readonly decode?: boolean
  readonly partition?: readonly number[] | undefined
  readonly from?: string | undefined
  readonly order?: 'oldest' | 'newest'
  readonly isolation: Isolation
  /** The position in each partition at which to continue an earlier search. It overrides `from`. */
  readonly cursor?: string | Positions | undefined
  /** Whether what an open transaction hides is a gap. It is none for a reader that waits for its end. */
  readonly reportsHidden?: boolean
}

export type Page = Omit<SearchResult, 'items'> & { readonly items: readonly Found[] }

/** `contendedMs` applies while other requests wait for the memory that a search holds. */
const budget = { ms: 5000, contendedMs: 1000, bytes: 256 * 2 ** 20, heldBytes: 16 * 2 ** 20 }
const placesShownMax = 5
const unreadable = 'the leader cannot read the archive or its disk; see its log for the cause'

export class Search {
  readonly topic: TopicInfo
  readonly #survey: Survey
  readonly #isolation: Isolation
  readonly #context: ScanContext
  readonly #scans: PartitionScan[] = []
  /** The search offsets of partitions that are unreachable now. They are copied into the next page's cursor. */
  readonly #unread = new Map<number, number>()
  #hasUnread = false
  /** How many offsets from the cursor on were deleted before the search continued. */
  deletedOffsets = 0
  /** Says where open transactions end the range, if any do. */
  hidden: Gap[] = []

  /** Starts a search and fixes the offset range of each partition. Messages that arrive later are not searched. */
  static async open (
    context: RouteContext,
    name: string,
    query: SearchQuery,
    contents = new Contents(context, name, query),
    unjudged = new Unjudged()
  ): Promise<Search> {
    const topic = await topicOf(context, name).catch((error: unknown) => {
      throw lookupFailure(error, name, 'Read', undefined)
    })
    if (topic.internal) throw invalid(`topic ${name} is internal, and has no messages that clients can read`)
    // Check the Read permission explicitly, because for an empty topic there is no fetch that the broker could deny.
    await explainDenial(context, 'Read', 'topic', name)
    const search = new Search(new Survey(context), topic, query, { contents, unjudged })
    await search.#findRanges(query)
    return search
  }

  private constructor (
    survey: Survey,
    topic: TopicInfo,
    query: SearchQuery,
    shared: Pick<ScanContext, 'contents' | 'unjudged'>
  ) {
    this.topic = topic
    this.#survey = survey
    this.#isolation = query.isolation
    this.#context = {
      filters: filtersOf(query),
      ...shared,
      isBackwards: query.order === 'newest',
      fetch: async (partition, offset, maxBytes) => await this.#fetch(partition, offset, maxBytes),
      bytes: 0
    }
  }

  async #findRanges ({ partition: chosen, from, since, cursor, reportsHidden }: SearchQuery): Promise<void> {
    const { topic } = this
    const { isBackwards } = this.#context
    const positions = typeof cursor === 'string' ? parseCursor(topic, cursor) : cursor
    const indexes = requirePartitions(topic, chosen)
    const part = [{ ...topic, partitions: indexes.map(index => topic.partitions[index]!) }]
    const at = async (timestamp: number | undefined) =>
      timestamp === undefined ? undefined : await offsetsAt(this.#survey, part, timestamp, this.#isolation)
    // These are read before the stable ends, so that only an open transaction can leave one of those below them.
    const written = reportsHidden && this.#isolation === 'read-committed'
      ? await offsetsAt(this.#survey, part, logEnd)
      : undefined
    const places: string[] = []
    // Read the end offsets first. If no message is as new as `since`, the search starts at the end offset, and an end
    // that was read later would skip the messages that arrived in between.
    const ends = await at(logEnd)
    const [starts, localStarts] = await Promise.all([at(logStart), at(localStart)])
    this.#survey.readsArchive = indexes.some(index =>
      (starts!.get(topic.name, index) ?? Infinity) < (localStarts!.get(topic.name, index) ?? 0)
    )
    // No message before this offset is as new as `since`. Nothing of the kind holds for `until`: the last message of
    // the log may be the oldest.
    const sinces = await at(since)
    for (const index of indexes) {
      const found = [starts, ends, sinces].map(offsets => offsets?.get(topic.name, index))
      const position = positions?.get(index)
      if (found.includes(null)) {
        this.#hasUnread = true
        if (position !== undefined) this.#unread.set(index, position)
        continue
      }
      const [first, last, sinceOffset = first] = found as [number, number, number?]
      const start = sinceOffset < 0 ? last : Math.min(sinceOffset, last)
      this.deletedOffsets += Math.max(0, first - (position ?? first))
      const given = from === undefined
        ? undefined
        : { earliest: first, latest: last }[from] ?? Number(from) + +isBackwards
      // Resume at the offset saved in the paging cursor. The cursor has no offset for a partition that is new or was
      // unreachable, so such a partition starts where the query says.
      const begin = position ?? given
      const wantsEnd = !isBackwards || (position === undefined && (from === 'latest' || (given ?? Infinity) > last))
      if (wantsEnd && last < (written?.get(topic.name, index) ?? 0)) places.push(`offset ${last} of partition ${index}`)
      this.#scans.push(
        isBackwards
          ? new PartitionScan(this.#context, index, start, Math.min(last, begin ?? last))
          : new PartitionScan(this.#context, index, Math.max(start, begin ?? 0), last)
      )
    }
    if (places.length === 0) return
    const more = places.length > placesShownMax ? `, and in ${places.length - placesShownMax} more` : ''
    const detail = `the search ends at an open transaction, at ${places.slice(0, placesShownMax).join(', ')}${more}; ` +
      'to search the later messages too, include open transactions (isolation=read-uncommitted)'
    this.hidden = [{ code: openTransaction, detail }]
  }

  /** The offset at which the search continues in each partition. */
  get positions (): Positions {
    return new Map([...this.#unread, ...this.#scans.map(({ partition, position }) => [partition, position] as const)])
  }

  /** The size of the matches that are found, but belong to later pages. */
  get heldBytes (): number {
    return this.#scans.reduce((sum, scan) => sum + scan.heldBytes, 0)
  }

  /**
   * Returns the next page of matches. The limits on time and bytes apply to each call separately.
   * @param onMatch  gets each match, and returns false to end the page after it
   * @param waitMs  how long the call may wait for memory
   */
  async page (limit: number, onMatch?: (found: Found) => Promise<boolean>, waitMs?: number): Promise<Page> {
    const onWait = (): void => this.#scans.forEach(scan => scan.rewind())
    await messageMemory.reserve(this.#survey.context, unpackedBytesMax, { waitMs, onWait })
    const [startedMs, before] = [systemClock.monotonicMs(), this.positions]
    const items: Found[] = []
    let pageBytes = 0
    let { heldBytes } = this
    let spent: 'time' | 'bytes' | undefined
    this.#context.bytes = 0
    while (items.length < limit && pageBytes < pageBytesMax) {
      // Once the time or byte limit is reached, return the matches that are already found. A partition that is not
      // fully searched may still hold an earlier match.
      const scan = this.#next(spent !== undefined)
      if (scan === undefined) break
      if (scan.hasMatch) {
        items.push(scan.take())
        pageBytes += sizeOf(items.at(-1)!)
        if (await onMatch?.(items.at(-1)!) === false) break
        continue
      }
      await this.#context.contents.maybeYield()
      await scan.step(limit - items.length)
      this.#survey.context.signal.throwIfAborted()
      heldBytes += scan.heldBytes
      // A page that gave way without any progress would be repeated for ever.
      const givesWay = messageMemory.hasWaiters && scan.position !== before.get(scan.partition)
      if (this.#context.bytes >= budget.bytes || heldBytes - pageBytes >= budget.heldBytes) spent = 'bytes'
      else if (systemClock.monotonicMs() - startedMs >= (givesWay ? budget.contendedMs : budget.ms)) {
        spent = 'time'
      }
    }
    const covered = this.#scans.map(({ partition, position }) => {
      const began = before.get(partition)!
      return { partition, start: Math.min(began, position), end: Math.max(began, position) }
    }).filter(({ start, end }) => start < end)
    const remaining = this.#scans.reduce((sum, scan) => sum + scan.remaining, 0)
    return {
      items,
      cursor: formatCursor(this.topic, this.positions),
      done: remaining === 0 && !this.#hasUnread,
      stoppedBy: this.#next(false) === undefined ? 'end' : items.length === limit ? 'limit' : spent ?? 'bytes',
      covered,
      scanned: {
        offsets: covered.reduce((sum, { start, end }) => sum + end - start, 0),
        bytes: this.#context.bytes,
        ms: Math.round(systemClock.monotonicMs() - startedMs)
      },
      remaining,
      incomplete: [
        ...this.#survey.gaps,
        ...this.#context.unjudged.gaps,
        ...this.#context.filters.flatMap(({ key }) => misfitGaps(key?.misfit)),
        // Going forwards, the transaction may end before a later page gets there.
        ...this.#context.isBackwards || remaining === 0 ? this.hidden : []
      ]
    }
  }

  #next (needsMatch: boolean): PartitionScan | undefined {
    let best: PartitionScan | undefined
    for (const scan of this.#scans) {
      const isOpen = scan.hasMatch || (!needsMatch && !scan.hasFailed && scan.remaining > 0)
      if (isOpen && (best === undefined || scan.rank < best.rank)) best = scan
    }
    return best
  }

  async #fetch (partition: number, offset: number, maxBytes: number): Promise<Uint8Array | undefined> {
    const { cluster } = this.#survey.context
    const { name, partitions } = this.topic
    const { leader } = partitions[partition]!
    const limits = { maxWaitMs: 0, maxBytes, partitionMaxBytes: maxBytes, isolation: this.#isolation }
    let denial: unknown
    const bytes = await this.#survey.attempt(`the messages in partition ${partition}`, async () => {
      try {
        for (let left = this.#survey.limits.requests; left > 0; left--) {
          const response = await fetchPartition(await cluster.to(leader), name, { partition, offset }, limits)
          const { errorCode, records } = requireServed(response, offset)
          const isUnreadable = errorCode === ErrorCode.KAFKA_STORAGE_ERROR
          checkTopic(name, errorCode, isUnreadable ? `${unreadable} (offset ${offset} of ${name})` : null, 'Read')
          const { bytes, end } = requireIntact({ topic: name, partition }, records, offset)
          if (end > offset) return bytes
        }
        throw new BrokerError(ErrorCode.OFFSET_NOT_AVAILABLE, `the leader returned nothing from offset ${offset} on`)
      } catch (error) {
        if (isDenial(error)) denial = error
        throw error
      }
    }, leader)
    if (denial !== undefined) throw denial
    await throttleRead(this.#survey.context, bytes?.length ?? 0)
    return bytes
  }
}

/** Returns a page of matches. If the search reaches the end without any, it waits up to `waitMs` for messages. */
export async function searchOrWait (
  context: RouteContext,
  name: string,
  query: SearchQuery,
  { limit, wait: waitMs }: { readonly limit: number, readonly wait: number }
): Promise<{ page: SearchResult, positions: Positions }> {
  const waiting = AbortSignal.any([context.signal, timeoutSignal(waitMs)])
  const canWait = waitMs > 0 && query.order !== 'newest' && query.until === undefined
  const contents = new Contents(context, name, query)
  const unjudged = new Unjudged()
  for (let { cursor } = query;;) {
    const search = await Search.open(context, name, { ...query, cursor }, contents, unjudged)
    const found = await search.page(limit)
    const items = await Array.fromAsync(found.items, one => showMessage(one, contents))
    const page = { ...found, items }
    const { positions } = search
    if (!canWait || items.length > 0 || !page.done || waiting.aborted) return { page, positions }
    messageMemory.keep(context, 0)
    const batches = arrivals(context.cluster, name, positions, waiting, query)
    const { done } = await batches.next()
    await batches.return(undefined)
    if (done === true) return { page, positions }
    cursor = positions
  }
}
