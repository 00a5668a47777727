/**
 * Writes the commit and abort records (markers) that end transactions in this partition, at most one per transaction.
 * Usually a coordinator requests the marker, and gets its reply once Raft has committed it. The partition also replaces
 * lost markers itself. Markers are exempt from the limits on client batches, because consumers are waiting for them,
 * and are accepted whenever the log is writable.
 */
import { assert } from '../../../base/assert.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import type { ActorId } from '../../../base/ids.ts'
import { type Marker, markerBatch, markerBytes } from '../../../protocol/record/transaction-marker.ts'
import type { Replica } from '../../../replication/replica/replica.ts'
import type { Outbox, Reply } from '../../../runtime/actor.ts'
import { hangingTiming, Outcomes } from '../../common/participants/outcomes.ts'
import type {
  MarkersWritten,
  OutcomeKnown,
  TransactionMarker,
  WriteMarkers
} from '../../coordinator/transactions/messages.ts'
import type { AbortTransaction, TransactionAborted } from '../messages.ts'
import type { PartitionState } from '../partition-state.ts'

/** The most requests that may wait for Raft to commit their writes. Coordinators send at most a few hundred at once. */
const waitingMax = 10_000
/** A buffer for building commit and abort records. Partitions can share it, because the log copies them at once. */
const scratch = new Uint8Array(markerBytes)

/** The transaction events that are reported to operators. */
export interface TransactionMetrics {
  /** Reports a transaction that was aborted because no coordinator knew its outcome any more. */
  abortedLost(producerId: number, epoch: number): void
  /** Reports that new transactions are rejected, because too many open or aborted ones are in memory. */
  rejectingTransactions(openCount: number, abortedCount: number): void
}

interface Waiting {
  readonly request: WriteMarkers | AbortTransaction
  readonly errorCodes: readonly number[]
  /** The request is complete when the high watermark reaches this offset. */
  readonly end: number
}

export interface MarkersOptions {
  readonly replica: Replica
  readonly state: PartitionState
  readonly metrics: TransactionMetrics
  /** The network actor of this thread, which routes requests to the coordinators. */
  readonly leaders: ActorId
  /** Returns the wall-clock time in milliseconds at the monotonic time `now`. */
  readonly wallMs: (now: number) => number
}

export class Markers {
  readonly #options: MarkersOptions
  readonly #replica: Replica
  readonly #state: PartitionState
  readonly #outcomes: Outcomes
  #waiting: Waiting[] = []
  #hangingCount = 0
  /** The operators' abort requests that wait for the coordinators' replies. */
  #aborts: AbortTransaction[] = []

