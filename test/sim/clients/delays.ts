/** A topic with delayed and half messages in one cluster, and all its clients. */
import type { Invariant } from '../invariant.ts'
import type { DelaysShape } from '../swarm.ts'
import { DelayedOperator } from './delayed-operator.ts'
import { DelayedMessages } from './delayed-messages.ts'
import { DelayedProducer } from './delayed-producer.ts'
import { DelayedReader } from './delayed-reader.ts'
import type { OnBatch } from './fetched.ts'
import { HalfMessages } from './half-messages.ts'
import type { Ledger } from './ledger.ts'
import type { SimClient } from './sim-client.ts'

export interface DelaysOptions {
  readonly shape: DelaysShape
  /** Of the cluster. */
  readonly name: string
  readonly client: (role: string) => SimClient
  readonly ledger: Ledger
  readonly onBatch: OnBatch
  readonly tell: (what: (invariant: Invariant) => void) => void
}

export class Delays {
  readonly #producers: readonly DelayedProducer[]
  readonly #requesters: readonly DelayedOperator[]
  readonly #halves: readonly HalfMessages[]
  readonly #readers: readonly DelayedReader[]

  constructor (
    { shape: { partitions, producers, requesters, pauseMs, retention }, name, client, ...others }: DelaysOptions
  ) {
    const messages = new DelayedMessages(name, partitions, retention !== undefined)
    this.#producers = producers.map((idempotent, i) =>
      new DelayedProducer({
        ...others,
        client: client(`delayer-${i}`),
        messages,
        partition: i % partitions,
        idempotent,
        pauseMs
      })
    )
    this.#requesters = Array.from(
      { length: requesters },
      (_, i) => new DelayedOperator({ ...others, client: client(`asker-${i}`), messages, partitions, pauseMs })
    )
    this.#halves = Array.from({ length: partitions }, (_, partition) => new HalfMessages({
      ...others,
      client: client(`half-${partition}`),
      poller: client(`half-poller-${partition}`),
      messages,
      partition,
      pauseMs
    }))
    this.#readers = this.#halves.map(({ all: halves }, partition) =>
      new DelayedReader({
        ...others,
        client: client(`delayed-reader-${partition}`),
        messages,
        halves,
        partition,
        pauseMs
      })
    )
  }

  start (): void {
    for (const one of [...this.#producers, ...this.#requesters, ...this.#halves, ...this.#readers]) one.start()
  }

  /** All faults are over. */
  probe (): void {
    for (const producer of this.#producers) producer.acknowledged = 0
  }

  /** Since then. */
  get takesWrites (): boolean {
    return this.#producers.every(({ acknowledged }) => acknowledged > 0)
  }

  stop (): void {
    for (const one of [...this.#producers, ...this.#requesters, ...this.#halves]) one.stop()
  }

  get isIdle (): boolean {
    return this.#producers.every(({ inFlight }) => inFlight === 0) &&
      [...this.#requesters, ...this.#halves].every(({ isIdle }) => isIdle)
  }

  readAll (): void {
    for (const reader of this.#readers) reader.finish()
  }

  get isRead (): boolean {
    return this.#readers.every(({ isDone }) => isDone)
  }
}
