/**
 * Accumulates calls into batches, and sends one request per batch. Calls in the same turn of the event loop share a
 * batch, and the next batch fills while the previous one is in flight. So batches grow as the broker gets busier.
 *
 * ```
 *  calls -> [ filling ] -> [ full ] -> [ full ] -> one request at a time
 * ```
 *
 * During an outage, a batch's time in the queue counts against its timeout. Otherwise each batch would wait for the
 * full timeouts of all batches before it.
 */
import { systemClock } from '../../base/clock.ts'
import { realTimers } from '../../base/host/real-timers.ts'
import { fillingShare, hasTimeToRetry, isRetriable, type Outage } from '../deadlines.ts'

export interface QueuedBatch<Batch, Result> {
  readonly batch: Batch
  readonly response: Promise<Result>
  /** The value of `response`, if it is known already. It saves the caller an `await`. */
  readonly result?: Result | undefined
}

/** Accumulates the calls for one partition. A caller adds to a batch, and then awaits that batch's response. */
export interface Accumulator<Batch, Result> {
  readonly isIdle: boolean
  /** The batch that callers currently add to. */
  readonly filling: QueuedBatch<Batch, Result>
  /** Starts a new batch because the current one is full. */
  next(): QueuedBatch<Batch, Result>
}

interface UnsentBatch<Batch, Result> extends QueuedBatch<Batch, Result> {
  readonly resolve: (response: Promise<Result>) => void
  readonly deadlineMs: number
}

type Send<Batch, Result> = (batch: Batch, outage: Outage | undefined) => Promise<Result>

export class SerialAccumulator<Batch, Result> implements Accumulator<Batch, Result> {
  readonly #begin: () => Batch
  readonly #send: Send<Batch, Result>
  readonly #timeoutMs: number
  /** The unsent batches, of which the last may still be filling. Callers bound how much is queued here. */
  readonly #queue: Array<UnsentBatch<Batch, Result>> = []
  #isSending = false
  #filling: QueuedBatch<Batch, Result> | undefined
  #fillingTimer: NodeJS.Timeout | undefined

  constructor (begin: () => Batch, send: Send<Batch, Result>, timeoutMs = Infinity) {
    this.#timeoutMs = timeoutMs
    this.#begin = begin
    this.#send = send
  }

  get isIdle (): boolean {
    return !this.#isSending
  }

  get filling (): QueuedBatch<Batch, Result> {
    return this.#filling ?? this.next()
  }

  next (): QueuedBatch<Batch, Result> {
    const { promise: response, resolve } = Promise.withResolvers<Result>()
    response.catch(() => {}) // the batch's callers handle the error
    const queued = { batch: this.#begin(), response, resolve, deadlineMs: systemClock.monotonicMs() + this.#timeoutMs }
    this.#queue.push(queued)
    this.#stopFilling()
    this.#filling = queued
    if (!this.#isSending) {
      this.#isSending = true
      realTimers.setImmediate(() => this.#sendNext())
    } else if (this.#timeoutMs < Infinity) {
      this.#fillingTimer = realTimers.setTimeout(() => this.#stopFilling(), this.#timeoutMs * fillingShare)
    }
    return queued
  }

  #stopFilling (): void {
    realTimers.clearTimeout(this.#fillingTimer)
    this.#filling = this.#fillingTimer = undefined
  }

  /** Sends the next queued batch. `failure` is the previous batch's error, if an outage made it fail. */
  #sendNext (failure?: unknown): void {
    const queued = this.#queue.shift()
    if (queued === undefined) {
      this.#isSending = false
      return
    }
    if (queued === this.#filling) this.#stopFilling()
    const outage = failure === undefined ? undefined : { failure, deadlineMs: queued.deadlineMs }
    const isExpired = outage !== undefined && !hasTimeToRetry(outage.deadlineMs)
    const response = isExpired ? Promise.reject(failure) : this.#send(queued.batch, outage)
    queued.resolve(response)
    response.then(() => this.#sendNext(), error => this.#sendNext(isRetriable(error) ? error : undefined))
  }
}

const accumulatorsMax = 10_000

/**
 * The accumulators by topic and partition. When there are {@link accumulatorsMax} of them, the idle ones are dropped.
 */
export class Accumulators<Batch, Result, L extends Accumulator<Batch, Result> = SerialAccumulator<Batch, Result>> {
  readonly #accumulators = new Map<string, Array<L | undefined>>()
  readonly #dropped: () => void
  #count = 0

  /** @param dropped  called after idle accumulators are evicted, which loses state such as sequence numbers */
  constructor (dropped: () => void = () => {}) {
    this.#dropped = dropped
  }

  /** @param topic  the topic's name or id; a caller must use one of the two consistently */
  get (topic: string, partition: number): L | undefined {
    return this.#accumulators.get(topic)?.[partition]
  }

  add (topic: string, partition: number, accumulator: L): L {
    if (this.#count >= accumulatorsMax) this.#dropIdle()
    const accumulators = this.#accumulators.get(topic) ?? []
    this.#accumulators.set(topic, accumulators)
    this.#count++
    accumulators[partition] = accumulator
    return accumulator
  }

  get all (): L[] {
    return [...this.#accumulators.values()].flatMap(accumulators =>
      accumulators.filter(accumulator => accumulator !== undefined)
    )
  }

  #dropIdle (): void {
    this.#count = 0
    for (const [topic, accumulators] of this.#accumulators) {
      const busy = accumulators.map(accumulator => accumulator?.isIdle === true ? undefined : accumulator)
      const count = busy.filter(accumulator => accumulator !== undefined).length
      this.#count += count
      if (count === 0) this.#accumulators.delete(topic)
      else this.#accumulators.set(topic, busy)
    }
    this.#dropped()
  }
}
