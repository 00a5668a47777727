/** Sends messages, each for itself or several in a transaction. This is what programs use; the modules that do the work are loaded by the first call. */
import { type Bytes, type CallOptions, type HeaderValue, optionsProblem } from '../arguments.ts'
import { invalidArgument } from '../errors/error.ts'
import type { LazyParts } from './lazy-parts.ts'
import {
  type MessageToSend,
  messageToSendProblem,
  type RawSend,
  type SentMessage,
  warnOfSendOptions
} from './message-to-send.ts'
import type { Handlers } from '../runs.ts'
import type { OpenTransaction } from '../transactions/open-transaction.ts'
import type { ProducerSettings } from './producer-options.ts'
import type { ProducerWriter } from './producer-writer.ts'
import { type AnySerializers, checkSerializers, serialized } from './serializers.ts'
import type { TransactionRunner } from '../transactions/transaction-runner.ts'
import type { Transaction } from '../transactions/transaction.ts'

const callOptionNames = ['signal'] as const satisfies ReadonlyArray<keyof CallOptions>

/** The parts that do the work. */
export interface ProducerParts {
  readonly writer: ProducerWriter
  readonly transactions: TransactionRunner
  readonly handlers: Handlers
}

/** Sends messages, each for itself or several in a transaction. Every failure is a `RingMQError`, but what the work of a transaction throws. */
export class Producer<Key = Bytes, Value = Bytes> {
  readonly #settings: ProducerSettings
  readonly #parts: LazyParts<ProducerParts>
  readonly #serializers: AnySerializers | undefined

  /** Programs get theirs from `client.producer()`. @internal */
  constructor (settings: ProducerSettings, parts: LazyParts<ProducerParts>, serializers?: AnySerializers) {
    this.#settings = settings
    this.#parts = parts
    this.#serializers = serializers
  }

  /** Returns a producer that shares the batches, and so the order, of this one. @internal */
  serializing<K, V> (serializers: AnySerializers | undefined): Producer<K, V> {
    if (serializers === undefined) return this as Producer<never, never> as Producer<K, V>
    return new Producer(this.#settings, this.#parts, checkSerializers(serializers))
  }

  /**
   * Sends a message. Call it many times without waiting: what is sent together travels together, and stays in order within each partition.
   *
   * @returns where the message is, once it is stored as `acks` says
   * @throws RingMQError  OUTCOME_UNKNOWN: it may be stored or not. After any other error it is not stored; with `canRetry` the same call may
   *                      succeed later. TOO_MANY_WAITING: more than 256 MiB wait for answers
   *
   * @example const { partition, offset } = await producer.send({ topic: 'orders', key: 'anna', value: 'a lamp' })
   */
  send (message: MessageToSend<Key, Value, HeaderValue>): Promise<SentMessage> {
    if (arguments.length > 1) warnOfSendOptions(arguments[1])
    let checked: RawSend
    try {
      checked = this.#checked(message)
    } catch (problem) {
      return Promise.reject(problem)
    }
    // Each promise costs, and there may be hundreds of thousands a second.
    return this.#parts.loaded?.writer.messages.send(checked) ?? this.#sendOnceLoaded(checked)
  }

  /** Apart from `send`, where its closure would cost each call an allocation. */
  #sendOnceLoaded (message: RawSend): Promise<SentMessage> {
    return this.#parts.use(({ writer }) => writer.messages.send(message))
  }

  /**
   * Sends messages, as many in a request as possible. If one of them is wrong none is sent.
   *
   * @returns where each message is, once all are stored
   * @throws SendBatchError  some may not be stored: its `results` tell of each
   *
   * @example await producer.sendBatch(lines.map(value => ({ topic: 'lines', value })))
   */
  async sendBatch (messages: ReadonlyArray<MessageToSend<Key, Value, HeaderValue>>): Promise<SentMessage[]> {
    warnOfSendOptions(arguments[1])
    if (!Array.isArray(messages)) {
      throw invalidArgument('messages', messages, "a list such as [{ topic: 'orders', value: 'a lamp' }]")
    }
    const serializers = this.#serializers
    const checked = serializers === undefined
      ? messages as readonly RawSend[]
      : messages.map(message => serialized<RawSend>(message, serializers))
    for (const message of checked) {
      const problem = messageToSendProblem(message, this.#settings.partitioner)
      if (problem !== undefined) throw problem
    }
    return await this.#parts.use(({ writer }) => writer.messages.sendBatch(checked))
  }

  /** Sends at once what still waits for others to travel with, and resolves when everything is answered that was sent until now. Failures are told by the calls that sent. */
  async flush (): Promise<void> {
    await this.#parts.use(({ writer }) => writer.flush())
  }

  /**
   * Runs `work` and commits what it sent, or aborts that if it throws: then this rejects with the same error.
   *
   * Calls that come meanwhile wait for their turn.
   *
   * @param options  a signal that aborts the transaction; not any more once the work is done
   * @returns what the work returns, once the transaction is committed
   * @throws RingMQError  PRODUCER_FENCED: another producer has taken the id over. OUTCOME_UNKNOWN: the transaction may be committed or not.
   *                      After any other error it is not committed; with `canRetry` the same call may succeed later
   *
   * @example
   * await producer.transaction(tx => {
   *   tx.send({ topic: 'orders', key: 'anna', value: 'a lamp' })
   *   tx.send({ topic: 'payments', key: 'anna', value: '20' })
   * })
   */
  async transaction<T> (
    work: (transaction: Transaction<Key, Value>) => T | Promise<T>,
    options: CallOptions = {}
  ): Promise<T> {
    if (typeof work !== 'function') {
      throw invalidArgument('work', work, 'a function that sends the messages of the transaction')
    }
    const problem = optionsProblem(options, callOptionNames)
    if (problem !== undefined) throw problem
    const typed = (open: OpenTransaction): Transaction<Key, Value> => ({
      signal: open.signal,
      send: (message, extra?: unknown) => {
        warnOfSendOptions(extra)
        return open.send(message, this.#serializers)
      },
      sendOffsets: (group, offsets) => open.sendOffsets(group, offsets)
    })
    return await this.#parts.use(({ transactions, handlers }) =>
      handlers.track(() => transactions.run(open => work(typed(open)), options.signal))
    )
  }

  #checked (given: MessageToSend<Key, Value, HeaderValue>): RawSend {
    const message = serialized<RawSend>(given, this.#serializers)
    const problem = messageToSendProblem(message, this.#settings.partitioner)
    if (problem !== undefined) throw problem
    return message
  }
}
