/**
 * Writes batches to one partition, in order, with several of them under way.
 *
 * ```
 *  records -> [ fills ] -> [ full ] [ full ] -> [ under way ] [ under way ] … -> answered, the first one first
 *                              ^                        |
 *                              +----- a failure --------+   nothing more leaves until all under way are answered
 * ```
 * A full batch leaves at once. One that still fills leaves when nothing is under way, so batches grow as the broker gets busy.
 *
 * With acks=all batches are numbered, and the partition stores one that comes again only once. After a failure the first batch that is not
 * answered for decides:
 *
 * - A leader has moved or a connection broke: all are sent again as they are.
 * - The batch is refused: those behind it were refused too, as a number was missing. They follow with new numbers. If single messages are at
 *   fault, it is split until those are alone.
 * - The partition does not know what this producer wrote before, as after a topic was made anew: all begin anew, in the next epoch.
 * - Its time is up, and nobody knows whether it is stored: the same is said of others of which nobody knows that. The rest follows in the next
 *   epoch, from which on the partition refuses what still arrives late.
 */
import { systemClock } from '../../base/clock.ts'
import { ErrorCode } from '../../base/domain/error-code.ts'
import { BatchBuilder, codecFor } from './batch-builder.ts'
import { BrokerError, checkTopic } from '../errors/broker-error.ts'
import type { Connection } from '../cluster/connection.ts'
import { ConnectionError } from '../errors/connection-error.ts'
import { beforeDeadline, brokerTimeoutMs, fillingShare, retryDelayMs } from '../deadlines.ts'
import { publishRetry } from '../tracing/diagnostics.ts'
import { RingMQError } from '../errors/error.ts'
import type { Accumulator, QueuedBatch } from './accumulator.ts'
import { type BatchResponse, canRepeat, mayBeStored, openBatch, type OpenBatch, settled } from './open-batch.ts'
import type { Compression } from './producer-options.ts'
import { sleep } from '../timers.ts'
import type { TopicRouter } from '../cluster/topic-router.ts'
import { produceBatch, type ProduceResult } from '../cluster/wire.ts'
import { isForgotten, ProducerSequence } from './producer-sequence.ts'

export interface PartitionWriterOptions {
  readonly topic: string
  readonly partition: number
  /** -1 waits for all in-sync replicas, 1 for the leader, 0 for nobody. */
  readonly acks: -1 | 0 | 1
  readonly compression: Compression
  readonly compressionThreshold: number
  /** A batch is full there, or a little below what the topic takes. */
  readonly batchBytes: number
  /** How long a batch waits for more; Infinity: until it is full or pushed. */
  readonly lingerMs: number
  /** Once it is aborted, batches do not linger. */
  readonly closing?: AbortSignal
  /** What comes behind a batch that fails for good fails as well. */
  readonly stopsAtFailure?: boolean
  /** Gets the number of messages that the topic's deduplication has left out of a batch. */
  readonly onDuplicates?: (count: number) => void
}

/** So many batches of a producer a partition recognises when they come again. */
const inFlightMax = 5
/** Of the largest batch that a topic takes: compression can make one longer. */
const usableShare = 0.95
/** With acks=0 there is no answer. Otherwise one without the partition says nothing about the batch. */
const noResponse = (acks: number): ProduceResult => ({
  errorCode: acks === 0 ? ErrorCode.NONE : ErrorCode.UNKNOWN_SERVER_ERROR,
  errorMessage: null,
  baseOffset: -1,
  recordErrors: []
})

export class PartitionWriter implements Accumulator<BatchBuilder, BatchResponse> {
  readonly #router: TopicRouter
  readonly #options: PartitionWriterOptions
  /** Those that are not answered for, the oldest first. The last one may fill. */
  #batches: OpenBatch[] = []
  /** How many of them, from the first on, were sent over this connection and have no answer. */
  #inFlight = 0
  #connection: Connection | undefined
  #hasFailed = false
  /** Failed attempts since the last batch was stored, and the error of the last one. */
  #failures = 0
  #lastFailure: unknown
  #isRunning = false
  #whenStopped: () => void = () => {}
  /** Of the batch that fills. It must not keep a process alive that has nothing else to do. */
  #lingering: NodeJS.Timeout | undefined
  /** With acks=all the writer requests a producer id for this partition alone. */
  readonly #sequence = new ProducerSequence()
  /** Memory to use again. While there is nothing to send, the garbage collector may have it. */
  #spares: BatchBuilder[] | undefined = []
  #restingSpares: WeakRef<BatchBuilder[]> | undefined

  constructor (router: TopicRouter, options: PartitionWriterOptions) {
    this.#router = router
    this.#options = options
  }

  get isIdle (): boolean {
    return this.#batches.length === 0
  }

  /** Batches that are not answered for, with the one that fills. */
  get count (): number {
    return this.#batches.length
  }

  /** What takes records now; undefined: nothing, until {@link next}. */
  get open (): QueuedBatch<BatchBuilder, BatchResponse> | undefined {
    const last = this.#batches.at(-1)
    return last?.isFull === true ? undefined : last
  }

