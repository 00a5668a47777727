/**
 * The instances of one transactional producer, one after the other: they vanish in the middle of a transaction, fall
 * asleep and wake up when another one has taken their place, or go on beside it.
 */
import { TransactionalProducer, type TransactionalProducerOptions } from './transactional-producer.ts'
import type { SimClient } from './sim-client.ts'

type InstanceOptions = Omit<
  TransactionalProducerOptions,
  'client' | 'version' | 'introduced' | 'mayBeReplaced' | 'committedOne' | 'over'
>

export interface TransactionalIdOptions extends InstanceOptions {
  readonly client: (instance: number) => SimClient
  /** Between two changes of instances, about. */
  readonly changePauseMs: number
  /** See `TransactionsShape.absenceMax`. */
  readonly absenceMax: number
}

const retryMs = 200

export class TransactionalId {
  readonly #options: TransactionalIdOptions
  /** For its own chance. */
  readonly #client: SimClient
  readonly #instances: TransactionalProducer[] = []
  #isCalm = false
  #stopped = false
  /** Transactions, since it is calm. */
  committed = 0

  constructor (options: TransactionalIdOptions) {
    this.#options = options
    this.#client = options.client(0)
  }

  start (): void {
    this.#begin()
    this.#change()
  }

  /** From now on the newest instance stays. */
  calm (): void {
    this.#isCalm = true
    this.committed = 0
    for (const instance of this.#instances.slice(0, -1)) instance.vanish()
    if (this.#instances.at(-1)?.isGone === true) this.#begin()
  }

  stop (): void {
    this.#stopped = true
    for (const instance of this.#instances) instance.stop()
  }

  get isIdle (): boolean {
    return this.#instances.every(({ isIdle }) => isIdle)
  }

  #begin (): void {
    if (this.#stopped) return
    // Two are alive at a time.
    this.#instances.at(-2)?.vanish()
    const client = this.#options.client(this.#instances.length + 1)
    const instance = new TransactionalProducer({
      ...this.#options,
      client,
      version: client.random.next() < 0.5 ? 1 : 2,
      // Who has asked after another one got its identity has taken it from that one. Of two that ask at once, either
      // may be the first.
      introduced: () => {
        for (const one of this.#instances) if (one.introducedMs < instance.requestedMs) one.replace()
      },
      mayBeReplaced: () =>
        this.#instances.some(one =>
          one !== instance && one.requestedMs < Infinity && one.introducedMs > instance.requestedMs
        ),
      committedOne: () => {
        this.committed++
      },
      over: () => {
        if (instance === this.#instances.at(-1)) {
          this.#client.later(retryMs, () => {
            if (instance === this.#instances.at(-1)) this.#begin()
          })
        }
      }
    })
    this.#instances.push(instance)
    instance.start()
  }

  #change (): void {
    const client = this.#client
    const { changePauseMs, timeoutMs, absenceMax } = this.#options
    client.later(changePauseMs * 2 * client.random.next(), () => {
      if (this.#isCalm || this.#stopped) return
      const instance = this.#instances.at(-1)!
      const kind = client.below(3)
      if (kind === 0) instance.vanish()
      else if (kind === 1) instance.sleep(timeoutMs * client.random.next())
      const count = this.#instances.length
      client.later(kind === 2 ? 0 : timeoutMs * absenceMax * client.random.next() ** 2, () => {
        if (this.#instances.length === count) this.#begin()
        this.#change()
      })
    })
  }
}
