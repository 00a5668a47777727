/**
 * Queues a transaction's first batches for this partition until the transaction coordinator confirms that the
 * transaction includes the partition. Without this check, a batch that arrives after its transaction has ended could
 * open a new one that never ends.
 *
 * ```
 *  batch --> open here? --yes--> appended
 *               | no
 *               v
 *            a copy waits, with others of its producer --> join-transaction --> yes: appended in their order
 * ```
 * The coordinator's reply may be outdated when it arrives. So it is accepted only if this replica has been the leader
 * ever since it asked, and the log has no commit or abort record of this or a later transaction.
 */
import { assert } from '../../../base/assert.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import type { ActorId, PartitionIndex, TopicId } from '../../../base/ids.ts'
import { producerEpochOf, producerIdOf } from '../../../protocol/record/record-batch.ts'
import type { AskLeader } from '../../../replication/replica/link-messages.ts'
import type { Replica } from '../../../replication/replica/replica.ts'
import type { Outbox, Reply } from '../../../runtime/actor.ts'
import type { JoinTransaction, TransactionJoined } from '../../coordinator/transactions/messages.ts'
import type { JoinCapacity } from './join-capacity.ts'
import type { TransactionMetrics } from './markers.ts'
import type { Append } from '../messages.ts'
import type { PartitionState } from '../partition-state.ts'
import { producersMaxDefault } from '../writing/producer-state.ts'

/** How long a batch may wait for the transaction coordinator. `coordinatorMs` is less, so the reply comes first. */
const heldMsMax = 6000
const coordinatorMs = 4000
/** The time allowed for the round trip to the coordinator. */
const travelMs = 1000
/** The maximum number of aborted transactions in a partition's memory. At the limit, no transaction may begin. */
export const abortedMax = 100_000

export interface JoinsOptions {
  readonly topicId: TopicId
  readonly partition: PartitionIndex
  readonly replica: Replica
  readonly state: PartitionState
  /** The network actor of this thread, which routes requests to the coordinator. */
  readonly leaders: ActorId
  readonly capacity: JoinCapacity
  readonly metrics: TransactionMetrics
  /** Appends a batch whose transaction the coordinator has confirmed. */
  readonly append: (append: Append, out: Outbox, now: number) => void
  /** Aborts the producer's previous transaction, whose commit or abort record was lost: {@link Markers.abortLost}. */
  readonly abortLost: (producerId: number, epoch: number, number: number, out: Outbox, now: number) => void
  readonly reject: (append: Append, errorCode: number, out: Outbox) => void
}

/** The batches of one producer id and epoch that wait for the coordinator to confirm their transaction. */
interface Join {
  readonly producerId: number
  readonly epoch: number
  readonly transaction: NonNullable<Append['transaction']>
  readonly untilMs: number
  readonly held: Append[]
  /** The correlation id of the pending request to the coordinator. */
  correlation: number
  /**
   * Whether the coordinator was asked a second time. That happens if its first reply was about a transaction that has
   * already ended, because the waiting batches may belong to the producer's next one.
   */
  isRetried: boolean
}

export class Joins {
  readonly #options: JoinsOptions
  readonly #state: PartitionState
  /** The pending requests to coordinators. They are few and short-lived, so a list is cheaper than a map. */
  readonly #joins: Join[] = []
  #isFull = false

  constructor (options: JoinsOptions) {
    this.#options = options
    this.#state = options.state
  }

  get count (): number {
    return this.#joins.length
  }

  /**
   * Returns whether the batch needs no request to the coordinator, because it continues an open transaction or will be
   * rejected anyway.
   */
  isKnown (append: Append): boolean {
    const { records, transaction } = append
    const [producerId, epoch] = [producerIdOf(records, 0), producerEpochOf(records, 0)]
    if (this.#state.transactions?.openEpoch(producerId) === epoch) return true
    // An old producer epoch is rejected locally only under the old transaction protocol (`adds` is false). Under the
    // new one, the producer may continue if a timeout raised its epoch, which only the coordinator knows.
    return transaction?.adds === false && this.#state.producers.isOld(producerId, epoch)
  }

  /** Queues a copy of a batch until the coordinator confirms the transaction. Validate the header and CRC first. */
  hold (append: Append, out: Outbox, now: number): void {
    const { records, transaction } = append
    const { openCount = 0, abortedCount = 0 } = this.#state.transactions ?? {}
    const isFull = openCount >= producersMaxDefault || abortedCount >= abortedMax
    if (isFull && !this.#isFull) this.#options.metrics.rejectingTransactions(openCount, abortedCount)
    this.#isFull = isFull
    const copy = isFull ? undefined : this.#options.capacity.take(records) // the bytes are borrowed
    if (copy === undefined) return this.#options.reject(append, ErrorCode.NOT_ENOUGH_REPLICAS, out)
    const [producerId, epoch] = [producerIdOf(records, 0), producerEpochOf(records, 0)]
    const held = { ...append, records: copy }
    const begun = this.#joins.find(join =>
      join.producerId === producerId && join.epoch === epoch && join.transaction.id === transaction!.id
    )
    if (begun !== undefined) {
      begun.held.push(held)
      return
    }
    const untilMs = now + heldMsMax
    const join = {
      producerId,
      epoch,
      transaction: transaction!,
      untilMs,
      held: [held],
      correlation: 0,
      isRetried: false
    }
    this.#joins.push(join)
    this.#ask(join, out, now)
  }

  #ask (join: Join, out: Outbox, now: number): void {
    const { topicId, partition, leaders } = this.#options
    const { producerId, epoch, transaction: { id: transactionalId, adds } } = join
    const leftMs = join.untilMs - now
    const waitMs = Math.min(coordinatorMs, leftMs - 2 * travelMs)
    if (waitMs <= 0) return this.#reject(join, ErrorCode.NOT_ENOUGH_REPLICAS, out)
    const body: Omit<JoinTransaction, 'replyTo' | 'correlation'> = {
      kind: 'join-transaction',
      transactionalId,
      producerId,
      epoch,
      connection: 0,
      topics: [[topicId, [partition]]],
      adds,
      waitMs
    }
    join.correlation = out.ask<AskLeader>(leaders, {
      kind: 'ask-leader',
      place: { transactionalId },
      body,
      waitMs: leftMs - travelMs
    }, leftMs)
  }

