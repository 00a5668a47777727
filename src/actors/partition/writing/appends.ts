/**
 * Handles the batches that clients append at the leader, from request to reply.
 *
 * ```
 *  append -> check header, CRC, records --> transaction is known? -> check sequence -> replica.append
 *                                              | no        ^         -> turn-end: one group write
 *                                              v           |         -> durable -> high watermark -> appended
 *                                            Joins: ask its coordinator
 * ```
 */
import { assert } from '../../../base/assert.ts'
import { BoundedMap } from '../../../base/collections/bounded.ts'
import { type Dates, expiryMsOf } from '../../../base/timing/dates.ts'
import { AppendProblem, type AppendRejection, appendRejection } from '../../../protocol/domain/append-problem.ts'
import type { AttachedCondition } from '../../../protocol/domain/conditions.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import type { ActorId, Offset } from '../../../base/ids.ts'
import { isUint8Array } from '../../../base/host/realms.ts'
import { Codec } from '../../../protocol/record/compression.ts'
import {
  baseSequenceOf,
  BatchFault,
  codecOf,
  isTransactional,
  lastOffsetDeltaOf,
  producerEpochOf,
  producerIdOf,
  recordCountOf,
  setLogAppendTime,
  validateBatch
} from '../../../protocol/record/record-batch.ts'
import type { PlacedReplica } from '../../../replication/replica/placed-replica.ts'
import type { Replica } from '../../../replication/replica/replica.ts'
import type { Outbox, Reply } from '../../../runtime/actor.ts'
import type { Taken } from '../pending/intake.ts'
import type { Pending } from '../pending/pending.ts'
import { AppendCounts, type AppendMetrics } from './append-counts.ts'
import { type BatchCheck, errorOfFault, uncompressed } from './batch-check.ts'
import type { ClientOffsets } from '../reading/client-offsets.ts'
import type { ConfirmedRejections, RejectedAppend } from './confirmed-rejections.ts'
import type { Repeated } from './deduplication.ts'
import { Joins, type JoinsOptions } from '../transactions/joins.ts'
import type { TransactionMetrics } from '../transactions/markers.ts'
import type { Append, Appended, PartitionConfig } from '../messages.ts'
import type { PartitionState } from '../partition-state.ts'
import type { ProducerQuota } from './producer-quota.ts'
import { ReturningProducers } from './returning-producers.ts'
import { contentOf, mayBeFromKafkaJs, ReusedSequences } from './reused-sequences.ts'
import type { Tiering } from '../archive/tiering.ts'
import type { Maintenance } from '../maintenance.ts'
import { outgrowsMemory, type UnpackMemory, UnpackQueue } from './unpack-queue.ts'
import { WaitingAppends } from './waiting-appends.ts'
import type { MemoryRefusal, Admission } from '../../common/state-memory.ts'

export interface AppendsOptions extends Omit<JoinsOptions, 'append' | 'reject'>, Dates {
  readonly placed: PlacedReplica
  readonly offsets: ClientOffsets
  readonly pending: Pending
  readonly maintenance: Maintenance
  readonly tiering: Tiering
  readonly rejections: ConfirmedRejections
  readonly check: BatchCheck
  readonly memory: Admission
  readonly quota: ProducerQuota
  readonly metrics: AppendMetrics & TransactionMetrics
  readonly limits: () => PartitionConfig
  /** The maximum number of unflushed bytes. Further batches are rejected with a retriable error. */
  readonly pendingBytesMax: number
  readonly budget?: UnpackMemory | undefined
  /** Producers with a lower id may have written to a deleted topic of the same name; see {@link ReturningProducers}. */
  readonly returningIdEnd?: number
}

/**
 * Buffered batches are normally written at the end of the event loop turn. At this size they are written at once, while
 * they are still in the CPU cache and fit into the write cache. Logs that fsync or replicate each write still wait,
 * because they gain more from large writes.
 */
const earlyWriteBytes = 256 * 1024

/** How long the batches that were sent behind a refused one may still arrive. */
const overtakingMs = 120_000

/** The most batches whose `matches` are kept until their commit. Further ones are acknowledged without. */
const matchedBatchesMax = 1024

