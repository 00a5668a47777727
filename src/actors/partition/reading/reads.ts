/** Serves a replica's reads: it locates records, the offset for a timestamp, and where a leader's term ended. */
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import type { Offset, Term } from '../../../base/ids.ts'
import { abortedRangesMax, noneAborted } from '../../../storage/log/aborted-range.ts'
import { countMessages, findFirstMessage, type FirstMessage } from '../../../storage/log/reading/batch-headers.ts'
import { planFiller, type ReadPlan } from '../../../storage/log/reading/read-plan.ts'
import type { TimestampPlan } from '../../../storage/log/reading/timestamp-search.ts'
import type { Message, Outbox } from '../../../runtime/actor.ts'
import type { Replica } from '../../../replication/replica/replica.ts'
import type { ColdReads } from '../archive/cold-reads.ts'
import type { SearchResult } from '../archive/cold-searches.ts'
import type { ClientOffsets } from './client-offsets.ts'
import {
  offsetQuery,
  type EpochEnd,
  type Fetch,
  type ListOffset,
  type Fetched,
  type ListedOffset,
  type EpochEnded
} from '../messages.ts'
import type { PartitionState } from '../partition-state.ts'

/** The most walks through batch headers that run at once, so that they cannot pile up while the disk hangs. */
const walksMax = 32

/** The result of a tiered partition's search by time, or of any partition's walk through batch headers. */
export interface ArchiveSearched extends Message, SearchResult {
  readonly kind: 'archive-searched'
  readonly request: ListOffset
}

export class Reads {
  /** Set once a tiered partition has loaded its code. Reads of archived offsets wait until then. */
  cold: ColdReads | undefined
  readonly #replica: Replica
  readonly #state: PartitionState
  readonly #offsets: ClientOffsets
  #walks = 0

  constructor (replica: Replica, state: PartitionState, offsets: ClientOffsets) {
    this.#replica = replica
    this.#state = state
    this.#offsets = offsets
  }

  get logStart (): Offset {
    return this.#offsets.logStart
  }

  get visibleStart (): Offset {
    return this.#offsets.visibleStart
  }

  get readableEnd (): Offset {
    return this.#offsets.readableEnd
  }

  /** The offset after the last readable batch that clients can see. Only the broker's internal batches follow it. */
  get visibleEnd (): Offset {
    return this.#offsets.visibleEnd(this.#offsets.readableEnd)
  }

  /**
   * Like {@link visibleEnd}, for read-committed consumers. It includes the records of aborted transactions, so that a
   * waiting fetch wakes up and moves the consumer past them.
   */
  get visibleLastStableOffset (): Offset {
    const offsets = this.#offsets
    return offsets.visibleEnd(offsets.stableEnd(offsets.readableEnd))
  }

  get size (): { readonly bytes: number, readonly lag: number } {
    const { log, highWatermark } = this.#replica
    return { bytes: log.bytes, lag: Math.max(0, highWatermark - log.logEndOffset) }
  }

  /**
   * Returns the error code for a leader-only request, or 0 if this replica can serve it.
   * @param clientEpoch  the client's current leader epoch, or -1 for none
   */
  leaderProblem (clientEpoch: number): number {
    return this.#replica.readable ? this.#epochProblem(clientEpoch) : ErrorCode.NOT_LEADER_OR_FOLLOWER
  }

