/**
 * Writes batches to one partition in order, with several of them in flight.
 *
 * ```
 *  records -> [ filling ] -> [ full ] [ full ] -> [ in flight ] [ in flight ] … -> acknowledged, oldest first
 *                                ^                        |
 *                                +----- a failure --------+   sending stops until all in flight have completed
 * ```
 * A full batch is sent at once. A partly filled batch is sent when nothing is in flight, so batches grow as the broker
 * gets busier. Batches of different partitions share requests; see shared-requests.ts.
 *
 * With acks=all, batches carry sequence numbers, so the partition stores a retried batch only once. After a failure,
 * the error of the oldest unacknowledged batch determines what happens:
 *
 * - The leader moved or the connection broke: all batches are resent unchanged.
 * - The batch was rejected: the later batches were rejected too, because of the sequence gap, and are resent with new
 *   numbers. If individual messages caused the error, the batch is split until those messages are isolated.
 * - The partition has no state for this producer, for example because the topic was recreated: all batches restart at
 *   sequence 0 in the next epoch.
 * - The batch timed out and may have been stored: it fails with OUTCOME_UNKNOWN, as do all others that may have been
 *   stored. The rest are resent in the next epoch, which makes the partition reject late batches of the old one.
 */
import { systemClock } from '../../base/clock.ts'
import { realTimers } from '../../base/host/real-timers.ts'
import { programTimeout } from '../../base/host/program-time.ts'
import { Match } from '../../protocol/domain/conditions.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { zeroUuid } from '../../protocol/schema.ts'
import type { ProducerIdentity } from '../cluster/cluster.ts'
import { BatchBuilder, codecFor, type MarkBatch } from './batch-builder.ts'
import { isShutOut } from '../errors/access-error.ts'
import { BrokerError, topicError } from '../errors/broker-error.ts'
import type { Connection } from '../cluster/connection.ts'
import { ConnectionError } from '../errors/connection-error.ts'
import { beforeDeadline, fillingShare, retryDelayMs } from '../deadlines.ts'
import { publishRetry } from '../tracing/diagnostics.ts'
import type { Accumulator, QueuedBatch } from './accumulator.ts'
import { type BatchResponse, canRepeat, isFenced, mayBeStored, OpenBatch, settled, unconfirmed } from './open-batch.ts'
import { cutOffError, type Turn } from '../ordered/group-turns.ts'
import type { Compression } from './producer-options.ts'
import { sleep } from '../timers.ts'
import { isStall, type Route, type TopicRouter } from '../cluster/topic-router.ts'
import type { ProduceResult } from '../cluster/wire.ts'
import { isForgotten, ProducerSequence } from './producer-sequence.ts'
import type { ProducerSession } from './producer-session.ts'

export interface PartitionWriterOptions {
  readonly topic: string
  readonly partition: number
  readonly compression: Compression
  readonly compressionThreshold: number
  /** The size at which a batch is full. It is capped slightly below the topic's limit. */
  readonly batchBytes: number
  /** How long a batch waits for more records. With Infinity it waits until it is full or `push` is called. */
  readonly lingerMs: number
  /** Once this signal is aborted, batches no longer linger. */
  readonly closing?: AbortSignal
  /** If true, a batch that fails permanently also fails all later batches. */
  readonly stopsAtFailure?: boolean
  /** Receives the number of messages that the topic's deduplication dropped from a batch. */
  readonly onDuplicates?: (count: number) => void
  readonly mark?: MarkBatch | undefined
  /** Returns the topic's id from when the partition was chosen. Throws if the topic has been recreated since then. */
  readonly routedId?: (topic: string) => string | undefined
}

/** The maximum number of batches in flight. A partition detects duplicates only among a producer's last 5 batches. */
const inFlightMax = 5
/** Batches are filled only to this fraction of the topic's size limit, because compression can enlarge them. */
const usableShare = 0.95
/**
 * Returns the result to assume when the broker sent none. With acks=0 that means success. Otherwise the response
 * omitted the partition, and the batch's outcome is unknown.
 */
const noResponse = (acks: number): Omit<ProduceResult, 'index'> => ({
  errorCode: acks === 0 ? ErrorCode.NONE : ErrorCode.UNKNOWN_SERVER_ERROR,
  errorMessage: null,
  baseOffset: -1,
  recordErrors: []
})

/**
 * Returns where to split a rejected batch, or undefined if no part of it can succeed. A batch with several bad records
 * is halved, because removing them one by one would resend the rest each time.
 */
