/** The public API of the consumer that commits its output and its offsets in one transaction. */
import type { CallOptions } from '../arguments.ts'
import type { WorkContext } from '../attempts/contexts.ts'
import type { ConsumedMessage } from '../consumer/consumed-message.ts'
import type { AssignedTopic } from '../consumer/assignment.ts'
import {
  checkCall,
  loopOptions,
  type TransactionalConsumerOptions,
  defaultRebalanceMs
} from '../consumer/consumer-options.ts'
import type { Runs } from '../runs.ts'
import { Deserializer } from '../consumer/deserializers.ts'
import { GroupConsumer } from '../consumer/group-consumer.ts'
import type { OpenClient } from '../open-client.ts'
import { BatchSize } from '../consumer/batches/batch-size.ts'
import { type ProducerSettings, producerSettings, transactionMsOf } from '../producer/producer-options.ts'
import { traced } from '../tracing/tracing.ts'
import type { Transaction } from './transaction.ts'
import { generateTransactionalId } from './transactional-id.ts'
import type { PrepareBatch, PreparedBatch, TransactionalWorker } from './transactional-work.ts'

/**
 * The default rebalance timeout exceeds the transaction timeout by at least this margin. A member learns of a rebalance
 * only with its next heartbeat, and may begin a transaction until then.
 */
const rebalanceMarginMs = 10_000

/**
 * Reads topics as a member of a consumer group, and commits output messages and offsets in one transaction. So each
 * input message takes effect exactly once.
 *
 * Every failure is a `RingMQError`, except for errors that the handler throws.
 */
export class TransactionalConsumer<Key = Buffer, Value = Buffer> extends GroupConsumer {
  readonly #deserializer: Deserializer<Key, Value>
  readonly #transactionMs: number
  readonly #settings: ProducerSettings

  /** Get an instance from `client.transactionalConsumer()`. @internal */
  constructor (options: TransactionalConsumerOptions<Key, Value>, clientRuns: Runs, load: () => Promise<OpenClient>) {
    const { group, transactionalId, timeout } = options ?? {}
    const transactionMs = transactionMsOf({ transactionalId: transactionalId ?? String(group), timeout })
    const rebalanceMs = Math.min(Math.max(defaultRebalanceMs, transactionMs + rebalanceMarginMs), 2 ** 31 - 1)
    const loop = loopOptions(options, ['transactionalId', 'timeout', 'partitioner'], 'read-committed', rebalanceMs)
    super({ ...loop, instanceId: transactionalId ?? null }, clientRuns, load)
    this.#deserializer = new Deserializer(options, loop.onError)
    this.#transactionMs = transactionMs
    this.#settings = producerSettings({ partitioner: options.partitioner })
  }

  /**
   * Like {@link run}, but calls the handler for one message at a time. The messages of a batch share one transaction.
   *
   * @example await consumer.forEach(({ value }, tx) => { tx.send({ topic: 'invoices', value: invoiceOf(value) }) })
   */
  async forEach (
    work: (message: ConsumedMessage<Key, Value>, transaction: Transaction, context: WorkContext) => unknown,
    options: CallOptions = {}
  ): Promise<void> {
    checkCall(work, options)
    await this.run(async (messages, transaction, context) => {
      for (const message of messages) {
        transaction.signal.throwIfAborted()
        await work(message, transaction, context)
      }
    }, options)
  }

  /**
   * Calls the handler with batches of messages until the signal is aborted, or the client or this consumer is closed. A
   * running handler is allowed to finish. The messages that the handler sends through its transaction are committed
   * together with the batch's offsets. If anything fails, both are aborted and the same messages are redelivered. After
   * a transaction timeout they arrive in smaller batches.
   *
   * @example
   * await consumer.run(async (messages, tx) => {
   *   for (const { key, value } of messages) tx.send({ topic: 'invoices', key, value: invoiceOf(value) })
   * })
   */
  async run (work: TransactionalWorker<Key, Value>, options: CallOptions = {}): Promise<void> {
    checkCall(work, options)
    const { group, instanceId, messagesMax, sessionMs } = this.options
    const transactionMs = this.#transactionMs
    const size = new BatchSize(messagesMax, Math.min(transactionMs, sessionMs))
    await this.consume(options, async ({ consume, runTransactions, works, router }, signals) => {
      const prepare: PrepareBatch = (raw, until) =>
        this.#deserializer.all(
          raw,
          until,
          (typed): PreparedBatch | undefined =>
            typed.length < raw.length
              ? undefined
              : (transaction, context) =>
                traced(group, (_raw: typeof raw) => work(typed, transaction, context), router.cluster)(raw)
        )
      const transactions = runTransactions({
        transactionalId: instanceId ?? generateTransactionalId(group),
        transactionMs
      }, this.#settings)
      const onAssigned = async (topics: readonly AssignedTopic[]): Promise<void> => {
        // A previous process with this id may have left a transaction open, which would block fetching the group's
        // offsets. Running an empty transaction aborts it.
        await transactions.run(() => {}, undefined)
        await this.options.onAssigned(topics)
      }
      await consume(
        { ...this.options, onAssigned },
        reading => new works.TransactionalWork(reading, size, transactions, prepare),
        signals
      )
    })
  }
}
