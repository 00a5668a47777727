/** The public client class. This module stays small, because the first call loads the implementation. */
import { formatAddress } from '../base/address.ts'
import { BoundedMap } from '../base/collections/bounded.ts'
import { nextTurn } from '../base/host/real-timers.ts'
import { recogniseCopies } from '../base/host/copies.ts'
import { ClientQueue } from '../jobs/client-queue.ts'
import type { JobQueue } from '../jobs/job-queue.ts'
import { Admin } from './admin/admin.ts'
import { type Bytes, requireKnownOptions } from './arguments.ts'
import { clusterAt, type RingMQOptions } from './cluster/cluster-options.ts'
import type { Cluster, ClusterOptions } from './cluster/cluster.ts'
import { Consumer } from './consumer/consumer.ts'
import type { ConsumerOptions, TransactionalConsumerOptions } from './consumer/consumer-options.ts'
import type { RequiredDeserializers } from './consumer/deserializers.ts'
import { GroupConsumer } from './consumer/group-consumer.ts'
import { type CloseOptions, Runs } from './runs.ts'
import { DelayedProducer, type DelayedProducerOptions } from './delayed/delayed-producer.ts'
import { RingMQError } from './errors/error.ts'
import { LazyParts } from './producer/lazy-parts.ts'
import type { OpenClient } from './open-client.ts'
import { OrderedProducer, type OrderedProducerOptions, orderedOptions } from './ordered/ordered-producer.ts'
import type { OrderedWriter } from './ordered/ordered-writer.ts'
import { Producer } from './producer/producer.ts'
import { type ProducerOptions, producerSettings, settingsText } from './producer/producer-options.ts'
import { Reader, type ReaderOptions } from './reader/reader.ts'
import { DeadLetters, type DeadLettersOptions } from './retries/dead-letters.ts'
import { RetryingConsumer, type RetryingConsumerOptions } from './retries/retrying-consumer.ts'
import { type TransactionOptions, TransactionProducer } from './half/transaction-producer.ts'
import { ShareConsumer, type ShareConsumerOptions } from './share/share-consumer.ts'
import { refuseSurplusArguments } from './surplus-arguments.ts'
import { Table, type TableOptions } from './table/table.ts'
import { TransactionalConsumer } from './transactions/transactional-consumer.ts'

/**
 * The maximum number of producers in each cache. A program should use few producers anyway, because the cluster
 * remembers each producer id for days.
 */
const producersMax = 1000

/**
 * A client of a RingMQ cluster. It connects on its first call, and keeps the process alive until it is closed.
 *
 * @example
 * await using client = new RingMQ({ brokers: ['127.0.0.1:9092'] })
 * await client.producer().send({ topic: 'orders', value: 'hello' })
 */
