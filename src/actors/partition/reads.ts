/** What a replica answers about its log to who wants to read: where bytes lie, which offset a moment has, where a term ended. */
import { ErrorCode } from '../../base/domain/error-code.ts'
import type { Offset, Term } from '../../base/domain/ids.ts'
import type { ReadPlan } from '../../log/read-plan.ts'
import type { TimestampPlan } from '../../log/timestamp-search.ts'
import type { Outbox } from '../../runtime/actor.ts'
import type { Replica } from '../../replica/replica.ts'
import {
  offsetQuery,
  type EpochEnd,
  type Fetch,
  type ListOffset,
  type Fetched,
  type ListedOffset,
  type EpochEnded
} from './messages.ts'
import type { PartitionState } from './partition-state.ts'

/** Of one plan: where more begin, the plan ends. */
const abortedRangesMax = 1000

export class Reads {
  readonly #replica: Replica
  readonly #state: PartitionState

  constructor (replica: Replica, state: PartitionState) {
    this.#replica = replica
    this.#state = state
  }

  /**
   * The first offset that readers are shown. The log itself begins there a little later, when the disk has taken its new start. A new
   * leader does not know yet which deletions its predecessor has answered, so it counts all that stand in its log.
   */
  get #start (): Offset {
    const { log, established } = this.#replica
    const { starts } = this.#state
    return Math.max(log.logStartOffset, established ? starts.committed : starts.last) as Offset
  }

  /** Exclusive: what readers are shown. A majority may have it on disk before this leader has, and nothing would tell them when it has too. */
  get end (): Offset {
    return Math.min(this.#replica.highWatermark, this.#replica.log.durableEndOffset) as Offset
  }

  /** Returns the end of what readers of committed messages are shown below `end`: where the oldest transaction begins whose outcome is not certain. */
  #lastStableOffset (end: Offset): Offset {
    const { transactions } = this.#state
    // Its first batch may have gone with the log's start.
    return transactions === undefined
      ? end
      : Math.min(end, Math.max(this.#start, transactions.lastStableOffset(end))) as Offset
  }

  /** Exclusive: the end of what clients wait for. Behind it stand only batches that they are not given. */
  get visibleEnd (): Offset {
    return this.#replica.log.visibleEnd(this.end)
  }

  /** As {@link visibleEnd}, for readers of committed messages. What was aborted is worth an answer: it takes them to the end. */
  get visibleLastStableOffset (): Offset {
    return this.#replica.log.visibleEnd(this.#lastStableOffset(this.end))
  }

  get size (): { readonly bytes: number, readonly lag: number } {
    const { log, highWatermark } = this.#replica
    return { bytes: log.bytes, lag: Math.max(0, highWatermark - log.logEndOffset) }
  }

  /** Why a request that is for the leader cannot be answered here. @param clientEpoch  the leader epoch that the client believes in; -1: none */
  leaderProblem (clientEpoch: number): number {
    return this.#replica.readable ? this.#epochProblem(clientEpoch) : ErrorCode.NOT_LEADER_OR_FOLLOWER
  }

  #epochProblem (clientEpoch: number): number {
    const { term } = this.#replica
    if (clientEpoch === -1 || clientEpoch === term) return ErrorCode.NONE
    return clientEpoch < term ? ErrorCode.FENCED_LEADER_EPOCH : ErrorCode.UNKNOWN_LEADER_EPOCH
  }

  /**
   * Why this fetch cannot be answered here: a follower may, if the client takes it, once it knows what its leader has committed.
   *
   * @param confirmed  this leads: a majority has said so since the fetch came
   */
  fetchProblem ({ leaderEpoch, lastFetchedEpoch = -1, replicaOk }: Fetch, confirmed = false): number {
    const { readable, role, leader, established, term } = this.#replica
    // Either a successor wrote what the client has read, and this leader has not heard of it, or it read another log of this name.
    if (lastFetchedEpoch > term) return confirmed ? ErrorCode.OFFSET_OUT_OF_RANGE : ErrorCode.UNKNOWN_LEADER_EPOCH
    if (readable) return this.#epochProblem(leaderEpoch)
    if (replicaOk !== true || role !== 'follower' || leader === 0 || !established) {
      return ErrorCode.NOT_LEADER_OR_FOLLOWER
    }
    return this.#epochProblem(leaderEpoch)
  }

  /** The fetch is for a leader, and beyond the log's end or its latest epoch. */
  isBeyond (fetch: Fetch): boolean {
    const { readable, log, term } = this.#replica
    if ((fetch.lastFetchedEpoch ?? -1) > term) return this.leaderProblem(fetch.leaderEpoch) === ErrorCode.NONE
    return fetch.offset > log.logEndOffset && readable && this.fetchProblem(fetch) === ErrorCode.NONE &&
      this.#diverging(fetch) === null
  }

  /** @param confirmed  this leads: nobody else can, or a majority has said so since the fetch came */
  respondToFetch (fetch: Fetch, out: Outbox, confirmed = false): void {
    const { log, readable } = this.#replica
    const highWatermark = this.end
    const lastStableOffset = this.#lastStableOffset(highWatermark)
    const logStartOffset = this.#start
    const { replyTo, correlation, offset } = fetch
    let errorCode = this.fetchProblem(fetch, confirmed)
    const diverging = errorCode === ErrorCode.NONE ? this.#diverging(fetch) : null
    // Clients begin anew somewhere else when they are told this. Who may be behind its reader, a follower or a leader that perhaps has
    // a successor, has nothing for it instead.
    const beyond = readable && offset > log.logEndOffset && confirmed
    const outside = offset < logStartOffset || beyond
    // A follower may have removed what others still have. Whether it is gone is the leader's to say: some clients would begin anew at once.
    if (errorCode === ErrorCode.NONE && diverging === null && outside) {
      errorCode = readable ? ErrorCode.OFFSET_OUT_OF_RANGE : ErrorCode.NOT_LEADER_OR_FOLLOWER
    }
    // Above the high watermark nothing is shown, also while a new leader does not know yet how far that is.
    const end = fetch.committedOnly === true ? lastStableOffset : highWatermark
    const plan = errorCode === ErrorCode.NONE && diverging === null && offset < end
      ? this.#plan(fetch, end) ?? null
      : null
    out.tell<Fetched>(replyTo, {
      kind: 'fetched',
      correlation,
      errorCode,
      highWatermark,
      lastStableOffset,
      logStartOffset,
      plan,
      diverging
    })
  }

  #plan ({ offset, bytesMax, committedOnly }: Fetch, end: Offset): ReadPlan | undefined {
    const { log } = this.#replica
    const { transactions } = this.#state
    if (committedOnly !== true || transactions === undefined) return log.read(offset as Offset, bytesMax, end)
    const aborted = transactions.abortedIn(offset, end, abortedRangesMax)
    return log.read(offset as Offset, bytesMax, aborted.end as Offset, aborted.ranges)
  }

  /** The client has records that are not in this log: it read them from a leader that lost them before they were committed. */
  #diverging ({ offset, lastFetchedEpoch = -1 }: Fetch): { readonly epoch: number, readonly endOffset: number } | null {
    if (lastFetchedEpoch < 0) return null
    const { log, readable, term } = this.#replica
    // Whoever leads in a term loses nothing of it. A single replica has nothing of it before somebody writes.
    if (readable && lastFetchedEpoch === term && log.lastTerm < term) return null
    // A follower may be behind its reader: only where a later term has begun is what it lacks of this one no part of the log.
    if (!readable && log.lastTerm <= lastFetchedEpoch) return null
    const end = log.epochEndOffset(lastFetchedEpoch as Term)
    if (end === undefined) return null // older than anything here: retention took it
    return end.term < lastFetchedEpoch || end.endOffset < offset ? { epoch: end.term, endOffset: end.endOffset } : null
  }

  listOffset ({ replyTo, correlation, timestamp, leaderEpoch, committedOnly }: ListOffset, out: Outbox): void {
    const { log, term, highWatermark, established } = this.#replica
    const respond = (errorCode: number, offset: number, plan: TimestampPlan | null = null): void => {
      const epoch = offset >= 0 ? Math.max(0, offset < log.logEndOffset ? log.termAt(offset as Offset) ?? 0 : term) : -1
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
    switch (timestamp) {
      case offsetQuery.earliest:
      case offsetQuery.earliestLocal:
        return respond(ErrorCode.NONE, this.#start)
      case offsetQuery.latestTiered:
        return respond(ErrorCode.NONE, -1)
      default:
    }
    // Until the mark is known to be no older than what an earlier leader told, what lies above it may be what is asked for.
    if (!established) return respond(ErrorCode.OFFSET_NOT_AVAILABLE, -1)
    const end = committedOnly === true ? this.#lastStableOffset(highWatermark) : highWatermark
    if (timestamp === offsetQuery.latest) return respond(ErrorCode.NONE, end)
    respond(ErrorCode.NONE, -1, log.timestampPlan(timestamp === offsetQuery.maxTimestamp ? Infinity : timestamp, end))
  }

  /** The question is for a leader, and about an epoch that has not begun here. */
  isFutureEpoch ({ leaderEpoch, currentLeaderEpoch }: EpochEnd): boolean {
    return leaderEpoch > this.#replica.term && this.leaderProblem(currentLeaderEpoch) === ErrorCode.NONE
  }

  /**
   * An epoch above the present one has no end. Clients then begin anew, so it is said only when it is sure that there is no successor.
   *
   * @param confirmed  this leads: nobody else can, or a majority has said so since the question came
   */
  epochEnd (request: EpochEnd, out: Outbox, confirmed = false): void {
    const { replyTo, correlation, leaderEpoch, currentLeaderEpoch } = request
    const { log, term } = this.#replica
    const errorCode = this.isFutureEpoch(request) && !confirmed
      ? ErrorCode.UNKNOWN_LEADER_EPOCH
      : this.leaderProblem(currentLeaderEpoch)
    let end = { term: -1, endOffset: -1 }
    if (errorCode === ErrorCode.NONE && leaderEpoch >= 0 && leaderEpoch <= term) {
      // Of an epoch before all that is left nothing lies behind the log's start: who has read up to there reads on.
      end = leaderEpoch === term
        ? { term, endOffset: log.logEndOffset }
        : log.epochEndOffset(leaderEpoch as Term) ?? { term: leaderEpoch, endOffset: this.#start }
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