  get filling (): QueuedBatch<BatchBuilder, BatchResponse> {
    const last = this.#batches.at(-1)
    return last === undefined || last.isFull || this.#isStale(last) ? this.next() : last
  }

  /** Whether the batch has waited so long for a leader that a new message would fail early in it. */
  #isStale ({ deadlineMs }: OpenBatch): boolean {
    if (deadlineMs === undefined || (this.#connection !== undefined && this.#failures === 0)) return false
    return deadlineMs - systemClock.monotonicMs() < this.#router.cluster.timeoutMs * (1 - fillingShare)
  }

  next (): QueuedBatch<BatchBuilder, BatchResponse> {
    this.close()
    this.#spares ??= this.#restingSpares?.deref() ?? []
    const builder = this.#spares.pop() ?? new BatchBuilder(this.#batchBytes())
    builder.reset()
    const batch = openBatch(builder)
    this.#batches.push(batch)
    const { lingerMs, closing } = this.#options
    if (lingerMs === 0 || closing?.aborted === true) setImmediate(() => this.#leave(batch))
    else if (lingerMs < Infinity) this.#lingering = setTimeout(() => this.#leave(batch), lingerMs)
    return batch
  }

  /** Ends the batch that fills: it takes no more. */
  close (): void {
    const last = this.#batches.at(-1)
    if (last === undefined || last.isFull) return
    last.isFull = true
    this.#leave(last)
  }

  /** Sends what has gathered when nothing is under way any more. */
  push (): void {
    const last = this.#batches.at(-1)
    if (last !== undefined) this.#leave(last)
  }

  /** Sends what has gathered, and resolves when all is answered that came until now. */
  async flush (): Promise<void> {
    this.push()
    await Promise.all(this.#batches.map(async ({ response }) => await settled(response)))
  }

  #batchBytes (): number {
    const { topic, batchBytes } = this.#options
    return Math.min(batchBytes, Math.floor((this.#router.get(topic)?.bytesMax ?? Infinity) * usableShare))
  }

  #leave (batch: OpenBatch): void {
    clearTimeout(this.#lingering)
    batch.isDue = true
    batch.deadlineMs ??= systemClock.monotonicMs() + this.#router.cluster.timeoutMs
    if (this.#isRunning) this.#send()
    else if (this.#batches.length > 0) this.#run()
  }

  async #run (): Promise<void> {
    this.#isRunning = true
    for (let isAgain = false; this.#batches.length > 0; isAgain = this.#hasFailed) {
      const deadlineMs = this.#batches[0]!.deadlineMs ??= systemClock.monotonicMs() + this.#router.cluster.timeoutMs
      this.#failures = isAgain ? this.#failures + 1 : 0
      if (isAgain) await sleep(retryDelayMs(this.#failures, deadlineMs))
      this.#hasFailed = false
      try {
        const connecting = this.#connect(isAgain)
        this.#connection = await (isAgain ? beforeDeadline(connecting, deadlineMs, this.#lastFailure) : connecting)
      } catch (error) {
        this.#hasFailed = true
        this.#lastFailure = error
        this.#giveUp(this.#batches.filter(batch => !canRepeat(batch, error, true)), error)
        if (this.#batches.length > 0) publishRetry(error)
        continue
      }
      const { promise: stopped, resolve } = Promise.withResolvers<void>()
      this.#whenStopped = resolve
      this.#send()
      await stopped
      if (this.#hasFailed) this.#handleFailure()
    }
    this.#restingSpares = new WeakRef(this.#spares!)
    this.#spares = undefined
    clearTimeout(this.#lingering)
    this.#isRunning = false
  }

  async #connect (isAgain: boolean): Promise<Connection> {
    const { topic, partition, acks } = this.#options
    if (acks === -1 && this.#sequence.producer === undefined) {
      const producer = await this.#router.cluster.producerIdentity()
      // An attempt that was abandoned at its deadline must not replace the identity that a later one uses.
      this.#sequence.producer ??= producer
    }
    return (await this.#router.leaderOf(topic, partition, isAgain)).connection
  }

  /** Sends what may leave now. */
  #send (): void {
    const connection = this.#connection
    if (connection === undefined) return
    // Without numbers a batch could overtake one that is sent again.
    const most = this.#options.acks === -1 ? inFlightMax : 1
    while (!this.#hasFailed && this.#inFlight < most) {
      const batch = this.#batches[this.#inFlight]
      if (batch === undefined || !(batch.isFull || (batch.isDue && this.#inFlight === 0))) break
      if (connection.isOpen) this.#store(batch, connection)
      else {
        this.#hasFailed = true
        this.#lastFailure = new ConnectionError(connection.address, 'ENDED')
      }
    }
    if (this.#inFlight > 0 || (this.#batches.length > 0 && !this.#hasFailed)) return
    this.#connection = undefined
    this.#whenStopped()
  }

  #store (batch: OpenBatch, connection: Connection): void {
    this.#inFlight++
    batch.isFull = true
    let stored = this.#produce(batch, connection)
    if (this.#failures > 0) {
      // The batches in flight are judged together, so the deadline of the oldest one applies to all.
      const { deadlineMs = Infinity } = this.#batches[0]!
      stored = beforeDeadline(stored, deadlineMs, new ConnectionError(connection.address, 'TIMEOUT'))
    }
    stored.then(baseOffset => {
      this.#failures = 0
      this.#batches.splice(this.#batches.indexOf(batch), 1)
      batch.resolve(baseOffset)
      if (this.#spares!.length < inFlightMax) this.#spares!.push(batch.batch)
      this.#onResponse()
    }, error => {
      this.#hasFailed = true
      batch.failure = this.#lastFailure = error
      batch.mayBeStored ||= mayBeStored(error)
      this.#onResponse()
    })
  }

  #onResponse (): void {
    this.#inFlight--
    this.#send()
  }

  /** Writes to the connection before it first waits, so batches keep their order. */
  async #produce (batch: OpenBatch, connection: Connection): Promise<number> {
    const { topic, partition, acks } = this.#options
    const { batch: builder } = batch
    if (batch.records === undefined) {
      batch.sequence = this.#sequence.next
      batch.records = this.#sequence.stamp(builder, codecFor(builder, this.#options))
      this.#sequence.advance(builder.count)
    }
    const timeoutMs = brokerTimeoutMs(this.#router.cluster.responseTimeoutMs)
    const { onDuplicates } = this.#options
    const options = { topic, partition, acks, timeoutMs, countsDuplicates: onDuplicates !== undefined }
    const { errorCode, errorMessage, baseOffset, recordErrors, duplicateCount = 0 } =
      await produceBatch(connection, options, batch.records) ?? noResponse(acks)
    // It came again, and so late that the partition does not know any more where it is.
    if (errorCode === ErrorCode.DUPLICATE_SEQUENCE_NUMBER) return -1
    batch.badRecord = errorCode === ErrorCode.MESSAGE_TOO_LARGE ? builder.count >> 1 : recordErrors[0]?.batchIndex
    checkTopic(topic, errorCode, errorMessage)
    onDuplicates?.(duplicateCount)
    return baseOffset
  }

  /** Decides after a failure, when nothing is under way. */
  #handleFailure (): void {
    const [first] = this.#batches
    if (first?.failure === undefined) return
    const { failure, badRecord, batch: { count } } = first
    if (canRepeat(first, failure, this.#options.acks === -1)) return publishRetry(failure)
    if (first.mayBeStored || this.#options.stopsAtFailure === true) this.#giveUp([first], failure)
    else if (isForgotten(failure) && !first.hasNewEpoch) {
      first.hasNewEpoch = true
      this.#renumber(true)
    } else if (badRecord !== undefined && count > 1) this.#split(first, Math.min(Math.max(badRecord, 1), count - 1))
    else this.#giveUp([first], failure)
    // The leader itself has refused it, so nobody needs to look for another.
    if (failure instanceof BrokerError) this.#hasFailed = failure.canRetry
  }

  /** @param count  of messages in the first of the two */
  #split (batch: OpenBatch, count: number): void {
    const [first, second] = batch.batch.split(count).map(openBatch) as [OpenBatch, OpenBatch]
    first.isFull = second.isFull = true
    first.deadlineMs = second.deadlineMs = systemClock.monotonicMs() + this.#router.cluster.timeoutMs
    this.#batches.splice(0, 1, first, second)
    this.#sequence.next = batch.sequence
    this.#renumber()
    batch.resolve({ first: first.response, count, second: second.response })
  }

  /** The others go on. @param batches  from the first one on */
  #giveUp (batches: readonly OpenBatch[], failure: unknown): void {
    const [first] = batches
    if (first === undefined) return
    if (first.records !== undefined) this.#sequence.next = first.sequence
    const given = new Set(this.#options.stopsAtFailure === true ? this.#batches : batches)
    for (const batch of given) if (!batch.mayBeStored) batch.reject(failure)
    this.#batches = this.#batches.filter(batch => batch.mayBeStored || !given.has(batch))
    this.#renumber()
  }

  /**
   * Gives new numbers to all batches. Those that may be stored cannot have others, so nobody will know what became of them.
   * @param isNewEpoch  in the next epoch
   */
  #renumber (isNewEpoch = false): void {
    const maybeStored = this.#batches.filter(({ mayBeStored }) => mayBeStored)
    for (const { failure, reject } of maybeStored) reject(this.#unknown(failure))
    this.#batches = this.#batches.filter(({ mayBeStored }) => !mayBeStored)
    for (const batch of this.#batches) batch.records = batch.failure = undefined
    if (isNewEpoch || maybeStored.length > 0) this.#sequence.bumpEpoch()
  }

  #unknown (cause: unknown): RingMQError {
    const { topic, partition } = this.#options
    return new RingMQError(
      'OUTCOME_UNKNOWN',
      `partition ${partition} of topic ${topic} did not confirm the message: it may be stored or not`,
      { cause }
    )
  }
}
