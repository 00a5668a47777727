/** Reads topics as a member of a group, and commits results and offsets together: the work for each message counts once. */
import { cryptoRandom, uuidHex } from '../../base/prng.ts'
import type { CallOptions } from '../arguments.ts'
import type { Assignment } from '../consumer/consumer-loop.ts'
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
import { BatchSize } from '../consumer/batch-size.ts'
import { transactionMsOf } from '../producer/producer-options.ts'
import { traced } from '../tracing/tracing.ts'
import type { TransactionalWorker } from './transactional-work.ts'

/** A member hears of a rebalance with its next heartbeat, and may begin a transaction until then. */
const rebalanceMarginMs = 10_000

/**
 * Reads topics together with the others of its group, and sends results in the same transaction: each message counts once.
 *
 * Every failure is a `RingMQError`, but what the work throws.
 */
export class TransactionalConsumer<Key = Buffer, Value = Buffer> extends GroupConsumer {
  readonly #deserializer: Deserializer<Key, Value>
  readonly #transactionMs: number

  /** Programs get theirs from `client.transactionalConsumer()`. @internal */
  constructor (options: TransactionalConsumerOptions<Key, Value>, clientRuns: Runs, load: () => Promise<OpenClient>) {
    const { group, transactionalId, timeout } = options ?? {}
    const transactionMs = transactionMsOf({ transactionalId: transactionalId ?? String(group), timeout })
    const rebalanceMs = Math.min(Math.max(defaultRebalanceMs, transactionMs + rebalanceMarginMs), 2 ** 31 - 1)
    const loop = loopOptions(options, ['transactionalId', 'timeout'], 'read-committed', rebalanceMs)
    super({ ...loop, instanceId: transactionalId ?? null }, clientRuns, load)
    this.#deserializer = new Deserializer(options.deserializers)
    this.#transactionMs = transactionMs
  }

  /**
   * Has messages worked on until the signal, or until the client or this consumer is closed; then the work under way is finished. What the work
   * sends with its transaction, and the offsets of its messages, are committed together. If anything fails both are aborted, and the same messages
   * come again. After a timeout of the transaction they come in smaller portions.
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
      const handle: TransactionalWorker = async (messages, transaction, context) => {
        const typed = (raw: typeof messages): unknown => work(this.#deserializer.all(raw), transaction, context)
        await traced(group, typed, router.cluster)(messages)
      }
      const transactions = runTransactions({
        transactionalId: instanceId ?? `${group}-${uuidHex(cryptoRandom)}`,
        transactionMs
      })
      const onAssigned = async (assignment: Assignment): Promise<void> => {
        // Ends what a process of the same name has left open: until then nobody is told the group's offsets.
        await transactions.run(() => {}, undefined)
        await this.options.onAssigned?.(assignment)
      }
      await consume(
        { ...this.options, onAssigned },
        reading => new works.TransactionalWork(reading, size, transactions, handle),
        signals
      )
    })
  }
}