const tooLargeToUnpack = {
  ...appendRejection(AppendProblem.none),
  errorCode: ErrorCode.NOT_ENOUGH_REPLICAS,
  text: 'the broker is short of memory to decompress this batch; retry, send smaller batches, or raise its memory limit'
}

/** The code alone would make users suspect their replicas. */
const diskBehind = {
  ...appendRejection(AppendProblem.none),
  errorCode: ErrorCode.NOT_ENOUGH_REPLICAS,
  text: "writes arrive faster than the partition's disk takes them; retry, or spread them over more brokers"
}

const tooLarge = (bytes: number, bytesMax: number) => ({
  ...appendRejection(AppendProblem.none),
  errorCode: ErrorCode.MESSAGE_TOO_LARGE,
  text: `a batch of ${bytes} bytes is too large: the limit is ${bytesMax} (max.message.bytes)`
})

interface CheckedAppend extends Append {
  /** Whether the search for delay headers has not cleared the batch. */
  readonly mayDelay?: boolean
}

interface StoredRecords {
  readonly baseOffset: number
  readonly lastOffset: number
  readonly appendTimeMs?: number | undefined
}

export class Appends {
  readonly #options: AppendsOptions
  readonly #replica: Replica
  readonly #state: PartitionState
  readonly #counts: AppendCounts
  /** Appends wait here for the Raft commit. */
  readonly #waiting = new WaitingAppends()
  /** Those with acks=all may need more copies than a majority, and must not hold up the others meanwhile. */
  readonly #waitingForCopies = new WaitingAppends()
  readonly #joins: Joins
  readonly #returning: ReturningProducers
  readonly #reused = new ReusedSequences()
  readonly #toUnpack = new UnpackQueue({
    awaitsDisk: ({ prepares = false }) =>
      (prepares || this.#options.limits().storesUncompressed === true) && this.#replica.log.unflushedBytes > 0 &&
      this.#options.budget?.isShort === true,
    append: (append, out, now) => this.#check(append, out, now),
    reject: (append, errorCode, out) => this.#reject(append, errorCode, out)
  })
  /** The `matches` for the replies that have yet to be sent, by the base offset of their batch. */
  #matches: BoundedMap<number, readonly number[]> | undefined
  #out: Outbox | undefined
  /** When a batch was last refused for lack of memory. */
  #refusedAt = -Infinity

  constructor (options: AppendsOptions) {
    this.#options = options
    this.#replica = options.replica
    this.#state = options.state
    this.#counts = new AppendCounts(options.metrics)
    this.#returning = new ReturningProducers(options.returningIdEnd ?? 0)
    this.#joins = new Joins({
      ...options,
      append: (append, out, now) => {
        const problem = this.#logProblem(append.records, -1, options.limits())
        if (problem === ErrorCode.NONE) this.#append(append, out, now)
        else this.#reject(append, problem, out)
      },
      reject: (append, errorCode, out) => this.#reject(append, errorCode, out)
    })
  }

  get waitingCount (): number {
    return this.#waiting.count + this.#waitingForCopies.count + this.#joins.count + this.#toUnpack.count
  }

  /** How many of those wait for the transaction coordinator. */
  get joiningCount (): number {
    return this.#joins.count
  }

  receive (append: Append, out: Outbox, now: number): void {
    if (append.acks !== -1 && isTransactional(append.records, 0)) append = { ...append, acks: -1 }
    if (!this.#toUnpack.takes(append, out, now)) this.#check(append, out, now)
  }

  onUnpackDue (out: Outbox, now: number): void {
    this.#toUnpack.resume(out, now)
  }

  #check (append: Append, out: Outbox, now: number): void {
    const { records } = append
    if (outgrowsMemory(records, this.#options.budget)) {
      this.#refusedAt = now
      return this.#reject(append, tooLargeToUnpack, out)
    }
    const limits = this.#options.limits()
    const problem = this.#problem(append, limits, now)
    if (problem !== ErrorCode.NONE) return this.#reject(append, problem, out)
    if (this.#options.check.mayDelay) append = { ...append, mayDelay: true } as CheckedAppend
    if (limits.storesUncompressed === true && codecOf(records, 0) !== Codec.none) {
      const result = uncompressed(records, limits.batchBytesMax)
      if (isUint8Array(result)) this.#check({ ...append, records: result }, out, now)
      else this.#reject(append, result, out)
    } else if (isTransactional(records, 0) && !this.#joins.isKnown(append)) this.#joins.hold(append, out, now)
    else this.#append(append, out, now)
  }

  #append (append: CheckedAppend, out: Outbox, now: number): void {
    const { records, delays, prepares = false } = append
    const limits = this.#options.limits()
    const recordCount = lastOffsetDeltaOf(records, 0) + 1
    const inTransaction = isTransactional(records, 0)
    const mayBePending = append.mayDelay === true || delays === true || prepares
    if (!this.#passesSequenceAndFence(append, mayBePending, out, now)) return

    // Compacted topics reject messages that are delayed or await their producer's commit. A segment that holds such a
    // message must not be rewritten, so it would block compaction.
    if (mayBePending && limits.compaction.isEnabled) {
      return this.#reject(append, appendRejection(AppendProblem.pendingCompacted), out)
    }
    const mayBeReused = mayBeFromKafkaJs(records) && this.#options.memory.isShortAnywhere?.() === true
    const content = mayBeReused ? contentOf(records) : undefined
    const appendTimeMs = limits.usesAppendTime === true ? this.#stampAppendTime(records, now) : -1
    const delayed = mayBePending ? this.#options.pending.take(records, prepares, now, out) : undefined
    if (delayed?.text !== undefined) this.#refusedAt = now
    if (delayed !== undefined && delayed.errorCode !== ErrorCode.NONE) return this.#reject(append, delayed, out)

    const attachable = delayed === undefined && append.signals ? this.#attachable(append, append.signals) : undefined
    if (typeof attachable === 'number') return this.#reject(append, attachable, out)

    // Attached conditions take one offset before the batch. They are left out if all its messages are duplicates.
    const { logEndOffset } = this.#replica.log
    const nextOffset = attachable === undefined ? logEndOffset : logEndOffset + 1 as Offset
    const repeated = delayed === undefined && !inTransaction ? this.#deduplicate(records, nextOffset, now) : undefined
    const conditions = repeated?.original === undefined ? attachable : undefined
    const baseOffset = delayed?.baseOffset ?? (conditions === undefined ? logEndOffset : nextOffset)
    const duplicateCount = repeated?.count ?? 0
    const batch = repeated === undefined ? records : repeated.batch
    if (batch === undefined) return this.#respondStored(append, repeated!.original!, duplicateCount, out)

    // The log may use the batch's buffer without copying it at once, unless that buffer may soon be reused. That is the
    // case if deduplication rewrote the batch, or if it was buffered to wait for its transaction coordinator.
    const canLend = batch === records && !inTransaction
    this.#reused.stored(producerIdOf(records, 0), content)
    const matches = conditions === undefined
      ? delayed?.matches
      : this.#options.pending.attach(batch, conditions, now, out)
    // Only RingMQ's own client may get `matches`.
    if (matches !== undefined && (delays === true || conditions !== undefined)) {
      ;(this.#matches ??= new BoundedMap(matchedBatchesMax)).set(baseOffset, matches)
    }
    const end = this.#store(batch, baseOffset, delayed, canLend, out)
    this.#options.maintenance.watchLog(out, now)
    const storedCount = recordCount - duplicateCount
    this.#counts.add(storedCount, batch.length, delayed?.undelayedCount ?? storedCount)

    const { acks } = append
    const replyOffset = repeated?.original?.baseOffset ?? baseOffset
    if (acks === 0) return this.#respond(out, append.replyTo, append.correlation, ErrorCode.NONE, replyOffset)
    if (delayed?.hasDue === true || delayed?.forwards === true) {
      const stored = { baseOffset, lastOffset: end - 1, appendTimeMs }
      return this.#respondDelivered(append, stored, delayed.forwards === true, out, now)
    }
    const waiting = acks === -1 ? this.#waitingForCopies : this.#waiting
    waiting.push(end, replyOffset, append.replyTo, append.correlation, duplicateCount, appendTimeMs)
  }

  /** Returns the conditions if they can be stored with the batch, or an error code if the batch must be rejected. */
  #attachable (
    { records, acks }: Append,
    conditions: readonly AttachedCondition[]
  ): typeof conditions | ErrorCode | undefined {
    // A reported cancellation must outlast this leader.
    if (conditions.length === 0 || acks !== -1) return undefined
    if (conditions.at(-1)!.index > lastOffsetDeltaOf(records, 0)) return ErrorCode.INVALID_REQUEST
    const readiness = this.#options.pending.canAttach(conditions.length)
    if (readiness === 'soon') return ErrorCode.LEADER_NOT_AVAILABLE
    return readiness === 'now' && !this.#options.limits().compaction.isEnabled ? conditions : undefined
  }

  /** Returns whether the batch's producer may write it next. If not, this method takes care of the reply. */
  #passesSequenceAndFence (append: Append, mayBePending: boolean, out: Outbox, now: number): boolean {
    const { records } = append
    const id = producerIdOf(records, 0)
    if (id < 0) return this.#hasMemory(append, out, now)
    const delta = lastOffsetDeltaOf(records, 0)
    const check = this.#state.producers.check(id, producerEpochOf(records, 0), baseSequenceOf(records, 0), delta)
    const isReused = check.kind !== 'next' && this.#reused.isReused(records)
    if (check.kind === 'duplicate' && !isReused) {
      this.#options.metrics.duplicate()
      if (mayBePending) this.#respondDelivered(append, { ...check }, true, out, now)
      else this.#respondStored(append, check, 0, out)
      return false
    }
    // Reject the batch if its producer chose this partition from an outdated routing table. This comes after the
    // duplicate check, so that the retry of an already stored batch still succeeds.
    const fenced = this.#state.slotFence?.errorFor(records, this.#replica.highWatermark) ?? ErrorCode.NONE
    if (fenced !== ErrorCode.NONE) this.#reject(append, fenced, out)
    else if (check.kind === 'old-epoch') this.#reject(append, ErrorCode.INVALID_PRODUCER_EPOCH, out)
    else if (!this.#hasMemory(append, out, now)) return false
    else if (check.kind !== 'next') return isReused || this.#startsAnyway(append, out)
    else return !this.#mayOvertake(records, now) || this.#isRetried(append, out)
    return false
  }

  /** Returns whether memory and quotas allow the batch's state. If not, this method sends the rejection. */
  #hasMemory (append: Append, out: Outbox, now: number): boolean {
    const { memory, quota, limits } = this.#options
    if (memory.shortage() === undefined && !memory.quotas?.().quotas.length) return true
    const hasPlace = quota.makeRoom(append, now)
    const refusal = batchRefusal(append.records, this.#state, memory, hasPlace, limits().holdsFailures)
    if (refusal === undefined) {
      quota.admitted(append)
      return true
    }
    this.#refusedAt = now
    this.#reject(append, { ...appendRejection(AppendProblem.none), ...refusal }, out)
    return false
  }

  /** A producer that may have been forgotten can start at any sequence, even if its previous batch was refused. */
  #mayOvertake (records: Uint8Array, now: number): boolean {
    return now - this.#refusedAt < overtakingMs && baseSequenceOf(records, 0) !== 0 &&
      !this.#state.producers.hasSequence(producerIdOf(records, 0))
  }

  #stampAppendTime (records: Uint8Array, now: number): number {
    const appendTimeMs = Math.floor(this.#options.wallMs(now))
    if (appendTimeMs >= 0) setLogAppendTime(records, appendTimeMs)
    return appendTimeMs
  }

  #deduplicate (records: Uint8Array, baseOffset: Offset, now: number): Repeated | undefined {
    const { dedup } = this.#state
    const repeated = dedup?.take(records, baseOffset, expiryMsOf(this.#options, now, dedup.ttlMs))
    if (repeated !== undefined && repeated.count > 0) this.#options.metrics.repeated(repeated.count)
    return repeated
  }

  /**
   * Appends the batch, flushes the log if enough bytes are buffered, and returns the offset after the batch.
   * @param delayed  set if the code for delayed messages (`Pending`) has already appended the batch
   * @param canLend  whether the log may write from the batch's own memory instead of copying it
   */
  #store (batch: Uint8Array, baseOffset: Offset, delayed: Taken | undefined, canLend: boolean, out: Outbox): Offset {
    const { maintenance } = this.#options
    const { log } = this.#replica
    const writesEarly = log.unflushedBytes + batch.length >= earlyWriteBytes && log.config.flush !== 'always' &&
      this.#replica.isAlone
    const end = delayed?.endOffset ?? this.#replica.append(batch, out, writesEarly && canLend)
    if (producerIdOf(batch, 0) >= 0) this.#state.wrote(batch, baseOffset)
    maintenance.took(batch.length)
    if (writesEarly) log.flush(out)
    return end
  }

  /**
   * Handles a batch with an unexpected sequence number. Returns true if it is accepted as its producer's first batch in
   * this partition. Otherwise it sends the rejection, and returns false.
   */
  #startsAnyway (append: Append, out: Outbox): boolean {
    const { records, transaction, replyTo, correlation } = append
    const id = producerIdOf(records, 0)
    // `adds` marks the newer transaction protocol, which requires every transaction to start at sequence number 0.
    if (!this.#returning.has(id) || this.#state.producers.hasSequence(id) || transaction?.adds === true) {
      this.#options.rejections.reject({ kind: 'append', replyTo, correlation }, out)
      return false
    }
    return this.#isRetried(append, out)
  }

  /** Accepts a producer's first batch here only when it is retried, by which time any earlier one has arrived. */
  #isRetried ({ records, replyTo, correlation }: Append, out: Outbox): boolean {
    const isAccepted = this.#returning.accepts(producerIdOf(records, 0), baseSequenceOf(records, 0))
    if (!isAccepted) this.#respond(out, replyTo, correlation, ErrorCode.NOT_ENOUGH_REPLICAS, -1)
    return isAccepted
  }

  /**
   * Replies to a batch whose records are already stored. If they are not committed yet, the reply waits for the commit.
   */
  #respondStored (
    { acks, replyTo, correlation }: Pick<Append, 'acks' | 'replyTo' | 'correlation'>,
    { baseOffset, lastOffset, appendTimeMs }: StoredRecords,
    duplicateCount: number,
    out: Outbox
  ): void {
    if (acks === 0 || lastOffset < this.#acknowledgedEnd(acks)) {
      this.#respond(out, replyTo, correlation, ErrorCode.NONE, baseOffset, duplicateCount, appendTimeMs)
    } else {
      const waiting = acks === -1 ? this.#waitingForCopies : this.#waiting
      waiting.push(this.#replica.log.logEndOffset, baseOffset, replyTo, correlation, duplicateCount, appendTimeMs)
    }
  }

  /**
   * Like {@link #respondStored}, once the batch's due messages are delivered. If that takes too long, an idempotent
   * producer asks again. Any other would store the batch twice, and so is told of its success.
   *
   * @param forwards  whether its conditions may act in other partitions. No success is reported before they have
   */
  #respondDelivered (append: Append, stored: StoredRecords, forwards: boolean, out: Outbox, now: number): void {
    const { records, acks, replyTo, correlation } = append
    if (acks === 0 || (isTransactional(records, 0) && !forwards)) return this.#respondStored(append, stored, 0, out)
    const mustRepeat = producerIdOf(records, 0) >= 0 || forwards
    const { pending } = this.#options
    const { placedCount } = pending
    pending.awaitDelivery(
      stored.baseOffset,
      stored.lastOffset,
      (errorCode, out) => {
        // A miss that was predicted for this partition may have become a match in another.
        if (forwards && pending.placedCount !== placedCount) this.#matches?.delete(stored.baseOffset)
        const succeeds = errorCode === ErrorCode.NONE || (errorCode === ErrorCode.REQUEST_TIMED_OUT && !mustRepeat)
        if (succeeds) this.#respondStored({ acks, replyTo, correlation }, stored, 0, out)
        else this.#respond(out, replyTo, correlation, errorCode, -1)
      },
      out,
      now
    )
  }

  endTurn (): void {
    this.#counts.endTurn()
  }

  /** Returns the error code that explains why this replica cannot write, or 0 if it can. */
  writeProblem (): number {
    const { log, role } = this.#replica
    if (role !== 'leader') {
      return log.rejection === undefined || log.rejection === 'truncating'
        ? ErrorCode.NOT_LEADER_OR_FOLLOWER
        : ErrorCode.KAFKA_STORAGE_ERROR
    }
    if (log.rejection !== undefined) return ErrorCode.KAFKA_STORAGE_ERROR
    return this.#replica.canAppend ? ErrorCode.NONE : ErrorCode.NOT_LEADER_OR_FOLLOWER
  }

  #problem (append: Append, limits: PartitionConfig, now: number): number | AppendRejection {
    const { records, acks, transaction, delays } = append
    const inTransaction = isTransactional(records, 0)
    const problem = this.#logProblem(records, acks, limits)
    if (problem !== ErrorCode.NONE) return problem
    const fault = validateBatch(records, 0, records.length)
    if (fault !== BatchFault.none) return errorOfFault(fault)
    const id = producerIdOf(records, 0)
    if (inTransaction && (transaction === undefined || id < 0)) return ErrorCode.INVALID_RECORD
    if (!inTransaction && this.#state.transactions?.openEpoch(id) !== undefined) return ErrorCode.INVALID_TXN_STATE
    return this.#options.check.check(records, limits, now, limits.delaysByHeaders && delays !== true)
  }

  /** Returns why the log cannot accept this batch now, or 0 if it can. */
  #logProblem (records: Uint8Array, acks: number, limits: PartitionConfig): number | AppendRejection {
    const { placed, pending, pendingBytesMax, tiering } = this.#options
    const log = this.#replica.log
    const problem = this.writeProblem()
    if (problem !== ErrorCode.NONE) return problem
    if (pending.isShortOfSpace || (tiering.archiver?.neededBytes ?? 0) > 0) return ErrorCode.KAFKA_STORAGE_ERROR
    if ((acks !== 0 && placed.isStuck) || (acks === -1 && this.#lacksReplicas(limits))) {
      return ErrorCode.NOT_ENOUGH_REPLICAS
    }
    if (records.length > limits.batchBytesMax) return tooLarge(records.length, limits.batchBytesMax)
    return log.unflushedBytes + records.length > pendingBytesMax && log.unflushedBytes > 0 ? diskBehind : ErrorCode.NONE
  }

  /** Whether too few replicas are in sync. As in Kafka, a minimum above the replica count requires all replicas. */
  #lacksReplicas ({ minInsyncReplicas }: PartitionConfig): boolean {
    const { inSyncCount } = this.#options.placed
    return inSyncCount < minInsyncReplicas && inSyncCount < this.#replica.configuration.voters.length
  }

  /** @returns whether the reply belongs to a request that was sent to a transaction coordinator */
  onReply (reply: Reply, out: Outbox, now: number): boolean {
    return this.#joins.onReply(reply, out, now)
  }

  /** Leader only: acknowledges the appends whose batches now satisfy their `acks` setting. */
  acknowledge (out: Outbox): void {
    this.#out = out
    if (this.#waiting.count > 0) this.#waiting.take(this.#acknowledgedEnd(1), this.#committed)
    if (this.#waitingForCopies.count > 0) this.#waitingForCopies.take(this.#acknowledgedEnd(-1), this.#committed)
    this.#out = undefined
  }

  /** An append may be acknowledged once all its records are below this offset. A failover could undo any other. */
  #acknowledgedEnd (acks: number): Offset {
    return this.#replica.acknowledgedEnd(acks === -1 ? this.#options.limits().minInsyncReplicas : 1)
  }

  readonly #committed = (
    replyTo: ActorId,
    correlation: number,
    baseOffset: number,
    duplicateCount: number,
    appendTimeMs: number
  ): void => {
    this.#respond(this.#out!, replyTo, correlation, ErrorCode.NONE, baseOffset, duplicateCount, appendTimeMs)
  }

  /** Fails all waiting appends. Their batches are lost or have an unknown outcome, so clients retry them. */
  deposed (out: Outbox): void {
    const fail = (replyTo: ActorId, correlation: number): void =>
      this.#respond(out, replyTo, correlation, ErrorCode.NOT_LEADER_OR_FOLLOWER, -1)
    this.#waiting.take(Infinity, fail)
    this.#waitingForCopies.take(Infinity, fail)
    this.#matches = undefined
    this.#joins.deposed(out)
    this.#toUnpack.rejectAll(ErrorCode.NOT_LEADER_OR_FOLLOWER, out)
    this.#returning.deposed()
    this.#reused.deposed()
  }

  close (): void {
    this.#joins.close()
    this.#toUnpack.close()
  }

  /**
   * Rejects a batch that is out of sequence, because the producer's previous batch is not in the log.
   * @param confirmed  leadership is confirmed, so the gap in the sequence is real
   */
  respondRejected ({ replyTo, correlation }: RejectedAppend, confirmed: boolean, out: Outbox): void {
    this.#respond(
      out,
      replyTo,
      correlation,
      confirmed ? ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER : ErrorCode.NOT_LEADER_OR_FOLLOWER,
      -1
    )
  }

  #reject ({ records, replyTo, correlation }: Append, reason: number | AppendRejection, out: Outbox): void {
    this.#returning.forget(producerIdOf(records, 0))
    if (typeof reason === 'number') this.#respond(out, replyTo, correlation, reason, -1)
    else this.#respond(out, replyTo, correlation, reason.errorCode, -1, 0, -1, reason)
  }

  #respond (
    out: Outbox,
    replyTo: ActorId,
    correlation: number,
    errorCode: number,
    baseOffset: number,
    duplicateCount = 0,
    logAppendTimeMs = -1,
    rejected?: AppendRejection
  ): void {
    const matches = this.#matches?.get(baseOffset)
    if (matches !== undefined) this.#matches!.delete(baseOffset)
    out.tell<Appended>(replyTo, {
      kind: 'appended',
      correlation,
      errorCode,
      baseOffset,
      duplicateCount,
      matches,
      logAppendTimeMs,
      logStartOffset: this.#options.offsets.reportedStart,
      problem: rejected?.problem,
      badRecords: rejected?.badRecords,
      text: rejected?.text
    })
  }

  checkInvariants (logEnd: number): void {
    this.#waiting.checkInvariants(logEnd)
    this.#waitingForCopies.checkInvariants(logEnd)
    this.#joins.checkInvariants()
    this.#toUnpack.checkInvariants()
    assert(
      this.#options.placed.leads || this.waitingCount === this.#toUnpack.count,
      'appends wait for a commit or a coordinator only at a leader'
    )
  }
}

