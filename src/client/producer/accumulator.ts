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

export interface Load<Batch, Answer> {
  readonly batch: Batch
  readonly answered: Promise<Answer>
}

/** Takes calls for one partition. Whoever puts something into a batch waits for its answer. */
export interface BatchLane<Batch, Answer> {
  readonly isIdle: boolean
  /** What takes calls now. */
  readonly filling: Load<Batch, Answer>
  /** Begins another batch: the one that fills is full. */
  next(): Load<Batch, Answer>
}

interface OpenLoad<Batch, Answer> extends Load<Batch, Answer> {
  readonly resolve: (answer: Promise<Answer>) => void
  readonly deadlineMs: number
}

type Send<Batch, Answer> = (batch: Batch, outage: Outage | undefined) => Promise<Answer>

export class Lane<Batch, Answer> implements BatchLane<Batch, Answer> {
  readonly #begin: () => Batch
  readonly #send: Send<Batch, Answer>
  readonly #timeoutMs: number
  /** Those that have not left yet, the last one fills. Callers bound how much waits here. */
  readonly #loads: Array<OpenLoad<Batch, Answer>> = []
  #isSending = false
  #filling: Load<Batch, Answer> | undefined
  #fillingTimer: NodeJS.Timeout | undefined

  constructor (begin: () => Batch, send: Send<Batch, Answer>, timeoutMs = Infinity) {
    this.#timeoutMs = timeoutMs
    this.#begin = begin
    this.#send = send
  }

  get isIdle (): boolean {
    return !this.#isSending
  }

  get filling (): Load<Batch, Answer> {
    return this.#filling ?? this.next()
  }

  next (): Load<Batch, Answer> {
    const { promise: answered, resolve } = Promise.withResolvers<Answer>()
    answered.catch(() => {}) // its callers hear of it
    const load = { batch: this.#begin(), answered, resolve, deadlineMs: systemClock.monotonicMs() + this.#timeoutMs }
    this.#loads.push(load)
    this.#stopFilling()
    this.#filling = load
    if (!this.#isSending) {
      this.#isSending = true
      setImmediate(() => this.#sendNext())
    } else if (this.#timeoutMs < Infinity) {
      this.#fillingTimer = setTimeout(() => this.#stopFilling(), this.#timeoutMs * fillingShare)
    }
    return load
  }

  #stopFilling (): void {
    clearTimeout(this.#fillingTimer)
    this.#filling = this.#fillingTimer = undefined
  }

  /** @param failure  of the batch before, if that has met an outage */
  #sendNext (failure?: unknown): void {
    const load = this.#loads.shift()
    if (load === undefined) {
      this.#isSending = false
      return
    }
    if (load === this.#filling) this.#stopFilling()
    const outage = failure === undefined ? undefined : { failure, deadlineMs: load.deadlineMs }
    const isExpired = outage !== undefined && !hasTimeToRetry(outage.deadlineMs)
    const answer = isExpired ? Promise.reject(failure) : this.#send(load.batch, outage)
    load.resolve(answer)
    answer.then(() => this.#sendNext(), error => this.#sendNext(isRetriable(error) ? error : undefined))
  }
}

const lanesMax = 10_000

/** The lanes of partitions. Beyond {@link lanesMax} those without work are dropped. */
export class Lanes<Batch, Answer, L extends BatchLane<Batch, Answer> = Lane<Batch, Answer>> {
  readonly #lanes = new Map<string, Array<L | undefined>>()
  readonly #dropped: () => void
  #count = 0

  /** @param dropped  told when partitions that had a lane may get another */
  constructor (dropped: () => void = () => {}) {
    this.#dropped = dropped
  }

  /** @param topic  its name or its id, but always the same of the two */
  get (topic: string, partition: number): L | undefined {
    return this.#lanes.get(topic)?.[partition]
  }

  add (topic: string, partition: number, lane: L): L {
    if (this.#count >= lanesMax) this.#dropIdle()
    const lanes = this.#lanes.get(topic) ?? []
    this.#lanes.set(topic, lanes)
    this.#count++
    lanes[partition] = lane
    return lane
  }

  get all (): L[] {
    return [...this.#lanes.values()].flatMap(lanes => lanes.filter(lane => lane !== undefined))
  }

  #dropIdle (): void {
    this.#count = 0
    for (const [topic, lanes] of this.#lanes) {
      const busy = lanes.map(lane => lane?.isIdle === true ? undefined : lane)
      const count = busy.filter(lane => lane !== undefined).length
      this.#count += count
      if (count === 0) this.#lanes.delete(topic)
      else this.#lanes.set(topic, busy)
    }
    this.#dropped()
  }
}