function splitIndex (
  errorCode: number,
  recordErrors: ProduceResult['recordErrors'],
  count: number
): number | undefined {
  if (recordErrors.length === count) return undefined
  return errorCode === ErrorCode.MESSAGE_TOO_LARGE || recordErrors.length > 1 ? count >> 1 : recordErrors[0]?.batchIndex
}

const isCutOff = (turn: Turn): boolean => turn.isCutOff

export class PartitionWriter implements Accumulator<BatchBuilder, BatchResponse> {
  readonly #session: ProducerSession
  readonly #router: TopicRouter
  readonly #options: PartitionWriterOptions
  /** The unacknowledged batches, oldest first. The last one may still be filling. */
  #batches: OpenBatch[] = []
  /** The number of batches at the front of the queue that are in flight on the current connection. */
  #inFlight = 0
  #connection: Connection | undefined
  /** The leader's connection and metadata, cached until a failure so that a send after a pause needs no lookup. */
  #route: Route | undefined
  /** Whether the broker has answered with a timeout since this partition last stored a batch. */
  #isStalled = false
  /**
   * The size limit for a request that combines batches for several partitions. It is the size of one full batch,
   * because the broker must accept requests of that size anyway.
   */
  #sharedBytesMax = 0
  #hasFailed = false
  /** The number of failed attempts since a batch was last stored. */
  #failures = 0
  #lastFailure: unknown
  #isRunning = false
  /** The timer that ends a batch's wait for more messages. An idle writer clears it, so the process can exit. */
  #cancelLinger: (() => void) | undefined
  /** The producer id and epoch that this writer got from the session. Only a writer with acks=all has them. */
  #identity: ProducerIdentity | undefined
  /** The id of the topic to which batches were last sent. */
  #topicId: string | undefined
  readonly #sequence = new ProducerSequence()
  /** Batch builders kept for reuse. While the writer is idle, they move to a WeakRef to allow garbage collection. */
  #spares: BatchBuilder[] | undefined
  #restingSpares: WeakRef<BatchBuilder[]> | undefined

  constructor (session: ProducerSession, options: PartitionWriterOptions) {
    this.#session = session
    this.#router = session.router
    this.#options = options
  }

  get isIdle (): boolean {
    return this.#batches.length === 0
  }

  /** The number of unacknowledged batches, including the filling one. */
  get count (): number {
    return this.#batches.length
  }

  /** The batch that currently accepts records, or undefined if {@link next} must start one. */
  get open (): QueuedBatch<BatchBuilder, BatchResponse> | undefined {
    const last = this.#batches.at(-1)
    return last?.isFull === true ? undefined : last
  }

  get filling (): QueuedBatch<BatchBuilder, BatchResponse> {
    const last = this.#batches.at(-1)
    return last === undefined || last.isFull || this.#isStale(last) ? this.next() : last
  }

