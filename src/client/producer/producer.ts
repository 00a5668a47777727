/** The public API for sending messages and running transactions. The first call loads the implementation. */
import { type Bytes, type CallOptions, requireKnownOptions } from '../arguments.ts'
import { invalidArgument } from '../errors/error.ts'
import type { LazyParts } from './lazy-parts.ts'
import type { RawSend, SentMessage } from './message-to-send.ts'
import { checkedMessage, type OutgoingMessage } from './outgoing-message.ts'
import type { Handlers } from '../runs.ts'
import type { OpenTransaction } from '../transactions/open-transaction.ts'
import type { ProducerOptions, ProducerSettings } from './producer-options.ts'
import type { ProducerWriter } from './producer-writer.ts'
import { type AnySerializers, checkSerializers, serialized } from './serializers.ts'
import type { TransactionRunner } from '../transactions/transaction-runner.ts'
import type { Transaction } from '../transactions/transaction.ts'
import { copyMessage } from './copy-message.ts'
import { refuseSurplus } from '../surplus-arguments.ts'

const callOptionNames = ['signal'] as const satisfies ReadonlyArray<keyof CallOptions>

/** The lazily loaded implementation of a {@link Producer}. */
export interface ProducerParts {
  readonly writer: ProducerWriter
  readonly transactions: TransactionRunner
  readonly handlers: Handlers
}

/**
 * Sends messages, individually or in transactions. Every failure is a `RingMQError`, except for errors that a
 * transaction's callback throws.
 */
export class Producer<Key = Bytes, Value = Bytes> {
  readonly #settings: ProducerSettings
  readonly #parts: LazyParts<ProducerParts>
  readonly #serializers: AnySerializers | undefined

  /** Get an instance from `client.producer()`. @internal */
  constructor (settings: ProducerSettings, parts: LazyParts<ProducerParts>, serializers?: AnySerializers) {
    this.#settings = settings
    this.#parts = parts
    this.#serializers = serializers
  }

  /** Returns a producer with these serializers that shares this producer's batches, and so its ordering. @internal */
  serializing<K, V> ({ serializers, partitionBy }: ProducerOptions<K, V> = {}): Producer<K, V> {
    if (serializers === undefined && partitionBy === undefined) return this as Producer<never, never> as Producer<K, V>
    const checked = serializers === undefined ? {} : checkSerializers(serializers)
    return new Producer(this.#settings, this.#parts, { key: checked.key, value: checked.value, partitionBy })
  }

  /**
   * Sends a message. You can call it many times without awaiting each call: concurrent messages are batched, and stay
   * in order within each partition. You may reuse the message and its buffers as soon as the call returns.
   *
   * @returns the message's partition and offset, once it is acknowledged as `acks` requires
   * @throws RingMQError  OUTCOME_UNKNOWN if the message may or may not be stored, and STORED_NOT_CANCELLED if only its
   *   condition has failed. After any other error it is not stored, and `canRetry` says whether the same call may
   *   succeed later. TOO_MANY_WAITING means that more than 256 MiB are waiting for responses
   *
   * @example const { partition, offset } = await producer.send({ topic: 'orders', key: 'anna', value: 'a lamp' })
   * @example await producer.send({ topic: 'orders', value: 'check payment', delay: '30m', delayName: 'check-17' })
   */
  send (message: OutgoingMessage<Key, Value>): Promise<SentMessage> {
    let checked: RawSend
    try {
      if (arguments.length > 1) refuseSurplus('send', arguments[1])
      checked = this.#checked(message)
    } catch (problem) {
      return Promise.reject(problem)
    }
    // The fast path adds no promise, because there may be hundreds of thousands of calls a second.
    return this.#parts.loaded?.writer.messages.send(checked) ?? this.#sendOnceLoaded(copyMessage(checked))
  }

  /** This is a separate method because a closure in `send` would cost every call an allocation. */
  #sendOnceLoaded (message: RawSend): Promise<SentMessage> {
    return this.#parts.use(({ writer }) => writer.messages.send(message))
  }

  /**
   * Sends messages in as few requests as possible. If one of them is invalid, none is sent.
   *
   * @returns the partition and offset of each message, once all are stored
   * @throws SendBatchError  if some messages may not be stored; its `results` give the outcome of each
   *
   * @example await producer.sendBatch(lines.map(value => ({ topic: 'lines', value })))
   */
  async sendBatch (messages: ReadonlyArray<OutgoingMessage<Key, Value>>): Promise<SentMessage[]> {
    refuseSurplus('sendBatch', arguments[1])
    if (!Array.isArray(messages)) {
      throw invalidArgument('messages', messages, "a list such as [{ topic: 'orders', value: 'a lamp' }]")
    }
    const checked: RawSend[] = []
    for (const message of messages) checked.push(this.#checked(message))
    const kept = this.#parts.loaded === undefined ? checked.map(copyMessage) : checked
    return await this.#parts.use(({ writer }) => writer.messages.sendBatch(kept))
  }

  /**
   * Sends all buffered messages without waiting for `linger`, and resolves when every message sent so far has succeeded
   * or failed. Errors are reported by the individual send calls, not by this method.
   */
  async flush (): Promise<void> {
    refuseSurplus('flush', arguments[0])
    await this.#parts.use(({ writer }) => writer.flush())
  }

  /**
   * Runs the callback `work` in a transaction, and commits the messages that it sent. If the callback throws, the
   * transaction is aborted and this method rejects with the same error.
   *
   * A producer runs one transaction at a time, so concurrent calls are queued.
   *
   * @param options  a signal that aborts the transaction, unless the commit has already begun
   * @returns the callback's result, once the transaction is committed
   * @throws RingMQError  PRODUCER_FENCED if another producer has taken over the transactional id, or OUTCOME_UNKNOWN if
   *   the transaction may or may not be committed. After any other error it is not committed, and `canRetry` says
   *   whether the same call may succeed later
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
    requireKnownOptions(options, callOptionNames)
    refuseSurplus('transaction', arguments[2])
    const { signal } = options
    const typed = (open: OpenTransaction): Transaction<Key, Value> => ({
      signal: open.signal,
      send: (message, surplus?: unknown) => open.send(message, surplus, this.#serializers),
      sendOffsets: (group, offsets, surplus?: unknown) => open.sendOffsets(group, offsets, surplus)
    })
    return await this.#parts.use(({ transactions, handlers }) =>
      handlers.track(() => transactions.run(open => work(typed(open)), signal))
    )
  }

  #checked (given: OutgoingMessage<Key, Value>): RawSend {
    return checkedMessage(serialized(given, this.#serializers), this.#settings.partitioner)
  }
}
