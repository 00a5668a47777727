/** A light, steady load on the topic `orders`, which fails if a send does, or if a message is lost or repeated. */
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { RingMQ, type RingMQOptions } from '../../../src/client/index.ts'
import { until } from '../../support/until.ts'

export const service = 'mq-ringmq.default.svc.cluster.local'
const topic = 'orders'
/** One for each broker of the largest cluster. */
const partitions = 5
const pauseMs = 1000
const messagesMax = 10_000

const connect = (options: Partial<RingMQOptions>) => new RingMQ({ brokers: service, timeout: '60s', ...options })

export class Load {
  readonly #client: RingMQ
  /** The acknowledged messages of each partition, whose values count up from 0. */
  readonly #counts = Array.from({ length: partitions }, () => 0)
  #writers: Array<Promise<void>> = []
  #isStopped = false
  #slowestMs = 0

  private constructor (client: RingMQ) {
    this.#client = client
  }

  /** A failed send ends the process. */
  static async start (options: Partial<RingMQOptions> = {}): Promise<Load> {
    const load = new Load(connect(options))
    await load.#client.admin().createTopic({ name: topic, partitions })
    const producer = load.#client.producer()
    load.#writers = load.#counts.map(async (_, partition) => await load.#write(producer, partition))
    await load.goesOn()
    return load
  }

  /** Writes a few messages to each partition. */
  static async once (options: Partial<RingMQOptions> = {}): Promise<Load> {
    const load = await Load.start(options)
    await load.stop()
    return load
  }

  /** Resolves when each partition has acknowledged a message that was sent after this call. */
  async goesOn (): Promise<void> {
    const before = [...this.#counts]
    await until(() => this.#counts.every((count, partition) => count > before[partition]! + 1), 'the load goes on')
  }

  async stop (): Promise<void> {
    this.#isStopped = true
    await Promise.all(this.#writers)
    await this.#client.close()
  }

  /** Reads everything with a new client. @returns a summary, with the slowest send since the last check */
  async check (options: Partial<RingMQOptions> = {}): Promise<string> {
    const [client, counts, read] = [connect(options), [...this.#counts], this.#counts.map(() => 0)]
    const late = setTimeout(() => assert.fail(`the partitions have ${read} of ${counts} messages`), 120_000)
    for await (const { partition, value } of client.reader({ topic, from: 'earliest' })) {
      assert.equal(Number(value), read[partition]!++, `partition ${partition} has each message once, and in order`)
      if (read.every((count, index) => count >= counts[index]!)) break
    }
    clearTimeout(late)
    await client.close()
    const slowestMs = Math.round(this.#slowestMs)
    this.#slowestMs = 0
    return `all ${counts.reduce((sum, count) => sum + count)} messages are there; the slowest send took ${slowestMs} ms`
  }

  async #write (producer: ReturnType<RingMQ['producer']>, partition: number): Promise<void> {
    while (!this.#isStopped && this.#counts[partition]! < messagesMax) {
      const start = performance.now()
      await producer.send({ topic, partition, value: String(this.#counts[partition]) })
      this.#counts[partition]!++
      this.#slowestMs = Math.max(this.#slowestMs, performance.now() - start)
      await sleep(pauseMs)
    }
  }
}
