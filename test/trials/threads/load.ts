/** The clients of one round. All have default settings, and together they treat all partitions alike. */
import type { RingMQ } from '../../../src/client/index.ts'
import { Kafka, logLevel, Partitioners } from '../../support/kafkajs.ts'
import type { SecurityFolder } from '../../security/kit.ts'
import type { Ledger, Recipient } from './ledger.ts'

export const topic = 'events'
export const partitions = 256
const tube = 'work'
/** A producer of the SDK writes to this many neighbouring partitions, and a transaction to a quarter as many. */
const span = 64
/** The SDK's producers take turns, so that the broker's memory does not depend on how much waits for it. */
const sendsInFlight = 3
/** How often each client sends. */
const waves = 2
const delayMs = 1000

export interface LoadOptions {
  readonly sdk: typeof import('../../../src/client/index.ts') & typeof import('../../../src/jobs/index.ts')
  readonly address: string
  /** Undefined without TLS. */
  readonly security: SecurityFolder | undefined
  readonly messages: Ledger
  readonly jobs: Ledger
}

const range = (count: number): number[] => Array.from({ length: count }, (_, index) => index)
const block = (index: number, count: number): number[] => range(count).map(at => (index * count + at) % partitions)

async function together (count: number, work: (index: number) => Promise<unknown>): Promise<void> {
  await Promise.all(range(count).map(work))
}

export class Load {
  /** What has reached the `onError` of consumers and workers, or ended them. */
  readonly errors: string[] = []
  readonly #options: LoadOptions
  readonly #closers: Array<() => Promise<void>> = []
  readonly #onError = (error: unknown): unknown => this.errors.push(String(error))

  constructor (options: LoadOptions) {
    this.#options = options
  }

  /** Returns a new client, which stays connected until {@link close}. */
  client (): RingMQ {
    const { sdk, address, security } = this.#options
    const client = new sdk.RingMQ({ brokers: address, ...security?.login() })
    this.#closers.push(async () => await client.close())
    return client
  }

  /** Closes the clients so far. */
  async close (): Promise<void> {
    await Promise.all(this.#closers.splice(0).map(async close => await close()))
  }

  consume (group: string, members: number, recipient: Recipient): void {
    for (let member = 0; member < members; member++) {
      this.client().consumer({ group, topics: [topic], onError: this.#onError }).run(messages => {
        // The timestamp of a delayed message is the time of its delivery, however far the group lags.
        for (const { value, timestamp } of messages) recipient.receive(value!, Math.min(timestamp, Date.now()))
      }).catch(this.#onError)
    }
  }

  work (workers: number, recipient: Recipient): void {
    const { Task } = this.#options.sdk
    const handler = (value: string): void => recipient.receive(Buffer.from(value), Date.now())
    for (let worker = 0; worker < workers; worker++) {
      new Task<string>(this.client().jobs(), { topic: tube, handler, concurrency: 4, onError: this.#onError }).start()
    }
  }

  async produce (count: number, bytes: number): Promise<void> {
    const producers = range(count).map(() => this.client().producer())
    await together(sendsInFlight, async first => {
      for (let turn = first; turn < count * waves; turn += sendsInFlight) {
        const index = turn % count
        await producers[index]!.sendBatch(this.#messages(`sdk-${index}`, block(index, span), { bytes }))
      }
    })
  }

  async produceWithKafkajs (count: number): Promise<void> {
    const { address, security } = this.#options
    const login = security?.login()
    const kafka = new Kafka({
      brokers: [address],
      logLevel: logLevel.NOTHING,
      // The default of one second would be a test of this machine's speed.
      connectionTimeout: 30_000,
      // So would its five retries: it cannot connect while any topic, even a new internal one, has no leader yet.
      retry: { retries: 100, maxRetryTime: 2000 },
      ...login && { ssl: login.tls, sasl: { ...login.sasl, mechanism: 'scram-sha-256' } }
    })
    await together(count, async index => {
      const producer = kafka.producer({ idempotent: true, createPartitioner: Partitioners.DefaultPartitioner })
      this.#closers.push(async () => await producer.disconnect())
      await producer.connect()
      for (let wave = 0; wave < waves; wave++) {
        await producer.send({ topic, messages: this.#messages(`kafkajs-${index}`, range(partitions)) })
      }
    })
  }

  /** Every third transaction is aborted, after its messages have been stored. */
  async transact (count: number): Promise<void> {
    const abort = new Error('aborted on purpose')
    await together(count, async index => {
      const transactionalId = `transactions-${index}`
      const producer = this.client().producer({ transactionalId })
      for (let wave = 0; wave < waves; wave++) {
        const isAborted = (index + wave) % 3 === 0
        const messages = this.#messages(transactionalId, block(index, span / 4), { isAborted })
        await producer.transaction(async transaction => {
          await Promise.all(messages.map(async message => await transaction.send(message)))
          if (isAborted) throw abort
        }).catch((error: unknown) => {
          if (error !== abort) throw error
        })
      }
    })
  }

  /** Sends one delayed message to each partition. */
  async delay (): Promise<void> {
    const producer = this.client().delayedProducer()
    await together(partitions / span, async first => {
      for (const partition of block(first, span)) {
        const dueMs = Date.now() + delayMs
        const [message] = this.#messages('delayed', [partition], { dueMs })
        await producer.produceDelayedAt(message!, new Date(dueMs))
      }
    })
  }

  /** Every second job is delayed. Workers keep no order, so each job is a stream of its own. */
  async putJobs (clients: number): Promise<void> {
    const { sdk, jobs } = this.#options
    await together(clients, async () => {
      const task = new sdk.Task<string>(this.client().jobs(), { topic: tube })
      for (let wave = 0; wave < waves; wave++) {
        await together(16, async index => {
          const waitMs = index % 2 * delayMs
          const value = jobs.next(`job-${jobs.owed}`, { dueMs: Date.now() + waitMs })
          await task.put(String(value), { delay: `${waitMs}ms` })
        })
      }
    })
  }

  #messages (sender: string, targets: readonly number[], options?: Parameters<Ledger['next']>[1]) {
    const { messages } = this.#options
    return targets.map(partition => ({ topic, partition, value: messages.next(`${sender}/${partition}`, options) }))
  }
}
