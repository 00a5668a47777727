/** Sends the messages of races by headers, alone or in transactions, and remembers where they were stored. */
import { setTimeout as pause } from 'node:timers/promises'
import { type MessageToSend, type Producer, RingMQ, RingMQError, type SentMessage } from '../../../../src/index.ts'
import type { Sent } from './race-reading.ts'
import type { Stage } from './stage.ts'

interface Queued {
  readonly number: number
  readonly resolve: (isStored: boolean) => void
}

const transactionalIds = ['races-1', 'races-2', 'races-3']
/** How long a transaction stays open after its messages are stored. */
const openMsMax = 40
const latencyMsMax = 1000
const abortsEvery = 4
const meantAbort = new Error('this transaction is meant to abort')

export class RaceSender implements AsyncDisposable {
  readonly sent: Sent[] = []
  /** For each partition, the numbers of its messages by their offsets. */
  readonly acknowledged = new Map<number, Map<number, number>>()
  /** The keys of messages whose calls have failed, so that their places in the log are unknown. */
  readonly uncertainKeys = new Set<string>()
  inTransactions = 0
  /** A moving average of the time that it takes to store a message. */
  latencyMs = 0
  readonly #stage: Stage
  readonly #topic: string
  readonly #client: RingMQ
  readonly #plain: readonly Producer[]
  readonly #transacting: Promise<unknown>
  readonly #queued: Queued[] = []
  #isEnding = false

  constructor (stage: Stage, topic: string) {
    this.#stage = stage
    this.#topic = topic
    const client = this.#client = new RingMQ({ brokers: stage.cluster.addresses })
    this.#plain = [client.producer(), client.producer({ compression: 'lz4', compressionThreshold: 0 })]
    this.#transacting = Promise.all(
      transactionalIds.map(async transactionalId => await this.#transact(client.producer({ transactionalId })))
    )
    this.#transacting.catch(() => {}) // `end` tells
  }

  /** Resolves when the message is stored, which in a transaction is before the commit, or when that has failed. */
  async send (message: Omit<Sent, 'sentMs'>, isInTransaction: boolean): Promise<boolean> {
    const number = this.sent.push({ ...message, sentMs: Date.now() }) - 1
    if (isInTransaction) return await new Promise(resolve => this.#queued.push({ number, resolve }))
    return await this.#note(number, this.#plain[number % 2]!.send(this.#recordOf(number)))
  }

  /** Resolves when the last transaction has ended. */
  async end (): Promise<void> {
    this.#isEnding = true
    await this.#transacting
  }

  async [Symbol.asyncDispose] (): Promise<void> {
    await this.end().catch(() => {})
    await this.#client.close()
  }

  async #transact (producer: Producer): Promise<void> {
    while (!this.#isEnding) {
      await pause(5)
      const queued = this.#queued.splice(0)
      if (queued.length === 0) continue
      this.inTransactions += queued.length
      // The log says whether the transaction has committed, so a failure leaves nothing uncertain.
      await producer.transaction(async transaction => {
        await Promise.all(queued.map(async ({ number, resolve }) => {
          resolve(await this.#note(number, transaction.send(this.#recordOf(number))))
        }))
        await pause(this.#stage.below(openMsMax))
        if (this.#stage.below(abortsEvery) === 0) throw meantAbort
      }).catch((error: unknown) => {
        if (error !== meantAbort && !(error instanceof RingMQError && error.canRetry)) throw error
      }).finally(() => {
        for (const { resolve } of queued) resolve(false)
      })
    }
  }

  async #note (number: number, sending: Promise<SentMessage>): Promise<boolean> {
    try {
      const { partition, offset } = await sending
      this.latencyMs += (Math.min(latencyMsMax, Date.now() - this.sent[number]!.sentMs) - this.latencyMs) / 100
      if (!this.acknowledged.has(partition)) this.acknowledged.set(partition, new Map())
      this.acknowledged.get(partition)!.set(offset, number)
      return true
    } catch (error) {
      if (!(error instanceof RingMQError && error.canRetry)) throw error
      this.uncertainKeys.add(this.sent[number]!.key)
      return false
    }
  }

  #recordOf (number: number): MessageToSend {
    const { key, sentMs, delayMs, holdMs, claim, signal, isSilent = false } = this.sent[number]!
    const headers: Record<string, string> = {}
    if (holdMs !== undefined) {
      headers['ringmq-delay-hold-ms'] = String(holdMs)
      headers['ringmq-delay-ms'] = String(delayMs ?? 0)
    } else if (delayMs !== undefined) headers['ringmq-deliver-at'] = String(sentMs + delayMs)
    for (const name of [claim, signal]) if (name !== undefined) headers[`ringmq-delay-${name}`] = key
    return { topic: this.#topic, key, value: isSilent ? null : String(number), headers }
  }
}