export class RingMQ {
  #cluster: ClusterOptions | Cluster
  readonly #delayedProducer = new DelayedProducer(new LazyParts(async () => (await this.#open()).delayed))
  /** The cached producers, oldest first, keyed by transactional id or else by their settings. */
  readonly #producers = new BoundedMap<string, { readonly producer: Producer, readonly settings: string }>(producersMax)
  /** The cached ordered producers, oldest first, keyed by their settings. */
  readonly #orderedProducers = new BoundedMap<string, OrderedProducer>(producersMax)
  #jobs: ClientQueue | undefined
  #opened: Promise<OpenClient> | undefined
  /**
   * Calls can be made while the client's implementation is still loading. This promise resolves once all such calls
   * have started, so that `close` can wait for them too.
   */
  #admitted: Promise<unknown> | undefined
  readonly #runs: Runs = new Runs('client', undefined, {
    drain: async () => {
      await this.#admitted
      await this.#runs.finishHandlers()
      await this.#jobs?.stop()
      await (await this.#opened)?.admission.close()
    },
    release: async () => {
      await this.#jobs?.stop(0)
      const opened = await this.#opened
      opened?.admission.close() // not awaited: after a timeout, calls fail when their connections close
      opened?.router.cluster.close()
    }
  })

  /** @throws RingMQError  INVALID_ARGUMENT */
  constructor (options: RingMQOptions) {
    this.#cluster = clusterAt(options)
  }

  /** Returns a client that uses an existing pool of connections, and closes it in the end. @internal */
  static on (cluster: Cluster): RingMQ {
    const client = new RingMQ({ brokers: formatAddress(cluster.address) })
    client.#cluster = cluster
    return client
  }

  /**
   * Returns the API for managing topics and consumer groups.
   * @example await client.admin().ensureTopic({ name: 'orders', partitions: 3, replicas: 3 })
   */
  admin (): Admin {
    return new Admin(this.#open)
  }

  /** Returns the API for delayed messages and schedules. Without options, every call returns the same instance. */
  delayedProducer<Key = Bytes, Value = Bytes> (
    options?: DelayedProducerOptions<Key, Value>
  ): DelayedProducer<Key, Value> {
    requireKnownOptions(options, ['serializers', 'onOutcome'])
    return this.#delayedProducer.withOptions(options)
  }

  /**
   * Creates a producer whose messages are delivered if and only if an external transaction commits, such as one in a
   * database. Until the client is closed, the producer also serves the broker's checks for overdue transactions of its
   * group.
   *
   * @example
   * const producer = client.halfMessageProducer({ group: 'shop', topics: ['orders'], listener })
   * await producer.sendTransactional({ topic: 'orders', value: 'paid' })
   */
  halfMessageProducer (options: TransactionOptions): TransactionProducer {
    return new TransactionProducer(options, async () => (await this.#open()).transactions)
  }

  /** @prefer halfMessageProducer */
  transactionProducer (options: TransactionOptions): TransactionProducer {
    return this.halfMessageProducer(options)
  }

  /**
   * Returns a producer that sends messages to any topic, individually or in transactions. Calls with the same options
   * share one producer.
   *
   * @example
   * const producer = client.producer()
   * await producer.send({ topic: 'orders', key: 'anna', value: 'a lamp' })
   * @throws RingMQError  INVALID_ARGUMENT
   */
  producer<Key = Bytes, Value = Bytes> (options?: ProducerOptions<Key, Value>): Producer<Key, Value> {
    const settings = producerSettings(options)
    const text = settingsText(settings)
    const name = settings.transactionalId ?? text
    const known = this.#producers.get(name)
    if (known !== undefined) {
      if (known.settings !== text) {
        throw new RingMQError(
          'INVALID_ARGUMENT',
          `this client has a producer with the transactional id ${
            JSON.stringify(name)
          } and other options: ${known.settings}`
        )
      }
      return known.producer.serializing(options)
    }
    const producer = new Producer(settings, new LazyParts(async () => (await this.#open()).produce(settings)))
    this.#producers.set(name, { producer, settings: text })
    return producer.serializing(options)
  }

  /**
   * Returns a producer whose messages stay in order within their message group. Calls with the same options share one
   * producer.
   *
   * @example await client.orderedProducer().send({ topic: 'orders', messageGroup: 'anna', value: 'paid' })
   * @throws RingMQError  INVALID_ARGUMENT
   */
  orderedProducer<Key = Bytes, Value = Bytes> (
    options?: OrderedProducerOptions<Key, Value>
  ): OrderedProducer<Key, Value> {
    const settings = producerSettings(orderedOptions(options))
    const name = settingsText(settings)
    const load = async (): Promise<OrderedWriter> => (await this.#open()).produceOrdered(settings)
    const producer = this.#orderedProducers.get(name) ?? new OrderedProducer(new LazyParts(load))
    this.#orderedProducers.set(name, producer)
    return producer.serializing(options?.serializers)
  }

  /**
   * Creates a consumer that reads topics as a member of a group, and processes each message at least once.
   *
   * @example await client.consumer({ group: 'mails', topics: ['orders'] }).forEach(({ value }) => sendMail(value))
   */
  consumer<Key = Buffer, Value = Buffer> (
    options: ConsumerOptions<Key, Value> & RequiredDeserializers<Key, Value>
  ): Consumer<Key, Value> {
    return new Consumer(options, this.#runs, this.#open)
  }

  /**
   * Creates a reader, which reads a topic from a position of your choice without a consumer group.
   *
   * @example
   * for await (const { offset, value } of client.reader({ topic: 'orders' })) console.log(offset, String(value))
   */
  reader<Key = Buffer, Value = Buffer> (
    options: ReaderOptions<Key, Value> & RequiredDeserializers<Key, Value>
  ): Reader<Key, Value> {
    return new Reader(options, this.#runs, this.#open)
  }

  /**
   * Creates a table, which keeps the newest value of each key of a compacted topic in memory.
   *
   * @example
   * const prices = client.table({ topic: 'prices', serializers: { value: String }, deserializers: { value: Number } })
   * await prices.ready()
   * await prices.set('lamp', 20)
   * console.log(prices.get('lamp'))
   */
  table<Key = Buffer, Value = Buffer> (
    options: TableOptions<Key, Value> & RequiredDeserializers<Key, Value>
  ): Table<Key, Value> {
    return new Table(options, this.producer(), this.#runs, this.#open)
  }

  /**
   * Creates a group consumer that commits its output messages and its offsets in one transaction, so that each input
   * message takes effect exactly once.
   *
   * @example
   * const consumer = client.transactionalConsumer({ group: 'billing', topics: ['orders'] })
   * await consumer.forEach(({ key, value }, tx) => { tx.send({ topic: 'invoices', key, value: invoiceOf(value) }) })
   */
  transactionalConsumer<Key = Buffer, Value = Buffer> (
    options: TransactionalConsumerOptions<Key, Value> & RequiredDeserializers<Key, Value>
  ): TransactionalConsumer<Key, Value> {
    return new TransactionalConsumer(options, this.#runs, this.#open)
  }

  /**
   * Creates a group consumer that retries each failed message later. A message that fails too often becomes a dead
   * letter.
   *
   * @example
   * const consumer = client.retryingConsumer({ group: 'mails', topics: ['orders'], retries: 5 })
   * await consumer.forEach(({ value }) => sendMail(value))
   */
  retryingConsumer<Key = Buffer, Value = Buffer> (
    options: RetryingConsumerOptions<Key, Value> & RequiredDeserializers<Key, Value>
  ): RetryingConsumer<Key, Value> {
    return new RetryingConsumer(options, this.#runs, this.#open)
  }

  /**
   * Creates a member of a share group. Any number of them can work on one partition, and with `orderBy` each key's
   * messages are still processed in order.
   *
   * @example
   * const consumer = client.shareConsumer({ group: 'mails', topics: ['orders'], orderBy: 'key' })
   * await consumer.forEach(({ value }) => sendMail(value), { concurrency: 20 })
   */
  shareConsumer<Key = Buffer, Value = Buffer> (
    options: ShareConsumerOptions<Key, Value> & RequiredDeserializers<Key, Value>
  ): ShareConsumer<Key, Value> {
    return new ShareConsumer(options, this.#runs, this.#open)
  }

  /**
   * Returns the API for listing, redriving and dropping the messages of a topic that a group has given up on.
   *
   * @example
   * const deadLetters = client.deadLetters({ group: 'mails', topic: 'orders' })
   * for await (const { id, error } of deadLetters.list()) console.log(id, error)
   * await deadLetters.redrive({ all: true })
   */
  deadLetters (options: DeadLettersOptions): DeadLetters {
    return new DeadLetters(options, this.#open)
  }

  /**
   * Returns the job queue of the client's brokers, for the tasks of `ringmq/jobs`. It uses the client's settings,
   * needs no `start`, and stops when the client is closed. Every call returns the same queue, unless that was stopped.
   *
   * @example await client.jobs().put('emails', JSON.stringify({ to: 'anna@example.com' }), { delay: '5m' })
   */
  jobs (): JobQueue {
    if (this.#jobs === undefined || this.#jobs.isStopped) {
      this.#jobs = new ClientQueue(this.#runs, async () => (await this.#open()).router.cluster)
    }
    return this.#jobs.queue
  }

  /**
   * Closes the client. It first stops the consumers and tasks, and waits for their running handlers, which can still
   * use the client. Then it waits for all calls in flight and closes the connections. Later calls fail with the code
   * `CLOSED`. It is safe to call it more than once, or from within a handler.
   *
   * @example process.on('SIGTERM', () => client.close({ timeout: '25s' }))
   */
  async close (options?: CloseOptions): Promise<void> {
    const closing = this.#runs.close(options)
    await (this.#jobs?.untilClosed(closing) ?? closing)
  }

  async [Symbol.asyncDispose] (): Promise<void> {
    await this.close()
  }

  readonly #open = async (): Promise<OpenClient> => {
    if (this.#runs.isDrained) throw new RingMQError('CLOSED', 'the client was closed')
    this.#opened ??= import('./open-client.ts').then(({ openClient }) => openClient(this.#cluster, this.#runs))
    this.#admitted = Promise.allSettled([this.#opened]).then(async () => await nextTurn())
    return await this.#opened
  }
}
recogniseCopies(RingMQ, 'RingMQ')

// `Producer` checks its own arguments, because a wrapper would slow down `send`.
refuseSurplusArguments(RingMQ)
refuseSurplusArguments(Admin, ['releaseSlots', 'skipMessage', 'rebalance'])
refuseSurplusArguments(OrderedProducer)
refuseSurplusArguments(DelayedProducer, ['stats', 'listSchedules'])
refuseSurplusArguments(TransactionProducer, ['sendTransactional'])
refuseSurplusArguments(GroupConsumer)
refuseSurplusArguments(Consumer, ['run', 'forEach'])
refuseSurplusArguments(TransactionalConsumer, ['run', 'forEach'])
refuseSurplusArguments(RetryingConsumer, ['forEach'])
refuseSurplusArguments(ShareConsumer, ['run', 'forEach'])
refuseSurplusArguments(Reader)
refuseSurplusArguments(Table, ['ready', 'catchUp'])
refuseSurplusArguments(DeadLetters, ['list', 'show', 'redrive', 'drop', 'handleFailedMessage'])
