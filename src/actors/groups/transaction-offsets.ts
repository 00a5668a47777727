/**
 * Offsets that producers commit inside transactions. Before the group hears of them, the transaction's coordinator says that this partition of
 * `__consumer_offsets` takes part: else nobody would ever tell it how the transaction ends.
 *
 * ```
 *   transaction-offset-commit ──▶ join-transaction ── yes ──▶ the group judges member and generation ──▶ offsets-pending
 *   write-markers ──▶ offsets-ended ◀── find-outcome, if no marker comes
 * ```
 * The group judges after the yes, in the turn that decides: a rebalance in between gives the member's partitions to others, who have read the
 * older offsets.
 */
import { ErrorCode } from '../../base/domain/error-code.ts'
import type { ActorId, PartitionIndex, TopicId } from '../../base/domain/ids.ts'
import type { AskLeader } from '../../replica/link-messages.ts'
import type { Decisions } from '../../replica/state-machine.ts'
import type { Outbox, RequestBody, Reply } from '../../runtime/actor.ts'
import { hangingPace, Outcomes } from '../participants/outcomes.ts'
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

/** A commit waits at most this long. The coordinator gets less, so that its answer arrives. */
const heldMsMax = 6000
const joinTimeoutMs = 5000
const coordinatorMs = 4000
/** Producers whose newest connection is known. The one that was heard longest ago is forgotten. */
const connectionsMax = 50_000

/** Where these groups are kept, and who knows the coordinators of transactions. */
export interface GroupsPlace {
  readonly topicId: TopicId
  readonly partition: PartitionIndex
  /** The network actor of this thread. */
  readonly network: ActorId
}

/** Its transaction is known, and this partition takes part in it. */
export interface JoinedCommit extends OffsetCommit {
  readonly transaction: Pick<OffsetsStaged, 'producerId' | 'epoch' | 'number'>
}

export interface TransactionOffsetsOptions {
  readonly table: GroupTable
  readonly decisions: Decisions<GroupEntry>
  /** Undefined: groups in memory take no part in transactions. */
  readonly place: GroupsPlace | undefined
  /** Wall clock in milliseconds at the monotonic moment `now`. */
  readonly wallMs: (now: number) => number
  /** A request on a connection from before this monotonic moment may have been retried at an earlier coordinator. */
  readonly inheritedAtMs: number
  /** Requests that may wait for coordinators. */
  readonly waitingMax: number
}

export class TransactionOffsets {
  readonly #options: TransactionOffsetsOptions
  /** By the question that is open for it. */
  readonly #inFlight = new Map<number, TransactionOffsetCommit>()
  /** The newest connection over which a producer was heard. */
  readonly #connections = new Map<number, number>()
  readonly #outcomes: Outcomes | undefined

  constructor (options: TransactionOffsetsOptions) {
    const { place, wallMs } = options
    this.#options = options
    if (place !== undefined) {
      this.#outcomes = new Outcomes(
        place.network,
        (producerId, _epoch, outcome, out, now) => this.#found(producerId, outcome, wallMs(now), out)
      )
    }
  }

  /** Asks the transaction's coordinator, whose answer goes to {@link onReply}. */
  join (request: TransactionOffsetCommit, out: Outbox): void {
    const { place, waitingMax } = this.#options
    if (place === undefined) return reject(request, out)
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

  /** @returns false: this is no answer to a question of it; a commit, if it may go on to its group */
  onReply (reply: Reply, out: Outbox, now: number): boolean | JoinedCommit {
    const request = this.#inFlight.get(reply.correlation)
    if (request === undefined) return this.#outcomes?.onReply(reply, this.#options.table.staged, out, now) === true
    this.#inFlight.delete(reply.correlation)
    const { errorCode, number, missing }: Pick<TransactionJoined, 'errorCode' | 'number' | 'missing'> =
      reply.kind === 'transaction-joined'
        ? reply as TransactionJoined
        : { errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE, number: 0, missing: [] }
    const rejection = errorCode === ErrorCode.NONE && missing.length > 0
      ? ErrorCode.TRANSACTION_ABORTABLE
      : errorForProducer(errorCode)
    if (rejection !== ErrorCode.NONE) respondToAll(request, rejection, out)
    // Older producers keep their identity, so this may be of an earlier transaction, which must not put its offsets into the present one.
    else if (!this.#acceptConnection(request)) respondToAll(request, ErrorCode.NETWORK_EXCEPTION, out)
    else {
      const { producerId, epoch } = request
      return { ...request, kind: 'offset-commit', transaction: { producerId, epoch, number } }
    }
    return true
  }

  /** @returns false: the producer has a newer connection, or may have had one to an earlier coordinator */
  #acceptConnection ({ producerId, connection, adds }: TransactionOffsetCommit): boolean {
    // Producers whose commit adds the partition get a new epoch with each transaction, which fences late requests.
    if (connection < (this.#connections.get(producerId) ?? (adds ? 0 : this.#options.inheritedAtMs))) return false
    this.#connections.delete(producerId)
    this.#connections.set(producerId, connection)
    if (this.#connections.size > connectionsMax) this.#connections.delete(this.#connections.keys().next().value!)
    return true
  }

  /** Each marker counts once for its number. Answered when all of them are committed. */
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

  /** Looks for transactions that hang: their coordinator has lost them, or this partition their marker. Call it now and then. */
  checkHanging (out: Outbox, now: number): void {
    const { table: { staged }, wallMs } = this.#options
    for (const producerId of staged.openSince(wallMs(now) - hangingPace.openMsMax)) {
      this.#outcomes?.search(producerId, staged, out)
    }
  }

  /** @param outcome  of the producer's newest transaction; undefined: nobody knows one */
  #found (producerId: number, outcome: OutcomeKnown | undefined, at: number, out: Outbox): void {
    const { decisions, table: { staged } } = this.#options
    const number = staged.openFrom(producerId)!
    const isIt = outcome?.number === number
    if (isIt && outcome.outcome === 'open') return
    // If there has been another one since, nobody knows how this one ended.
    decisions.decide(
      [{ kind: 'offsets-ended', producerId, number, isCommit: isIt && outcome.outcome === 'committed', at }],
      () => {},
      out
    )
  }

  /** Clients send again what waits. */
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

/** Where the transaction's coordinator cannot be asked, whoever asks again may find that it can. The group's coordinator is the right one. */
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
