/**
 * Gathers calls into batches, each of which is one request. What is called in one turn of the event loop travels together, and one batch
 * fills while the one before is on its way: so batches grow by themselves as the broker gets busy.
 *
 * ```
 *  calls -> [ filling ] -> [ full ] -> [ full ] -> one request at a time
 * ```
 *
 * In an outage the time that a batch has waited counts against its timeout. Otherwise each would wait for the whole
 * timeout of all batches before it.
 */
import { systemClock } from '../../base/clock.ts'
import { fillingShare, hasTimeToRetry, isRetriable, type Outage } from '../deadlines.ts'

export interface QueuedBatch<Batch, Result> {
  readonly batch: Batch
  readonly response: Promise<Result>
}

/** Takes calls for one partition. Whoever puts something into a batch waits for its answer. */
export interface Accumulator<Batch, Result> {
  readonly isIdle: boolean
  /** What takes calls now. */
  readonly filling: QueuedBatch<Batch, Result>
  /** Begins another batch: the one that fills is full. */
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
  /** Those that have not left yet, the last one fills. Callers bound how much waits here. */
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
    response.catch(() => {}) // its callers hear of it
    const queued = { batch: this.#begin(), response, resolve, deadlineMs: systemClock.monotonicMs() + this.#timeoutMs }
    this.#queue.push(queued)
    this.#stopFilling()
    this.#filling = queued
    if (!this.#isSending) {
      this.#isSending = true
      setImmediate(() => this.#sendNext())
    } else if (this.#timeoutMs < Infinity) {
      this.#fillingTimer = setTimeout(() => this.#stopFilling(), this.#timeoutMs * fillingShare)
    }
    return queued
  }

  #stopFilling (): void {
    clearTimeout(this.#fillingTimer)
    this.#filling = this.#fillingTimer = undefined
  }

  /** @param failure  of the batch before, if that has met an outage */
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

/** The lanes of partitions. Beyond {@link accumulatorsMax} those without work are dropped. */
export class Accumulators<Batch, Result, L extends Accumulator<Batch, Result> = SerialAccumulator<Batch, Result>> {
  readonly #accumulators = new Map<string, Array<L | undefined>>()
  readonly #dropped: () => void
  #count = 0

  /** @param dropped  told when partitions that had a lane may get another */
  constructor (dropped: () => void = () => {}) {
    this.#dropped = dropped
  }

  /** @param topic  its name or its id, but always the same of the two */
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
