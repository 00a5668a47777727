/** A broker of the bench `addresses`: it gives each run an empty topic, and tells what the run cost it. */
import { setTimeout as sleep } from 'node:timers/promises'
import { until } from '../../test/support/until.ts'
import { countedAfterMs, countersOf, metricsOf } from '../../test/support/programs/broker-metrics.ts'
import { Checksum, type Measurement } from '../harness.ts'
import { Client } from '../../test/support/wire/client.ts'
import { observe } from '../loads/observe.ts'
import type { ClientLoad } from '../peers/clients.ts'
import { runLoad } from '../raw-loader.ts'
import { dataFolder, startRingmq, type Subject } from '../../test/support/programs/subjects.ts'
import type { Producer } from './producers.ts'

export interface Variant {
  readonly threads: number
  readonly addresses: boolean
}

export interface Run extends Measurement {
  /** The broker's CPU time to the nanosecond: the ticks of `cpu` are too coarse for short runs. */
  readonly ranSeconds: number
  /** Messages of each partition. */
  readonly held: readonly number[]
  readonly produceRequests: number
  /** Messages between threads. */
  readonly ringMessages: number
  readonly partitionMoves: number
}

export const partitions = 8
export const valueBytes = 1024

export class Broker {
  readonly #subject: Subject
  readonly #threads: number
  #topicCount = 0

  private constructor (subject: Subject, threads: number) {
    this.#subject = subject
    this.#threads = threads
  }

  static async start ({ threads, addresses }: Variant): Promise<Broker> {
    const broker = new Broker(
      await startRingmq({
        flush: 'os',
        threads,
        threadAddresses: addresses,
        flags: ['--thread-placement', 'spread'],
        dataDir: dataFolder(`ringmq-${threads}-${addresses}`)
      }),
      threads
    )
    await broker.#createTopic()
    return broker
  }

  async stop (): Promise<void> {
    await this.#subject.stop()
  }

  /**
   * Clients with large batches send too few requests to get the broker's code compiled, so many small requests come
   * first.
   */
  async warm (producers: readonly Producer[]): Promise<void> {
    const { port, server } = this.#subject
    await runLoad({
      load: 'produce',
      port,
      serverPid: server.pid,
      topic: this.#topic,
      keepTopic: true,
      partitions,
      valueBytes,
      recordsPerBatch: 4,
      connections: 8,
      inFlight: 2,
      warmupRequests: 0,
      requests: 50_000,
      secondsMax: 10
    })
    await this.#replaceTopic()
    for (const producer of producers) {
      await producer.produce(this.#load(producer.messages / 2))
      await this.#replaceTopic()
    }
  }

  /** @throws when the client fails, or when the topic does not hold exactly the messages that were sent */
  async measure (producer: Producer, messages: number): Promise<Run> {
    const before = await countersOf(this.#subject)
    let seconds = 0
    const { cpu, ranSeconds } = await observe(this.#subject.server.pid, async () => {
      seconds = await producer.produce(this.#load(messages))
    })
    if (this.#threads > 1) await sleep(countedAfterMs)
    const after = await countersOf(this.#subject)
    const held = await this.#ask(async client => await client.offsets(this.#topic, partitions, -1))
    const heldSum = held.reduce((sum, count) => sum + count)
    if (heldSum !== messages) {
      throw new Error(
        `${producer.name} sent ${messages} messages, but the partitions hold ${held.join(' + ')} = ${heldSum}`
      )
    }
    await this.#replaceTopic()
    const grown = (name: string): number => after(name) - before(name)
    return {
      messages,
      bytes: messages * valueBytes,
      seconds,
      cpu,
      ranSeconds,
      checksum: new Checksum().add(heldSum).toString(),
      held,
      produceRequests: grown('produce_seconds_count'),
      ringMessages: grown('ring_messages_total'),
      partitionMoves: grown('partition_moves_total')
    }
  }

  get #topic (): string {
    return `addresses-${this.#topicCount}`
  }

  #load (messages: number): ClientLoad {
    return { subject: this.#subject, topic: this.#topic, partitions, messages, valueBytes }
  }

  /** The next topic is created now, so that the metrics have counted this work before the broker's next turn. */
  async #replaceTopic (): Promise<void> {
    await this.#deleteTopic()
    await this.#createTopic()
  }

  /** @throws when the threads do not get equal shares of it: the brokers could not be compared */
  async #createTopic (): Promise<void> {
    this.#topicCount++
    await this.#ask(async client => await client.createTopic(this.#topic, partitions))
    const shares = (await metricsOf(this.#subject))('thread_partitions').filter(count => count > 0)
    if (shares.length !== this.#threads || shares.some(count => count !== shares[0])) {
      throw new Error(`the threads have ${shares.join(' + ')} partitions`)
    }
  }

  /** Waits until its partitions have stopped, so that the next run does not pay for that. */
  async #deleteTopic (): Promise<void> {
    await this.#ask(async client => await client.deleteTopic(this.#topic))
    await until(
      async () => (await countersOf(this.#subject))('partitions') === 0,
      `the partitions of ${this.#topic} have stopped`
    )
  }

  async #ask<Response> (request: (client: Client) => Promise<Response>): Promise<Response> {
    const client = await Client.connect(this.#subject.port)
    return await request(client).finally(() => client.close())
  }
}
