/**
 * Handles the offsets that producers commit inside transactions. When a transaction ends, its coordinator sends a
 * commit or abort record (a marker) only to the partitions registered with it. So before the consumer group sees the
 * offsets, the coordinator must confirm that this partition of `__consumer_offsets` is registered.
 *
 * ```
 *   transaction-offset-commit ──▶ join-transaction ── ok ──▶ the group checks member and generation ──▶ offsets-pending
 *   write-markers ──▶ offsets-ended ◀── find-outcome, if no marker arrives
 * ```
 * The group checks the member only after the confirmation, and proposes the log entry without any wait in between.
 * Otherwise a rebalance could give the member's partitions to other members, which would read the older offsets.
 */
import { BoundedMap } from '../../../base/collections/bounded.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import type { ActorId, PartitionIndex, TopicId } from '../../../base/ids.ts'
import type { AskLeader } from '../../../replication/replica/link-messages.ts'
import type { Decisions } from '../../../replication/replica/state-machine.ts'
import type { Outbox, RequestBody, Reply } from '../../../runtime/actor.ts'
import { hangingTiming, Outcomes } from '../../common/participants/outcomes.ts'
import type {
  JoinTransaction,
  MarkersWritten,
  OutcomeKnown,
  TransactionJoined,
  WriteMarkers
} from '../transactions/messages.ts'
import { reject } from './replies.ts'
import type { GroupEntry, OffsetsEnded, OffsetsStaged } from './group-entry.ts'
import type { GroupTable } from './group-table.ts'
import type { OffsetCommit, OffsetsCommitted, TransactionOffsetCommit } from './messages.ts'

/**
 * The longest time that an offset commit waits for the transaction coordinator to confirm that the transaction includes
 * this partition. The two timeouts below, for routing the request and for the coordinator itself, are shorter so that
 * the reply arrives in time.
 */
const heldMsMax = 6000
const joinTimeoutMs = 5000
const coordinatorMs = 4000
/** The most producers whose newest connection is tracked to detect stale requests. The least recent is evicted. */
const connectionsMax = 50_000

/** The partition that stores the groups, and the actor that routes requests to transaction coordinators. */
export interface GroupsPlace {
  readonly topicId: TopicId
  readonly partition: PartitionIndex
  /** The network actor of this thread. */
  readonly network: ActorId
}

/** A transactional offset commit. Its transaction's coordinator has confirmed that this partition takes part. */
export interface JoinedCommit extends OffsetCommit {
  readonly transaction: Pick<OffsetsStaged, 'producerId' | 'epoch' | 'number'>
}

export interface TransactionOffsetsOptions {
  readonly table: GroupTable
  readonly decisions: Decisions<GroupEntry>
  readonly place: GroupsPlace
  /** Returns the wall-clock time in milliseconds at the monotonic time `now`. */
  readonly wallMs: (now: number) => number
  /**
   * The monotonic time when the previous coordinator's last log entry arrived here. A request on a connection opened
   * before then may be stale: the previous coordinator may have served a retry of it long ago.
   */
  readonly inheritedAtMs: number
  /** The maximum number of commits that wait for transaction coordinators. */
  readonly waitingMax: number
}

