/**
 * Writes the markers that end transactions here, each once for its number: those that coordinators send, answered when they are committed, and
 * those that were lost. A marker is taken whenever the log takes anything: limits for clients' batches must not keep readers waiting for the
 * end of a transaction.
 */
import { ErrorCode } from '../../base/domain/error-code.ts'
import type { ActorId } from '../../base/domain/ids.ts'
import { type Marker, markerBatch } from '../../record/transaction-marker.ts'
import type { Replica } from '../../replica/replica.ts'
import type { Outbox, Reply } from '../../runtime/actor.ts'
import { hangingPace, Outcomes } from '../participants/outcomes.ts'
import type { MarkersWritten, OutcomeKnown, TransactionMarker, WriteMarkers } from '../transactions/messages.ts'
import type { AbortTransaction, TransactionAborted } from './messages.ts'
import type { PartitionState } from './partition-state.ts'

/** Questions that may wait for their commit: coordinators have at most some hundred under way. */
const waitingMax = 10_000

/** What operators are to know. */
export interface TransactionMetrics {
  /** Nobody knew any more how this transaction had ended: it was aborted. */
  abortedLost(producerId: number, epoch: number): void
  /** No new transactions are taken: there are too many open or aborted ones in memory. */
  rejectingTransactions(openCount: number, abortedCount: number): void
}

interface Waiting {
  readonly request: WriteMarkers | AbortTransaction
  readonly errorCodes: readonly number[]
  /** Exclusive: committed when all of it is done. */
  readonly end: number
}

export interface MarkersOptions {
  readonly replica: Replica
  readonly state: PartitionState
  readonly metrics: TransactionMetrics
  /** Finds the coordinators: the network actor of this thread. */
  readonly leaders: ActorId
  /** Wall clock in milliseconds at the monotonic moment `now`. */
  readonly wallMs: (now: number) => number
}

export class Markers {
  readonly #options: MarkersOptions
  readonly #replica: Replica
  readonly #state: PartitionState
  readonly #outcomes: Outcomes
  #waiting: Waiting[] = []
  #hangingCount = 0
  /** They wait for what the coordinators say. */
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
  /** At the last look. */
  get hangingCount (): number {
    return this.#hangingCount
  }

  /** @param problem  why nothing can be written here; 0: it can */
  receive (request: WriteMarkers, problem: number, out: Outbox, now: number): void {
    const { markers } = request
    const rejection = this.#rejection(problem)
    if (rejection !== ErrorCode.NONE) return this.#respond(request, markers.map(() => rejection), out)
    const ends = markers.map(marker => this.#write(marker, out, now))
    const errorCodes = ends.map(end => end === undefined ? ErrorCode.NOT_ENOUGH_REPLICAS : ErrorCode.NONE)
    this.#waiting.push({ request, errorCodes, end: ends.reduce<number>((last, end = 0) => Math.max(last, end), 0) })
    this.advanced(out)
  }

  /** An operator believes that a transaction hangs. Errors are those of Kafka, which does not ask whether it is still open. */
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

  /** Once the producer's last marker here cannot be cut any more. */
  #respondOnCommit (request: AbortTransaction, out: Outbox): void {
    const ended = this.#state.producers.endedOf(request.producerId)
    this.#waiting.push({ request, errorCodes: [ErrorCode.NONE], end: ended === undefined ? 0 : ended.offset + 1 })
    this.advanced(out)
  }

  /** @returns where what makes it done ends, exclusive; undefined: it has to come again */
  #write (marker: TransactionMarker, out: Outbox, now: number): number | undefined {
    const { producerId, number } = marker
    const ended = this.#state.producers.endedOf(producerId)
    // Its own, or that of a later one: it may still be cut, and this one with it.
    if (ended !== undefined && number <= ended.number) return ended.offset + 1
    const { transactions } = this.#state
    const open = transactions?.openNumber(producerId)
    // The coordinator began a later one, so this one had ended everywhere.
    if (open !== undefined && number < open) return 0
    if (open !== undefined || ended !== undefined || transactions?.openEpoch(producerId) === undefined) {
      return this.#append(marker, out, now)
    }
    // What is open began under an earlier leader, and nothing else is known of the producer: this marker may be that of one before it.
    this.#outcomes.search(producerId, transactions, out)
    return undefined
  }

  #append (marker: Marker, out: Outbox, now: number): number {
    const batch = markerBatch(marker, this.#options.wallMs(now))
    const end = this.#replica.append(batch, out)
    this.#state.end(batch, end - 1)
    return end
  }

  /**
   * What the producer has open here has ended, as its coordinator has begun another one since. The marker was lost, and nobody knows the outcome.
   * @param number  of the new one
   */
  abortLost (producerId: number, epoch: number, number: number, out: Outbox, now: number): void {
    this.#options.metrics.abortedLost(producerId, epoch)
    this.#append({ producerId, epoch, number: number - 1, isCommit: false, coordinatorTerm: 0 }, out, now)
  }

  /** Leader only: looks for transactions that hang. Call it now and then. */
  checkHanging (out: Outbox, now: number): void {
    const { transactions } = this.#state
    const hanging = transactions?.hanging(now, hangingPace.openMsMax) ?? []
    this.#hangingCount = hanging.length
    // The age of inherited ones is not known here, and each change of leader would start it again.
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

  /** Ends what the producer has open, if its coordinator has ended it or nobody knows it. @returns why it is not aborted */
  #found (producerId: number, epoch: number, outcome: OutcomeKnown | undefined, out: Outbox, now: number): number {
    const transactions = this.#state.transactions!
    if (outcome !== undefined) transactions.setNumber(producerId, outcome.number)
    if (outcome?.outcome === 'open') return ErrorCode.INVALID_TXN_STATE
    if (!this.#replica.canAppend) return ErrorCode.NOT_LEADER_OR_FOLLOWER
    if (outcome === undefined) this.#options.metrics.abortedLost(producerId, epoch)
    const isCommit = outcome?.outcome === 'committed'
    // Its own number is not lower, and that of the next one is higher.
    const number = transactions.openNumber(producerId) ?? (this.#state.producers.endedOf(producerId)?.number ?? 0) + 1
    this.#append({ producerId, epoch: outcome?.markerEpoch ?? epoch, number, isCommit, coordinatorTerm: 0 }, out, now)
    return isCommit ? ErrorCode.INVALID_TXN_STATE : ErrorCode.NONE
  }

  /** @returns whether it was the answer of a coordinator to a question of this one */
  onReply (reply: Reply, out: Outbox, now: number): boolean {
    return this.#outcomes.onReply(reply, this.#state.transactions, out, now)
  }

  /** The high watermark may have moved. */
  advanced (out: Outbox): void {
    if (this.#waiting.length === 0) return
    const { highWatermark } = this.#replica
    const done = this.#waiting.filter(({ end }) => end <= highWatermark)
    if (done.length === 0) return
    this.#waiting = this.#waiting.filter(({ end }) => end > highWatermark)
    for (const { request, errorCodes } of done) this.#respond(request, errorCodes, out)
  }

  /** What waits has an unknown outcome. */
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
}