  #epochProblem (clientEpoch: number): number {
    const { term } = this.#replica
    if (clientEpoch === -1 || clientEpoch === term) return ErrorCode.NONE
    return clientEpoch < term ? ErrorCode.FENCED_LEADER_EPOCH : ErrorCode.UNKNOWN_LEADER_EPOCH
  }

  /**
   * Returns the error code for a fetch, or 0 if this replica can serve it. A follower serves fetches only if the client
   * accepts reading from followers, and see {@link Replica.servesAsFollower}. NOT_LEADER_OR_FOLLOWER makes clients
   * forget their preferred replica.
   *
   * @param confirmed  a majority has confirmed this replica's leadership since the fetch arrived
   */
  fetchProblem ({ leaderEpoch, lastFetchedEpoch = -1, replicaOk }: Fetch, confirmed = false): number {
    const { readable, term } = this.#replica
    // The client has read from a later term than this replica knows. Either there is a newer leader or, if this leader
    // is confirmed, the client has read a different log with the same name.
    if (lastFetchedEpoch > term) return confirmed ? ErrorCode.OFFSET_OUT_OF_RANGE : ErrorCode.UNKNOWN_LEADER_EPOCH
    const serves = readable || (replicaOk === true && this.#replica.servesAsFollower)
    return serves ? this.#epochProblem(leaderEpoch) : ErrorCode.NOT_LEADER_OR_FOLLOWER
  }

  /** Whether the reply to a waiting fetch would tell its sender something new. */
  hasNews (fetch: Fetch): boolean {
    const { offset, beyond, committedOnly, knownStart = -1, knownEnd } = fetch
    if ((committedOnly === true ? this.visibleLastStableOffset : this.visibleEnd) > beyond) return true
    if (this.fetchProblem(fetch) !== ErrorCode.NONE) return true
    if (knownStart < 0) return false
    const { reportedStart, readableEnd } = this.#offsets
    return reportedStart !== knownStart || this.#endFor(offset, readableEnd) !== knownEnd ||
      this.#diverging(fetch) !== null
  }

  /** Whether a fetch of archived records need not wait any longer. Otherwise this renews the wish for its download. */
  hasDownloaded (fetch: Fetch): boolean {
    if (this.cold === undefined || this.fetchProblem(fetch) !== ErrorCode.NONE) return false
    if (fetch.offset < this.visibleStart) return true
    const offset = this.#firstOf(fetch)
    return offset < Math.min(fetch.beyond, this.#replica.log.visibleStart) &&
      this.cold.hasResult(offset, fetch.bytesMax)
  }

  reached (position: number): void {
    this.cold?.reached(position)
  }

  /** Whether this replica leads, and the client has an offset or a Raft term that this log has not reached. */
  isBeyond (fetch: Fetch): boolean {
    const { readable, log, term } = this.#replica
    if ((fetch.lastFetchedEpoch ?? -1) > term) return this.leaderProblem(fetch.leaderEpoch) === ErrorCode.NONE
    return fetch.offset > log.logEndOffset && readable && this.fetchProblem(fetch) === ErrorCode.NONE &&
      this.#diverging(fetch) === null
  }

  /**
   * @param confirmed  this replica is the only one, or a majority has confirmed its leadership since the fetch arrived
   */
  respondToFetch (fetch: Fetch, out: Outbox, confirmed = false): void {
    const { log, readable } = this.#replica
    const { replyTo, correlation, offset } = fetch
    const { readableEnd, visibleStart, reportedStart } = this.#offsets
    const stableEnd = this.#offsets.stableEnd(readableEnd)
    const highWatermark = this.#endFor(offset, readableEnd)
    const lastStableOffset = stableEnd === readableEnd ? highWatermark : this.#endFor(offset, stableEnd)
    let errorCode = this.fetchProblem(fetch, confirmed)
    const diverging = errorCode === ErrorCode.NONE ? this.#diverging(fetch) : null
    // OFFSET_OUT_OF_RANGE makes clients reset their position. A follower or an unconfirmed leader may be behind the
    // client, so it returns an empty response instead.
    const beyond = readable && offset > log.logEndOffset && confirmed
    const outside = offset < visibleStart || beyond
    // A follower may have deleted old records that other replicas still have, so it sends the client to the leader.
    // OFFSET_OUT_OF_RANGE would make some clients reset their position at once.
    if (errorCode === ErrorCode.NONE && diverging === null && outside) {
      errorCode = readable ? ErrorCode.OFFSET_OUT_OF_RANGE : ErrorCode.NOT_LEADER_OR_FOLLOWER
    }
    // Serve only records that are known to be committed, even if a new leader has yet to learn of later commits.
    const end = fetch.committedOnly === true ? lastStableOffset : highWatermark
    const hasRecords = errorCode === ErrorCode.NONE && diverging === null && offset < end
    const plan = hasRecords ? this.plan(fetch, end, true) ?? null : null
    if (plan !== null) this.#replica.repair.watch(plan, fetch.bytesMax, out)
    const isDownloading = hasRecords && plan === null && this.#firstOf(fetch) < Math.min(end, log.visibleStart)
    if (isDownloading && this.cold?.takeFailure(this.#firstOf(fetch), fetch.bytesMax) === true) {
      errorCode = ErrorCode.KAFKA_STORAGE_ERROR
    }
    const reply: Fetched = {
      kind: 'fetched',
      correlation,
      errorCode,
      highWatermark,
      lastStableOffset,
      logStartOffset: reportedStart,
      plan,
      lacksCopy: plan !== null && this.#replica.repair.lacksCopy(plan),
      diverging
    }
    out.tell<Fetched>(replyTo, isDownloading ? { ...reply, isDownloading } : reply)
  }

  /**
   * Returns the end offset to report to a client at `position`. A client is caught up only if the two are equal, so if
   * nothing but broker-internal batches lies between `position` and `end`, it is told its own position.
   */
  #endFor (position: number, end: Offset): Offset {
    const reported = this.#offsets.reportedEnd(end)
    return position > reported && position <= end ? position as Offset : reported
  }

  /** Returns the offset at which a read begins, after any batches that are known to hold nothing for its client. */
  #firstOf ({ offset, passed }: Pick<Fetch, 'offset' | 'passed'>): Offset {
    const { log } = this.#replica
    // An earlier read found nothing for this client up to `passed.end`, so resume there. Check the term first, because
    // the log may have been reopened since and lost that range. Archived batches are never lost.
    const hasPassed = passed !== undefined &&
      (passed.end <= (this.#state.archive?.known.end ?? 0) || log.termAt(passed.end - 1 as Offset) === passed.term)
    if (hasPassed) log.noteHidden(passed.hiddenFrom, passed.end)
    return log.skipHidden(Math.max(hasPassed ? passed.end : offset, this.#offsets.logStart))
  }

  /** Plans a client's read of the records below `end`. There is no plan yet if they must first be downloaded. */
  plan (
    read: Pick<Fetch, 'offset' | 'bytesMax' | 'committedOnly' | 'passed'>,
    end: Offset,
    mayDefer = false
  ): ReadPlan | undefined {
    const { offset: position, bytesMax, committedOnly } = read
    const { log } = this.#replica
    const offset = this.#firstOf(read)
    if (offset >= end) return this.#offsets.excludesHidden ? undefined : planFiller(position as Offset, end, log)
    if (offset < log.visibleStart) return this.cold?.plan(offset, bytesMax, end, committedOnly === true)
    const { transactions } = this.#state
    if (committedOnly !== true || transactions === undefined) {
      return log.read(offset, bytesMax, end, undefined, mayDefer)
    }
    const aborted = transactions.abortedIn(offset, end, abortedRangesMax)
    return log.read(offset, bytesMax, aborted.end as Offset, aborted.ranges, mayDefer)
  }

  /**
   * Detects that the client has read records which are not in this log. That happens if an earlier leader served the
   * records and then lost them before they were committed.
   */
  #diverging ({ offset, lastFetchedEpoch = -1 }: Fetch): { readonly epoch: number, readonly endOffset: number } | null {
    if (lastFetchedEpoch < 0) return null
    const { log, readable, term } = this.#replica
    // A replica can become leader without writing anything in its new term. A client that names this term has not
    // diverged, although the check below would say so.
    if (readable && lastFetchedEpoch === term && log.lastTerm < term) return null
    // A follower that lacks the client's records may simply be lagging. The records are known to be lost only once the
    // follower's log has reached a later term than the one that the client last read.
    if (!readable && log.lastTerm <= lastFetchedEpoch) return null
    const end = log.epochEndOffset(lastFetchedEpoch as Term)
    if (end === undefined) {
      // Retention may have removed that epoch. If it has removed nothing, this log has replaced one that was given up.
      const isReplacement = log.logStartOffset === 0 && offset > 0 && lastFetchedEpoch > 0
      return isReplacement ? { epoch: lastFetchedEpoch, endOffset: 0 } : null
    }
    // The same holds once such a term is over, if the client stands where the messages ended at that time.
    if (end.term < lastFetchedEpoch && offset <= end.endOffset && log.skipHidden(offset) >= end.endOffset) return null
    return end.term < lastFetchedEpoch || end.endOffset < offset ? { epoch: end.term, endOffset: end.endOffset } : null
  }

  /**
   * Returns how far the log must be readable before the request is served, or 0 if it reads no files. Followers can
   * commit a batch before the leader has written it, and a search by time would then miss an acknowledged message.
   */
  searchedEnd ({ timestamp }: ListOffset): number {
    const isSearch = timestamp >= 0 || timestamp === offsetQuery.maxTimestamp
    return isSearch && this.#replica.role === 'leader' ? this.#replica.highWatermark : 0
  }

  /** @param isInDoubt whether the result could be outdated, so that the client must retry */
  listOffset (request: ListOffset, out: Outbox, isInDoubt = false): void {
    const { replyTo, correlation, timestamp, leaderEpoch, committedOnly, visibleOnly, datedOffset = -1 } = request
    const { log, term, highWatermark, established } = this.#replica
    const offsets = this.#offsets
    // The reply includes a Raft term (Kafka's leader epoch). It must be no higher than the term of the first batch that
    // the client will receive when it reads from `offset`.
    const respond = (errorCode: number, offset: number, plan: TimestampPlan | null = null): void => {
      const next = log.skipHidden(Math.max(offset, offsets.logStart))
      const epoch = offset >= 0 ? Math.max(0, next < log.logEndOffset ? log.termAt(next) ?? 0 : term) : -1
      out.tell<ListedOffset>(replyTo, {
        kind: 'listed-offset',
        correlation,
        errorCode,
        offset,
        leaderEpoch: epoch,
        plan
      })
    }
    const errorCode = this.leaderProblem(leaderEpoch)
    if (errorCode !== ErrorCode.NONE) return respond(errorCode, -1)
    const isTiered = log.config.archive?.isEnabled === true
    const archivedEnd = isTiered ? this.#state.archive?.known.end ?? 0 : 0
    const hasCold = offsets.logStart < log.visibleStart
    const searches = isTiered || hasCold ? this.cold?.searches : undefined
    const search = (find: () => Promise<SearchResult>): void =>
      out.effect({
        run: post => {
          find().then(result => post<ArchiveSearched>({ kind: 'archive-searched', request, ...result }))
        }
      })
    if (searches !== undefined && datedOffset >= offsets.reportedStart && datedOffset < log.visibleStart) {
      const place = { offset: datedOffset as Offset, leaderEpoch: 0 as Term }
      return search(async () => ({
        errorCode,
        found: { ...place, timestamp: await searches.findLatestTime(datedOffset) }
      }))
    }
    switch (timestamp) {
      case offsetQuery.earliest:
        return respond(ErrorCode.NONE, offsets.reportedStart)
      case offsetQuery.earliestLocal:
        return respond(ErrorCode.NONE, hasCold ? log.visibleStart : offsets.reportedStart)
      case offsetQuery.latestTiered:
        return respond(ErrorCode.NONE, archivedEnd - 1)
      case offsetQuery.earliestPendingUpload:
        return respond(ErrorCode.NONE, isTiered ? Math.max(archivedEnd, offsets.reportedStart) : -1)
      default:
    }
    // A new leader may not know yet how much of its log is committed. Make the client retry, rather than report a lower
    // offset than the previous leader did. On full disks that state lasts, so an operator's tools accept the lower one.
    const mayBeStale = request.acceptsStale === true && (log.rejection === 'full' || this.#replica.isStuck)
    if (!(established || mayBeStale) || isInDoubt) return respond(ErrorCode.OFFSET_NOT_AVAILABLE, -1)
    const logEnd = committedOnly === true ? offsets.stableEnd(highWatermark) : highWatermark
    const end = visibleOnly === true ? offsets.visibleEnd(logEnd) : offsets.reportedEnd(logEnd)
    const { firstFrom, countsFrom = -1, countsTo = -1 } = request
    if (countsFrom >= 0) return search(() => this.#count(countsFrom, countsTo))
    if (firstFrom !== undefined) return search(() => this.#findFirst(firstFrom))
    if (timestamp === offsetQuery.latest) return respond(ErrorCode.NONE, end)
    const wanted = timestamp === offsetQuery.maxTimestamp ? Infinity : timestamp
    if (searches !== undefined) search(() => searches.find(wanted, end))
    else if (hasCold) respond(ErrorCode.OFFSET_NOT_AVAILABLE, -1)
    else respond(ErrorCode.NONE, -1, log.timestampPlan(wanted, end))
  }

  async #findFirst (from: number): Promise<SearchResult> {
    const { log } = this.#replica
    const offset = Math.max(from, this.logStart)
    const resultOf = (first: FirstMessage): SearchResult => ({
      errorCode: ErrorCode.NONE,
      found: { offset: first.offset as Offset, timestamp: Math.max(-1, first.timestamp), leaderEpoch: 0 as Term }
    })
    const extent = offset < log.visibleStart
      ? this.#state.archive?.known.rows.find(({ end, maxTimestamp }) => end > offset && maxTimestamp >= 0)
      : undefined
    if (extent !== undefined) {
      return resultOf({ offset, timestamp: Math.floor(Math.min(extent.maxTimestamp, extent.newestMs)) })
    }
    const end = this.readableEnd
    return await this.#walk(() => findFirstMessage(visit => log.walkHeaders(offset, end, visit)).then(resultOf))
  }

  /** Counts nothing in the archive, nor in a compacted log, whose headers do not tell where a batch has gaps. */
  async #count (from: number, to: number): Promise<SearchResult> {
    const { log } = this.#replica
    const offset = Math.max(from, this.logStart)
    if (log.config.isCompacted || offset < log.visibleStart) return { errorCode: ErrorCode.NONE }
    const wanted = { ranges: noneAborted, end: Math.min(to, this.#offsets.stableEnd(this.readableEnd)) }
    const { ranges, end } = this.#state.transactions?.abortedIn(offset, wanted.end, abortedRangesMax) ?? wanted
    return await this.#walk(async () => {
      const counted = await countMessages(visit => log.walkHeaders(offset, end as Offset, visit), end, ranges)
      const place = { offset: counted.offset as Offset, timestamp: -1, leaderEpoch: 0 as Term }
      return { errorCode: ErrorCode.NONE, found: { ...counted, ...place } }
    })
  }

  async #walk (run: () => Promise<SearchResult>): Promise<SearchResult> {
    const failure = { errorCode: ErrorCode.OFFSET_NOT_AVAILABLE }
    if (this.#walks >= walksMax) return failure
    this.#walks++
    const result = await run().catch(() => failure)
    this.#walks--
    return result
  }

  searched ({ request: { replyTo, correlation }, errorCode, found }: ArchiveSearched, out: Outbox): void {
    const result = found ?? { offset: -1, leaderEpoch: -1 }
    out.tell<ListedOffset>(replyTo, { kind: 'listed-offset', correlation, errorCode, ...result, plan: null })
  }

  /** Whether this replica is the leader, but the client asks about a later leader epoch (Raft term) than it knows. */
  isFutureEpoch ({ leaderEpoch, currentLeaderEpoch }: EpochEnd): boolean {
    return leaderEpoch > this.#replica.term && this.leaderProblem(currentLeaderEpoch) === ErrorCode.NONE
  }

  /**
   * Replies with the offset at which a leader's term (epoch) ended. For a term newer than this leader's, the reply has
   * no offset, which makes the client reset its position. So that reply is sent only if no newer leader can exist.
   *
   * @param confirmed  this replica is the only one, or a majority has confirmed its leadership since the request
   *   arrived
   */
  epochEnd (request: EpochEnd, out: Outbox, confirmed = false): void {
    const { replyTo, correlation, leaderEpoch, currentLeaderEpoch } = request
    const { log, term } = this.#replica
    const errorCode = this.isFutureEpoch(request) && !confirmed
      ? ErrorCode.UNKNOWN_LEADER_EPOCH
      : this.leaderProblem(currentLeaderEpoch)
    let end = { term: -1, endOffset: -1 }
    if (errorCode === ErrorCode.NONE && leaderEpoch >= 0 && leaderEpoch <= term) {
      // If the log no longer has anything from the requested leader epoch or an older one, report the log start offset
      // as its end. A client that has read that far can then continue, as can one that is still in the archive.
      const localStart = Math.max(this.#offsets.logStart, log.logStartOffset)
      end = leaderEpoch === term
        ? { term, endOffset: log.logEndOffset }
        : log.epochEndOffset(leaderEpoch as Term) ?? { term: leaderEpoch, endOffset: localStart }
    }
    out.tell<EpochEnded>(replyTo, {
      kind: 'epoch-ended',
      correlation,
      errorCode,
      leaderEpoch: end.term,
      endOffset: end.endOffset
    })
  }
}