export class TransactionOffsets {
  readonly #options: TransactionOffsetsOptions
  /** The waiting commits, by the correlation id of their `join-transaction` request. */
  readonly #inFlight = new Map<number, TransactionOffsetCommit>()
  /** For rejecting stale requests: each producer's latest epoch, and when it opened its newest connection. */
  readonly #connections = new BoundedMap<number, { readonly epoch: number, readonly connection: number }>(
    connectionsMax
  )
  readonly #outcomes: Outcomes

  constructor (options: TransactionOffsetsOptions) {
    const { place, wallMs } = options
    this.#options = options
    this.#outcomes = new Outcomes(
      place.network,
      (producerId, _epoch, outcome, out, now) => this.#found(producerId, outcome, wallMs(now), out)
    )
  }

  /** Asks the transaction coordinator to confirm that the transaction includes this partition; see `onReply`. */
  join (request: TransactionOffsetCommit, out: Outbox): void {
    const { place, waitingMax } = this.#options
    if (this.#inFlight.size >= waitingMax) return respondToAll(request, ErrorCode.CONCURRENT_TRANSACTIONS, out)
    const { transactionalId, producerId, epoch, adds } = request
    const body: RequestBody<JoinTransaction> = {
      kind: 'join-transaction',
      transactionalId,
      producerId,
      epoch,
      connection: 0,
      topics: [[place.topicId, [place.partition]]],
      adds,
      waitMs: coordinatorMs
    }
    this.#inFlight.set(
      out.ask<AskLeader>(
        place.network,
        { kind: 'ask-leader', place: { transactionalId }, body, waitMs: joinTimeoutMs },
        heldMsMax
      ),
      request
    )
  }

  /**
   * Handles a transaction coordinator's reply. Returns the waiting offset commit if it may now go on to its group.
   * Otherwise returns true if the reply was dealt with here, and false if it answers someone else's request.
   */
  onReply (reply: Reply, out: Outbox, now: number): boolean | JoinedCommit {
    const request = this.#inFlight.get(reply.correlation)
    if (request === undefined) return this.#outcomes.onReply(reply, this.#options.table.staged, out, now)
    this.#inFlight.delete(reply.correlation)
    const { errorCode, number, missing }: Pick<TransactionJoined, 'errorCode' | 'number' | 'missing'> =
      reply.kind === 'transaction-joined'
        ? reply as TransactionJoined
        : { errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE, number: 0, missing: [] }
    const rejection = errorCode === ErrorCode.NONE && missing.length > 0
      ? ErrorCode.TRANSACTION_ABORTABLE
      : errorForProducer(errorCode)
    if (rejection !== ErrorCode.NONE) respondToAll(request, rejection, out)
    // A request on an abandoned connection may belong to an earlier transaction, and must not join the current one. The
    // epoch does not reveal this, because older producers use the same epoch for many transactions. An empty
    // commit only tests the coordinator, and does not mean that the producer has moved to its connection.
    else if (request.topics.length > 0 && !this.#acceptConnection(request)) {
      respondToAll(request, ErrorCode.NETWORK_EXCEPTION, out)
    } else {
      const { producerId, epoch } = request
      return { ...request, kind: 'offset-commit', transaction: { producerId, epoch, number } }
    }
    return true
  }

  /**
   * A request may arrive late on a connection that the producer has abandoned. Returns false if the producer has since
   * used a newer connection, or if that cannot be ruled out because the connection predates this coordinator.
   */
  #acceptConnection ({ producerId, epoch, connection, adds }: TransactionOffsetCommit): boolean {
    // A producer that sets `adds` gets a new epoch with each transaction, so its late requests are already rejected for
    // their old epoch. It may therefore use a connection from before this coordinator took over.
    const seen = this.#connections.get(producerId) ?? { epoch, connection: adds ? 0 : this.#options.inheritedAtMs }
    // Accept an older connection if the epoch is higher, because it may belong to another instance of the producer.
    if (epoch <= seen.epoch && connection < seen.connection) return false
    this.#connections.delete(producerId)
    this.#connections.set(producerId, { epoch, connection })
    return true
  }

  /** Logs the commit or abort of each given transaction, unless already ended. Replies once that write commits. */
  end (request: WriteMarkers, at: number, out: Outbox): void {
    const { decisions, table: { staged } } = this.#options
    const { correlation, markers, replyTo } = request
    const entries = markers
      .filter(({ producerId, number }) => !staged.hasEnded(producerId, number))
      .map(({ producerId, number, isCommit }): OffsetsEnded => ({
        kind: 'offsets-ended',
        producerId,
        number,
        isCommit,
        at
      }))
    const done = (committed: boolean, out: Outbox): void => {
      if (committed) {
        out.tell<MarkersWritten>(replyTo, {
          kind: 'markers-written',
          correlation,
          errorCodes: markers.map(() => ErrorCode.NONE)
        })
      } else reject(request, out)
    }
    if (entries.length === 0) done(true, out)
    else decisions.decide(entries, done, out)
  }

  /**
   * Looks for transactions that have stayed open too long, because their coordinator has forgotten them or this
   * partition has missed their commit or abort. Call it periodically.
   */
  checkHanging (timeoutMsMax: number, out: Outbox, now: number): void {
    const { table: { staged }, wallMs } = this.#options
    for (const producerId of staged.openSince(wallMs(now) - timeoutMsMax - hangingTiming.graceMs)) {
      this.#outcomes.search(producerId, staged, out)
    }
  }

  /**
   * Ends a transaction whose commit or abort never reached this partition, unless its coordinator says it is still
   * open. `outcome` describes the producer's newest transaction, and is undefined if no coordinator knows of one.
   */
  #found (producerId: number, outcome: OutcomeKnown | undefined, at: number, out: Outbox): void {
    const { decisions, table: { staged } } = this.#options
    const number = staged.openFrom(producerId)!
    const isSameTransaction = outcome?.number === number
    if (isSameTransaction && outcome.outcome === 'open') return
    // The coordinator knows only the producer's newest transaction. Any other has an unknown outcome, so abort it.
    decisions.decide(
      [{
        kind: 'offsets-ended',
        producerId,
        number,
        isCommit: isSameTransaction && outcome.outcome === 'committed',
        at
      }],
      () => {},
      out
    )
  }

  /** Rejects the waiting commits, so that their clients retry. */
  deposed (out: Outbox): void {
    for (const request of this.#inFlight.values()) reject(request, out)
  }
}

function respondToAll (
  { replyTo, correlation, topics }: TransactionOffsetCommit,
  errorCode: number,
  out: Outbox
): void {
  out.tell<OffsetsCommitted>(replyTo, {
    kind: 'offsets-committed',
    correlation,
    errorCodes: topics.flatMap(({ partitions }) => partitions.map(() => errorCode))
  })
}

/**
 * Maps an unavailable transaction coordinator to an error that the producer simply retries. The original error would
 * wrongly suggest that the group coordinator has moved.
 */
function errorForProducer (errorCode: number): number {
  switch (errorCode) {
    case ErrorCode.NOT_COORDINATOR:
    case ErrorCode.COORDINATOR_NOT_AVAILABLE:
    case ErrorCode.COORDINATOR_LOAD_IN_PROGRESS:
      return ErrorCode.CONCURRENT_TRANSACTIONS
    default:
      return errorCode
  }
}