  /** @returns whether the reply belongs to a `join-transaction` request in flight */
  onReply (reply: Reply, out: Outbox, now: number): boolean {
    const join = this.#joins.find(({ correlation }) => correlation === reply.correlation)
    if (join === undefined) return false
    if (reply.kind !== 'transaction-joined') this.#reject(join, ErrorCode.NOT_ENOUGH_REPLICAS, out)
    else this.#joined(join, reply as TransactionJoined, out, now)
    return true
  }

  #joined (join: Join, { errorCode, number, missing }: TransactionJoined, out: Outbox, now: number): void {
    const { producerId, epoch } = join
    if (errorCode !== ErrorCode.NONE) return this.#reject(join, errorForProducer(errorCode), out)
    if (missing.length > 0) return this.#reject(join, ErrorCode.TRANSACTION_ABORTABLE, out)
    if (number <= (this.#state.producers.endedOf(producerId)?.number ?? -1)) {
      // The reply is outdated, because its transaction has already ended here. Ask the coordinator once more.
      if (join.isRetried) return this.#reject(join, ErrorCode.NOT_ENOUGH_REPLICAS, out)
      join.isRetried = true
      return this.#ask(join, out, now)
    }
    const { transactions } = this.#state
    const openEpoch = transactions?.openEpoch(producerId)
    if (openEpoch !== undefined && transactions!.openNumber(producerId) !== number) {
      if (openEpoch >= epoch || !this.#options.replica.canAppend) {
        return this.#reject(join, ErrorCode.NOT_ENOUGH_REPLICAS, out)
      }
      // The producer's previous transaction is still open here, because its commit or abort record was lost. Abort it
      // first, so that the new batches do not become part of it.
      this.#options.abortLost(producerId, openEpoch, number, out, now)
    }
    for (const append of this.#take(join)) this.#options.append(append, out, now)
    this.#state.transactions?.setNumber(producerId, number)
  }

  #reject (join: Join, errorCode: number, out: Outbox): void {
    for (const append of this.#take(join)) this.#options.reject(append, errorCode, out)
  }

  #take (join: Join): readonly Append[] {
    this.#joins.splice(this.#joins.indexOf(join), 1)
    for (const { records } of join.held) this.#options.capacity.release(records)
    return join.held
  }

  /** Rejects all waiting batches after the loss of leadership. Clients retry them at the next leader. */
  deposed (out: Outbox): void {
    for (const join of [...this.#joins]) this.#reject(join, ErrorCode.NOT_LEADER_OR_FOLLOWER, out)
  }

  close (): void {
    for (const join of [...this.#joins]) this.#take(join)
  }

  checkInvariants (): void {
    this.#options.capacity.checkInvariants()
    const keys = new Set(
      this.#joins.map(({ producerId, epoch, transaction }) => `${producerId} ${epoch} ${transaction.id}`)
    )
    assert(keys.size === this.count, 'the batches of one transaction share one request to the coordinator')
    for (const { producerId, epoch, held } of this.#joins) {
      assert(
        held.length > 0 &&
          held.every(({ records }) => producerIdOf(records, 0) === producerId && producerEpochOf(records, 0) === epoch),
        'the buffers of a join hold batches of its producer'
      )
    }
  }
}

/** Translates a coordinator's error into one for a produce response. Transient errors become a retriable one. */
function errorForProducer (errorCode: number): number {
  switch (errorCode) {
    case ErrorCode.NOT_COORDINATOR:
    case ErrorCode.COORDINATOR_NOT_AVAILABLE:
    case ErrorCode.COORDINATOR_LOAD_IN_PROGRESS:
      return ErrorCode.NOT_ENOUGH_REPLICAS
    case ErrorCode.PRODUCER_FENCED:
      return ErrorCode.INVALID_PRODUCER_EPOCH
    default:
      return errorCode
  }
}