  /**
   * Whether an outage has used up too much of the batch's timeout. A message added now would share that deadline and
   * fail too early, so it needs a new batch.
   */
  #isStale ({ deadlineMs }: OpenBatch): boolean {
    if (deadlineMs === undefined || (this.#connection !== undefined && this.#failures === 0)) return false
    return deadlineMs - systemClock.monotonicMs() < this.#router.cluster.timeoutMs * (1 - fillingShare)
  }

  next (): QueuedBatch<BatchBuilder, BatchResponse> {
    this.close()
    this.#spares ??= this.#restingSpares?.deref()
    if (this.#spares === undefined) this.#restingSpares = new WeakRef(this.#spares = [])
    const builder = this.#spares.pop() ?? new BatchBuilder(this.#batchBytes())
    builder.reset()
    const batch = new OpenBatch(builder)
    this.#batches.push(batch)
    const { lingerMs, closing } = this.#options
    if (lingerMs === 0 || closing?.aborted === true) this.#session.requests.beforeSending(() => this.#endLinger(batch))
    else if (lingerMs < Infinity) this.#cancelLinger = programTimeout(() => this.#endLinger(batch), lingerMs)
    return batch
  }

  /** Closes the filling batch to further records, and makes it ready to send. */
  close (): void {
    const last = this.#batches.at(-1)
    if (last === undefined || last.isFull) return
    last.isFull = true
    this.#endLinger(last)
  }

  /** Stops waiting for more records for the newest batch, so that it is sent as soon as nothing is in flight. */
  push (): void {
    const last = this.#batches.at(-1)
    if (last !== undefined) this.#endLinger(last)
  }

  /** Sends the accumulated records, and resolves when all current batches have succeeded or failed. */
  async flush (): Promise<void> {
    this.push()
    await Promise.all(this.#batches.map(async ({ response }) => await settled(response)))
  }

  #batchBytes (): number {
    const { topic, batchBytes } = this.#options
    return Math.min(batchBytes, Math.floor((this.#router.get(topic)?.bytesMax ?? Infinity) * usableShare))
  }

  #endLinger (batch: OpenBatch): void {
    this.#cancelLinger?.()
    batch.isDue = true
    batch.deadlineMs ??= systemClock.monotonicMs() + this.#router.cluster.timeoutMs
    if (this.#isRunning) this.#send()
    else if (this.#batches.length > 0) this.#resume()
  }

  #resume (): void {
    this.#isRunning = true
    const route = this.#route
    // With acks=0 there are no responses, so a closed connection is the only sign of a leader change. Keep it anyway,
    // so that `#send` fails on it and the leader is looked up again.
    const isKept = route !== undefined && (route.connection.isOpen || this.#session.acks === 0)
    if (isKept && route.topic === this.#router.get(this.#options.topic)) {
      this.#connection = route.connection
      this.#send()
    } else this.#reconnect(false)
  }

  #rest (): void {
    this.#connection = this.#spares = undefined
    this.#cancelLinger?.()
    this.#isRunning = false
  }

  /** Looks for the leader and starts to send, unless all batches fail first. Nothing may be in flight. */
  async #reconnect (isAgain: boolean): Promise<void> {
    this.#connection = this.#route = undefined
    for (; this.#batches.length > 0; isAgain = true) {
      const deadlineMs = this.#batches[0]!.deadlineMs ??= systemClock.monotonicMs() + this.#router.cluster.timeoutMs
      this.#failures = isAgain ? this.#failures + 1 : 0
      if (isAgain) await sleep(retryDelayMs(this.#failures, deadlineMs))
      this.#hasFailed = false
      try {
        const connecting = this.#connect(isAgain)
        this.#route = await (isAgain ? beforeDeadline(connecting, deadlineMs, this.#lastFailure) : connecting)
      } catch (error) {
        this.#lastFailure = error
        this.#giveUp(this.#batches.filter(batch => !canRepeat(batch, error, true)), error)
        if (this.#batches.length > 0) publishRetry(error)
        continue
      }
      if (this.#dropForeignIdentity(this.#route)) continue
      this.#topicId = this.#route.topic.id
      this.#connection = this.#route.connection
      this.#sharedBytesMax = this.#batchBytes()
      return this.#send()
    }
    this.#rest()
  }

  /**
   * Gives up a producer id of a former cluster, and returns true if so. The new one may have issued it too, and would
   * take the batches for duplicates. A restored cluster issues other ids, and needs this one to recognise a retry.
   */
  #dropForeignIdentity ({ topic }: Route): boolean {
    if (this.#identity === undefined || this.#identity.clusterId === this.#router.cluster.id) return false
    if (topic.id === this.#topicId && this.#batches.some(({ mayBeStored }) => mayBeStored)) return false
    for (const batch of this.#batches) batch.records = undefined
    this.#route = this.#sequence.producer = undefined
    this.#sequence.next = 0
    this.#lastFailure ??= topicError(topic.name, ErrorCode.UNKNOWN_PRODUCER_ID)
    return true
  }

  async #connect (isAgain: boolean): Promise<Route> {
    const { topic, partition } = this.#options
    if (this.#session.acks === -1 && this.#sequence.producer === undefined) {
      const identity = await this.#session.identity(topic, this.#identity)
      // Check again: this attempt may have timed out meanwhile, and must not replace a later attempt's producer id.
      if (this.#sequence.producer === undefined) this.#sequence.producer = this.#identity = identity
    }
    const route = await this.#router.leaderOf(topic, partition, isAgain, this.#isStalled).catch(error => {
      // Ordered messages choose another partition if their topic was recreated, perhaps without this one.
      this.#options.routedId?.(topic)
      throw error
    })
    // The client asks each broker for its request size limit. With acks=0, await the answer before sending: closing the
    // socket before it arrives would reset the connection and drop the batches still in the socket's buffer.
    if (this.#session.acks === 0) await this.#router.sizes.learn(route.connection)
    return route
  }

  /** Sends the batches that are ready, up to the in-flight limit. */
  #send (): void {
    const connection = this.#connection
    if (connection === undefined) return
    // Batches carry sequence numbers, by which the broker keeps them in order, only with acks=all. In other modes, send
    // one batch at a time, so that a later batch cannot overtake a retry.
    const most = this.#session.acks === -1 ? inFlightMax : 1
    while (!this.#hasFailed && this.#route !== undefined && this.#inFlight < most) {
      const batch = this.#batches[this.#inFlight]
      if (batch === undefined || !(batch.isFull || (batch.isDue && this.#inFlight === 0))) break
      if (batch.records === undefined && batch.batch.turns?.some(isCutOff) === true) this.#dropCutOff(batch)
      else if (connection.isOpen) this.#store(batch, connection)
      else {
        this.#hasFailed = true
        this.#lastFailure = new ConnectionError(connection.address, 'ENDED')
      }
    }
    if (this.#inFlight > 0) return
    if (this.#hasFailed) {
      this.#handleFailure()
      this.#reconnect(this.#hasFailed)
    } else if (this.#route === undefined) this.#reconnect(false)
    else if (this.#batches.length === 0) this.#rest()
  }

  /** Fails the ordered messages of the next batch that follow a failed one. Those of other groups go on. */
  #dropCutOff (batch: OpenBatch): void {
    const turns = batch.batch.turns!
    const parts = batch.batch.divide(index => !turns[index]!.isCutOff)
    const [kept, dropped] = parts.map(part => new OpenBatch(part)) as [OpenBatch, OpenBatch]
    const { count } = kept.batch
    let [nextKept, nextDropped] = [0, count]
    const places = turns.map(turn => turn.isCutOff ? nextDropped++ : nextKept++)
    kept.isFull = true
    kept.deadlineMs = batch.deadlineMs
    this.#batches.splice(this.#inFlight, 1, ...count === 0 ? [] : [kept])
    if (count === 0) kept.resolve(-1)
    dropped.reject(cutOffError())
    batch.resolve({ first: kept.response, count, second: dropped.response, places })
  }

  #store (batch: OpenBatch, connection: Connection): void {
    this.#inFlight++
    batch.isFull = true
    const { topic, partition: index, routedId } = this.#options
    const { requests } = this.#session
    const resolve = (result: ProduceResult | undefined): void => this.#onResult(batch, result)
    const reject = (error: unknown): void => this.#onFailure(batch, error)
    try {
      const records = this.#encode(batch)
      const topicId = routedId?.(topic) ?? zeroUuid
      const { signals } = batch.batch
      if (this.#failures === 0) {
        const sharedBytesMax = this.#sharedBytesMax
        return requests.add(connection, { topic, topicId, index, records, signals, sharedBytesMax, resolve, reject })
      }
      // Timeouts are reported only once no batch is in flight. Limit each retry to the oldest batch's deadline, so that
      // it cannot delay the report of that batch's timeout.
      const { deadlineMs = Infinity } = this.#batches[0]!
      const retry = requests.request(connection, { topic, topicId, index, records, signals, sharedBytesMax: 0 })
      beforeDeadline(retry, deadlineMs, new ConnectionError(connection.address, 'TIMEOUT')).then(resolve, reject)
    } catch (error) {
      realTimers.queueMicrotask(() => reject(error))
    }
  }

  #encode (batch: OpenBatch): Buffer {
    const { batch: builder } = batch
    if (batch.records === undefined) {
      batch.sequence = this.#sequence.next
      batch.records = this.#sequence.stamp(builder, codecFor(builder, this.#options))
      this.#sequence.advance(builder.count)
    }
    this.#options.mark?.(this.#options.topic, batch.records)
    return batch.records
  }

  #onResult (batch: OpenBatch, result = noResponse(this.#session.acks)): void {
    const { errorCode, errorMessage, baseOffset, recordErrors, duplicateCount = 0 } = result
    for (const condition of batch.batch.signals ?? []) {
      const match = result.matches?.[condition.index]
      // An earlier attempt may have stored the condition too.
      condition.match = batch.mayBeStored && match !== Match.found ? Match.unknown : match
    }
    // The batch is a retry of one that was stored so long ago that the partition no longer knows its offset.
    if (errorCode === ErrorCode.DUPLICATE_SEQUENCE_NUMBER) return this.#onStored(batch, -1)
    const { topic, onDuplicates } = this.#options
    if (errorCode === ErrorCode.NONE) {
      onDuplicates?.(duplicateCount)
      return this.#onStored(batch, baseOffset)
    }
    batch.badRecord = splitIndex(errorCode, recordErrors, batch.batch.count)
    this.#onFailure(batch, topicError(topic, errorCode, errorMessage, 'Write', this.#router.cluster.username))
  }

  #onStored (batch: OpenBatch, baseOffset: number): void {
    this.#failures = 0
    // After a timeout, a partition moves to a separate connection. It works again, so go back to the normal one.
    if (this.#isStalled) this.#route = undefined
    this.#isStalled = false
    if (this.#batches[0] === batch) this.#batches.shift()
    else this.#batches.splice(this.#batches.indexOf(batch), 1)
    batch.resolve(baseOffset)
    if (this.#spares!.length < inFlightMax) this.#spares!.push(batch.batch)
    this.#inFlight--
    this.#send()
  }

  #onFailure (batch: OpenBatch, error: unknown): void {
    this.#hasFailed = true
    this.#isStalled ||= isStall(error)
    batch.failure = this.#lastFailure = error
    batch.mayBeStored = !isFenced(error) && (batch.mayBeStored || mayBeStored(error))
    this.#inFlight--
    this.#send()
  }

  /** Decides from the oldest batch's error whether to retry, split or fail it. No batch may be in flight. */
  #handleFailure (): void {
    const [first] = this.#batches
    if (first?.failure === undefined) return
    const { failure, badRecord, batch: { count } } = first
    if (canRepeat(first, failure, this.#session.acks === -1)) return publishRetry(failure)
    if (first.mayBeStored || this.#options.stopsAtFailure === true) this.#giveUp([first], failure)
    else if (isForgotten(failure) && !first.hasNewEpoch) {
      first.hasNewEpoch = true
      this.#renumber(true)
    } else if (badRecord !== undefined && count > 1) this.#split(first, Math.min(Math.max(badRecord, 1), count - 1))
    else this.#giveUp([first], failure)
    // If the leader itself rejected the batch permanently, no back-off or lookup is needed. But a topic that has
    // forgotten the producer may be a new one, with other partitions.
    if (failure instanceof BrokerError) this.#hasFailed = failure.canRetry || isForgotten(failure)
  }

  /** Replaces a batch with two smaller ones. @param count  the number of messages in the first of them */
  #split (batch: OpenBatch, count: number): void {
    const [first, second] = batch.batch.split(count).map(part => new OpenBatch(part)) as [OpenBatch, OpenBatch]
    first.isFull = second.isFull = true
    first.deadlineMs = second.deadlineMs = systemClock.monotonicMs() + this.#router.cluster.timeoutMs
    this.#batches.splice(0, 1, first, second)
    this.#sequence.next = batch.sequence
    this.#renumber()
    batch.resolve({ first: first.response, count, second: second.response })
  }

  /**
   * Fails batches permanently. The rest continue with new sequence numbers, unless `stopsAtFailure` is set.
   * @param batches  the batches to fail, which must be the oldest ones in the queue
   */
  #giveUp (batches: readonly OpenBatch[], failure: unknown): void {
    const [first] = batches
    if (first === undefined) return
    if (first.records !== undefined) this.#sequence.next = first.sequence
    const given = new Set(this.#options.stopsAtFailure === true ? this.#batches : batches)
    for (const batch of given) {
      if (!batch.mayBeStored) batch.reject(failure)
      // If the broker may have stored the batch, `#renumber` fails it with OUTCOME_UNKNOWN. Report the access error as
      // the cause. The batch's own error may only say that the connection closed, for example if the user was deleted.
      else if (isShutOut(failure)) batch.failure = failure
    }
    this.#batches = this.#batches.filter(batch => batch.mayBeStored || !given.has(batch))
    this.#renumber()
  }

  /**
   * Gives the queued batches new sequence numbers. The broker detects duplicates by these numbers, so a batch that it
   * may already have stored cannot be resent safely, and fails with OUTCOME_UNKNOWN.
   * @param isNewEpoch  whether to move to the next producer epoch even if no batch may have been stored
   */
  #renumber (isNewEpoch = false): void {
    const maybeStored = this.#batches.filter(({ mayBeStored }) => mayBeStored)
    for (const batch of maybeStored) batch.reject(unconfirmed(this.#options, batch.failure))
    this.#batches = this.#batches.filter(({ mayBeStored }) => !mayBeStored)
    for (const batch of this.#batches) batch.records = batch.failure = undefined
    if (isNewEpoch || maybeStored.length > 0) this.#sequence.bumpEpoch()
  }
}
