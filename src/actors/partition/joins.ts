/**
 * Batches of transactions that are not open here: before the first one is appended, the transaction's coordinator says that this partition
 * takes part. Else a late batch could begin a transaction that nobody ends.
 *
 * ```
 *  batch --> open here? --yes--> appended
 *               | no
 *               v
 *            a copy waits, with others of its producer --> join-transaction --> yes: appended in their order
 * ```
 * The answer may be older than what the log has learned meanwhile. So it counts only in the term of the question, which ends with
 * {@link Joins.deposed}, and if no marker of the same transaction, or of a later one, stands here by then.
 */
import { ErrorCode } from '../../base/domain/error-code.ts'
import type { ActorId, PartitionIndex, TopicId } from '../../base/domain/ids.ts'
import { producerEpochOf, producerIdOf } from '../../record/record-batch.ts'
import type { AskLeader } from '../../replica/link-messages.ts'
import type { Replica } from '../../replica/replica.ts'
import type { Outbox, Reply } from '../../runtime/actor.ts'
import type { JoinTransaction, TransactionJoined } from '../transactions/messages.ts'
import type { JoinCapacity } from './join-capacity.ts'
import type { TransactionMetrics } from './markers.ts'
import type { Append } from './messages.ts'
import type { PartitionState } from './partition-state.ts'
import { producersMaxDefault } from './producer-state.ts'

/** A batch waits at most this long. The coordinator gets less, so that its answer arrives. */
const heldMsMax = 6000
const coordinatorMs = 4000
/** For the way to the coordinator and back. */
const travelMs = 1000
/** Aborted ranges that one partition keeps in memory. */
const abortedMax = 100_000

export interface JoinsOptions {
  readonly topicId: TopicId
  readonly partition: PartitionIndex
  readonly replica: Replica
  readonly state: PartitionState
  /** Finds the coordinator: the network actor of this thread. */
  readonly leaders: ActorId
  readonly capacity: JoinCapacity
  readonly metrics: TransactionMetrics
  /** Appends a batch that may be: its transaction is known. */
  readonly append: (append: Append, out: Outbox, now: number) => void
  /** See {@link Markers.abortLost}. */
  readonly abortLost: (producerId: number, epoch: number, number: number, out: Outbox, now: number) => void
  readonly reject: (append: Append, errorCode: number, out: Outbox) => void
}

/** The batches of one identity. */
interface Join {
  readonly key: string
  readonly producerId: number
  readonly epoch: number
  readonly transaction: NonNullable<Append['transaction']>
  readonly untilMs: number
  readonly held: Append[]
  /** The coordinator has said yes to a transaction that has ended: it may have a successor. */
  isRetried: boolean
}

export class Joins {
  readonly #options: JoinsOptions
  readonly #state: PartitionState
  readonly #joins = new Map<string, Join>()
  /** By the question that is open for it. */
  readonly #inFlight = new Map<number, Join>()
  #isFull = false

  constructor (options: JoinsOptions) {
    this.#options = options
    this.#state = options.state
  }

  get count (): number {
    return this.#joins.size
  }

  /** Whether the batch can be appended without a question: it goes on with a transaction, or is refused anyway. */
  isKnown (append: Append): boolean {
    const { records, transaction } = append
    const [producerId, epoch] = [producerIdOf(records, 0), producerEpochOf(records, 0)]
    if (this.#state.transactions?.openEpoch(producerId) === epoch) return true
    // Newer clients are told why: after a time-out they may go on, and only the coordinator knows that there was one.
    return transaction?.adds === false && this.#state.producers.isOld(producerId, epoch)
  }

  /** @param append  its header and checksum are right */
  hold (append: Append, out: Outbox, now: number): void {
    const { records, transaction } = append
    const { openCount = 0, abortedCount = 0 } = this.#state.transactions ?? {}
    const isFull = openCount >= producersMaxDefault || abortedCount >= abortedMax
    if (isFull && !this.#isFull) this.#options.metrics.rejectingTransactions(openCount, abortedCount)
    this.#isFull = isFull
    if (isFull || !this.#options.capacity.take(records.length)) {
      return this.#options.reject(append, ErrorCode.NOT_ENOUGH_REPLICAS, out)
    }
    const [producerId, epoch] = [producerIdOf(records, 0), producerEpochOf(records, 0)]
    const key = `${producerId}/${epoch}/${transaction!.id}`
    const held = { ...append, records: records.slice() } // the bytes are borrowed
    const begun = this.#joins.get(key)
    const join = begun ??
      { key, producerId, epoch, transaction: transaction!, untilMs: now + heldMsMax, held: [], isRetried: false }
    join.held.push(held)
    if (begun !== undefined) return
    this.#joins.set(key, join)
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
    this.#inFlight.set(
      out.ask<AskLeader>(leaders, {
        kind: 'ask-leader',
        place: { transactionalId },
        body,
        waitMs: leftMs - travelMs
      }, leftMs),
      join
    )
  }

  /** @returns whether it was the answer to a question of this one */
  onReply (reply: Reply, out: Outbox, now: number): boolean {
    const join = this.#inFlight.get(reply.correlation)
    if (join === undefined) return false
    this.#inFlight.delete(reply.correlation)
    if (reply.kind !== 'transaction-joined') this.#reject(join, ErrorCode.NOT_ENOUGH_REPLICAS, out)
    else this.#joined(join, reply as TransactionJoined, out, now)
    return true
  }

  #joined (join: Join, { errorCode, number, missing }: TransactionJoined, out: Outbox, now: number): void {
    const { producerId, epoch } = join
    if (errorCode !== ErrorCode.NONE) return this.#reject(join, errorForProducer(errorCode), out)
    if (missing.length > 0) return this.#reject(join, ErrorCode.TRANSACTION_ABORTABLE, out)
    if (number <= (this.#state.producers.endedOf(producerId)?.number ?? -1)) {
      // It has ended since the coordinator said so.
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
      // What is written now would be taken for a part of it.
      this.#options.abortLost(producerId, openEpoch, number, out, now)
    }
    for (const append of this.#take(join)) this.#options.append(append, out, now)
    this.#state.transactions?.setNumber(producerId, number)
  }

  #reject (join: Join, errorCode: number, out: Outbox): void {
    for (const append of this.#take(join)) this.#options.reject(append, errorCode, out)
  }

  #take (join: Join): readonly Append[] {
    this.#joins.delete(join.key)
    for (const { records } of join.held) this.#options.capacity.release(records.length)
    return join.held
  }

  /** Clients send again what waits. */
  deposed (out: Outbox): void {
    this.#inFlight.clear()
    for (const join of [...this.#joins.values()]) this.#reject(join, ErrorCode.NOT_LEADER_OR_FOLLOWER, out)
  }

  close (): void {
    for (const join of [...this.#joins.values()]) this.#take(join)
  }
}

/** Where the coordinator could not do it yet, a batch that is sent again may find that it can. */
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