  constructor (options: MarkersOptions) {
    this.#options = options
    this.#replica = options.replica
    this.#state = options.state
    this.#outcomes = new Outcomes(
      options.leaders,
      (producerId, epoch, outcome, out, now) =>
        this.#respondToAborts(producerId, this.#found(producerId, epoch, outcome, out, now), out),
      (producerId, hasEnded, out) =>
        this.#respondToAborts(producerId, hasEnded ? ErrorCode.NONE : ErrorCode.COORDINATOR_NOT_AVAILABLE, out)
    )
  }

  get waitingCount (): number {
    return this.#waiting.length + this.#aborts.length
  }
  /** The number of transactions that had been open for longer than any timeout allows, at the last check. */
  get hangingCount (): number {
    return this.#hangingCount
  }

  /** @param problem  the error code that explains why this replica cannot write, or 0 if it can */
  receive (request: WriteMarkers, problem: number, out: Outbox, now: number): void {
    const { markers } = request
    const rejection = this.#rejection(problem)
    if (rejection !== ErrorCode.NONE) return this.#respond(request, markers.map(() => rejection), out)
    const ends = markers.map(marker => this.#write(marker, out, now))
    const errorCodes = ends.map(end => end === undefined ? ErrorCode.NOT_ENOUGH_REPLICAS : ErrorCode.NONE)
    this.#waiting.push({ request, errorCodes, end: ends.reduce<number>((last, end = 0) => Math.max(last, end), 0) })
    this.advanced(out)
  }

  /**
   * Handles an operator's request to abort a hanging transaction. The error codes follow Kafka's, but Kafka does not
   * ask the coordinator whether the transaction is still open.
   */
  abort (request: AbortTransaction, problem: number, out: Outbox): void {
    const { producerId, epoch, coordinatorTerm } = request
    const { producers, transactions } = this.#state
    const ended = producers.endedOf(producerId)
    let rejection = this.#rejection(problem)
    if (rejection === ErrorCode.NONE && producers.isOld(producerId, epoch)) rejection = ErrorCode.INVALID_PRODUCER_EPOCH
    if (rejection === ErrorCode.NONE && ended !== undefined && coordinatorTerm < ended.coordinatorTerm) {
      rejection = ErrorCode.TRANSACTION_COORDINATOR_FENCED
    }
    const isOpen = transactions?.openEpoch(producerId) !== undefined
    if (rejection === ErrorCode.NONE && isOpen && !this.#outcomes.search(producerId, transactions, out)) {
      rejection = ErrorCode.COORDINATOR_NOT_AVAILABLE
    }
    if (rejection !== ErrorCode.NONE) this.#respond(request, [rejection], out)
    else if (isOpen) this.#aborts.push(request)
    else this.#respondOnCommit(request, out)
  }

  #rejection (problem: number): number {
    return problem === ErrorCode.NONE && this.waitingCount >= waitingMax ? ErrorCode.NOT_ENOUGH_REPLICAS : problem
  }

  /** Replies once the record that ended the producer's last transaction is committed, and so cannot be lost. */
  #respondOnCommit (request: AbortTransaction, out: Outbox): void {
    const ended = this.#state.producers.endedOf(request.producerId)
    this.#waiting.push({ request, errorCodes: [ErrorCode.NONE], end: ended === undefined ? 0 : ended.offset + 1 })
    this.advanced(out)
  }

  /**
   * Writes the commit or abort record (marker) of a transaction, unless the transaction has already ended here.
   * @returns the offset that the high watermark must reach before the reply, or undefined if the coordinator must retry
   */
  #write (marker: TransactionMarker, out: Outbox, now: number): number | undefined {
    const { producerId, number } = marker
    const ended = this.#state.producers.endedOf(producerId)
    // The log already records the end of this transaction or of a later one. That record can be lost until it is
    // committed, so make the reply wait for it.
    if (ended !== undefined && number <= ended.number) return ended.offset + 1
    const { transactions } = this.#state
    const open = transactions?.openNumber(producerId)
    // The producer has already opened a later transaction, so this one has ended and needs no commit or abort record.
    if (open !== undefined && number < open) return 0
    if (open !== undefined || ended !== undefined || transactions?.openEpoch(producerId) === undefined) {
      return this.#append(marker, out, now)
    }
    // The producer's open transaction began under an earlier leader, so its number is unknown here. This commit or
    // abort may be meant for an older transaction, so ask the coordinators before writing it.
    this.#outcomes.search(producerId, transactions, out)
    return undefined
  }

  #append (marker: Marker, out: Outbox, now: number): number {
    const batch = markerBatch(marker, this.#options.wallMs(now), scratch)
    const end = this.#replica.append(batch, out)
    this.#state.end(batch, end - 1)
    return end
  }

  /**
   * Aborts a transaction that is still open in this partition although its producer has begun the next one. The old one
   * must have ended, but its commit or abort record was lost, so its outcome is unknown.
   * @param number  the number of the new transaction
   */
  abortLost (producerId: number, epoch: number, number: number, out: Outbox, now: number): void {
    this.#options.metrics.abortedLost(producerId, epoch)
    this.#append({ producerId, epoch, number: number - 1, isCommit: false, coordinatorTerm: 0 }, out, now)
  }

  /** Asks the coordinators about transactions that have been open too long. The leader calls it periodically. */
  checkHanging (timeoutMsMax: number, out: Outbox, now: number): void {
    const { transactions } = this.#state
    const hanging = transactions?.hanging(now, timeoutMsMax + hangingTiming.graceMs) ?? []
    this.#hangingCount = hanging.length
    // Transactions that began under an earlier leader are checked without waiting for the time limit. Their age is
    // unknown, and counting it from each leader change could put off the check forever.
    const inherited = transactions?.inherited() ?? []
    for (const producerId of [...hanging, ...inherited]) this.#outcomes.search(producerId, transactions!, out)
  }

  #respondToAborts (producerId: number, errorCode: number, out: Outbox): void {
    const isOfProducer = (request: AbortTransaction): boolean => request.producerId === producerId
    const aborts = this.#aborts.filter(isOfProducer)
    this.#aborts = this.#aborts.filter(request => !isOfProducer(request))
    for (const request of aborts) {
      if (errorCode === ErrorCode.NONE) this.#respondOnCommit(request, out)
      else this.#respond(request, [errorCode], out)
    }
  }

  /**
   * Ends a transaction that is still open here, although the coordinator has ended it or has no record of it.
   * @returns 0 if the transaction was aborted, and otherwise an error code that says why not
   */
  #found (producerId: number, epoch: number, outcome: OutcomeKnown | undefined, out: Outbox, now: number): number {
    const transactions = this.#state.transactions!
    if (outcome !== undefined) transactions.setNumber(producerId, outcome.number)
    if (outcome?.outcome === 'open') return ErrorCode.INVALID_TXN_STATE
    if (!this.#replica.canAppend) return ErrorCode.NOT_LEADER_OR_FOLLOWER
    if (outcome === undefined) this.#options.metrics.abortedLost(producerId, epoch)
    const isCommit = outcome?.outcome === 'committed'
    // Duplicate commit or abort records are detected by transaction number, so too high a number would suppress the
    // next transaction's record. If the number is unknown, use the lowest possible: the last ended one plus one.
    const number = transactions.openNumber(producerId) ?? (this.#state.producers.endedOf(producerId)?.number ?? 0) + 1
    this.#append({ producerId, epoch: outcome?.markerEpoch ?? epoch, number, isCommit, coordinatorTerm: 0 }, out, now)
    return isCommit ? ErrorCode.INVALID_TXN_STATE : ErrorCode.NONE
  }

  /** @returns whether the reply belongs to a `find-outcome` request in flight */
  onReply (reply: Reply, out: Outbox, now: number): boolean {
    return this.#outcomes.onReply(reply, this.#state.transactions, out, now)
  }

  /** Replies to the requests that are committed now. Call it when the high watermark may have moved. */
  advanced (out: Outbox): void {
    if (this.#waiting.length === 0) return
    const { highWatermark } = this.#replica
    const done = this.#waiting.filter(({ end }) => end <= highWatermark)
    if (done.length === 0) return
    this.#waiting = this.#waiting.filter(({ end }) => end > highWatermark)
    for (const { request, errorCodes } of done) this.#respond(request, errorCodes, out)
  }

  /** Fails all waiting requests. Their outcome is unknown. */
  deposed (out: Outbox): void {
    this.#outcomes.deposed()
    for (const { request, errorCodes } of this.#waiting.splice(0)) {
      this.#respond(request, errorCodes.map(() => ErrorCode.NOT_LEADER_OR_FOLLOWER), out)
    }
    for (const request of this.#aborts.splice(0)) this.#respond(request, [ErrorCode.NOT_LEADER_OR_FOLLOWER], out)
  }

  #respond (
    { kind, replyTo, correlation }: WriteMarkers | AbortTransaction,
    errorCodes: readonly number[],
    out: Outbox
  ): void {
    if (kind === 'abort-transaction') {
      out.tell<TransactionAborted>(replyTo, { kind: 'transaction-aborted', correlation, errorCode: errorCodes[0]! })
    } else out.tell<MarkersWritten>(replyTo, { kind: 'markers-written', correlation, errorCodes })
  }

  /** @param isLeading  whether this replica leads, and has acted on all that it has committed */
  checkInvariants (isLeading: boolean): void {
    const { highWatermark, log } = this.#replica
    this.#outcomes.checkInvariants()
    assert(this.waitingCount <= waitingMax, 'the requests that wait for markers are bounded')
    assert(
      !isLeading || this.#waiting.every(({ end }) => end > highWatermark && end <= log.logEndOffset),
      'a request waits only for a marker that is in the log and uncommitted'
    )
    assert(
      this.#aborts.every(({ producerId }) => this.#outcomes.isSearching(producerId)),
      "an operator's abort waits only while the coordinators are asked"
    )
  }
}