/**
 * Finds the state that a client's batch would add to a partition, and asks whether memory and quotas allow it.
 * @param hasPlace  whether the quota for producers does not apply
 * @param drains  whether the topic takes the retries or dead letters of a consumer
 */
function batchRefusal (
  records: Uint8Array,
  { producers, transactions, dedup }: PartitionState,
  memory: Admission,
  hasPlace: boolean,
  drains = false
): MemoryRefusal | undefined {
  const id = producerIdOf(records, 0)
  if (id >= 0 && !producers.hasSequence(id)) {
    const usedOf = (): number => producers.countBeside(id)
    const quota = hasPlace ? undefined : { kind: 'producers', usedOf, added: 1, drains } as const
    const refusal = memory.refusal('producers', { table: producers, held: producers.size, added: 1, drains, quota })
    if (refusal !== undefined) return refusal
  }
  if (memory.shortage() === undefined) return undefined
  if (isTransactional(records, 0)) {
    if (transactions === undefined || transactions.openEpoch(id) !== undefined) return undefined
    // A transaction that commits leaves nothing behind, so only the earlier ones count.
    const held = transactions.openCount + transactions.abortedCount
    return memory.refusal('transactions', { table: transactions, held, added: 0, drains })
  }
  const growth = dedup?.growthBy(recordCountOf(records, 0))
  return growth && memory.refusal('deduplication keys', { ...growth, table: dedup!, drains })
}
